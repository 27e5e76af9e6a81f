import { fork } from 'node:child_process'
import { once } from 'node:events'
import { fdatasync, openSync, writeSync } from 'node:fs'
import { createServer as createHttpServer } from 'node:http'
import { connect, createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'

/**
 * Runs a minimal replicated log, as a lower bound for a write that reaches two disks before it is acknowledged. The
 * leader process accepts an HTTP request and replies once it and a follower process have synced the body. It handles
 * one request at a time, without parsing, validation or encryption.
 */
export async function withPlainLog<Result>(dir: string, use: (socketPath: string) => Promise<Result>): Promise<Result> {
  const follower = fork(import.meta.filename, [dir])
  const [port] = await once(follower, 'message')
  const leader = fork(import.meta.filename, [dir, String(port)])
  try {
    return await use((await once(leader, 'message'))[0])
  } finally {
    for (const child of [leader, follower]) child.kill()
  }
}

if (import.meta.main) serve(process.argv[2]!, process.argv[3])

function serve(dir: string, followerPort: string | undefined): void {
  const file = openSync(join(dir, `log-${process.pid}`), 'w')
  const append = (bytes: Buffer, then: () => void): void => {
    writeSync(file, bytes)
    fdatasync(file, then)
  }
  process.on('disconnect', () => process.exit())
  if (followerPort === undefined) {
    const server = createServer({ noDelay: true }, (leader) =>
      leader.on('data', (bytes: Buffer) => append(bytes, () => leader.write('.'))),
    )
    server.listen(0, '127.0.0.1', () => process.send!((server.address() as AddressInfo).port))
    return
  }
  const follower = connect({ host: '127.0.0.1', port: Number(followerPort), noDelay: true })
  const socketPath = join(dir, 'log.sock')
  createHttpServer((request, response) =>
    request.once('data', (bytes: Buffer) => {
      let leftCount = 2
      const synced = (): void => void (--leftCount === 0 && response.end('{}'))
      follower.once('data', synced).write(bytes)
      append(bytes, synced)
    }),
  ).listen(socketPath, () => process.send!(socketPath))
}
