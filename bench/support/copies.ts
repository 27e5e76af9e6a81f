import { execFile } from 'node:child_process'
import { createCipheriv, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createReadStream, createWriteStream } from 'node:fs'
import { open } from 'node:fs/promises'
import { connect, createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { promisify } from 'node:util'
import type { SshHost } from '../../test/support/sshd.ts'

/** Baselines for copying files without roost. */

export const MIB = 1_048_576
export const run = promisify(execFile)

/** Generates distinct random 1 MiB blocks. A store would deduplicate identical ones. */
export function* noise(mibCount: number): Generator<Uint8Array, void> {
  const cipher = createCipheriv('aes-128-ctr', randomBytes(16), randomBytes(16))
  const zeros = Buffer.alloc(MIB)
  for (let count = 0; count < mibCount; count++) yield cipher.update(zeros)
}

/** Copies a file, calling `fdatasync` after each MiB. */
export async function copyDurably(from: string, to: string): Promise<void> {
  await using file = await open(to, 'w')
  for await (const bytes of createReadStream(from, { highWaterMark: MIB })) {
    await file.write(bytes as Buffer)
    await file.datasync()
  }
}

/** Copies a file over loopback TCP without encryption or checksums. */
export async function copyByTcp(from: string, to: string): Promise<void> {
  await using server = createServer((socket) => createReadStream(from, { highWaterMark: MIB }).pipe(socket))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  await pipeline(connect(port, '127.0.0.1'), createWriteStream(to, { highWaterMark: MIB }))
}

export async function copyBySsh(program: 'scp' | 'rsync', host: SshHost, from: string, to: string): Promise<void> {
  const { hostname, port } = new URL(host.url)
  const ssh = join(host.path, 'ssh')
  const options = program === 'scp' ? ['-S', ssh, '-P', port] : ['-e', `${ssh} -p ${port}`]
  await run(program, [...options, `${hostname}:${from}`, to])
}
