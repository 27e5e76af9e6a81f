import { createServer } from 'node:net'

let nextPort = 10_000 + (process.pid % 2_000) * 10

/** Returns a free port below the ephemeral range, so that the kernel cannot hand it out while a daemon restarts. */
export async function findFreePort(): Promise<number> {
  const port = nextPort++
  const server = createServer()
  const isFree = await new Promise<boolean>((resolve) =>
    server.once('error', () => resolve(false)).listen(port, '127.0.0.1', () => server.close(() => resolve(true))),
  )
  return isFree ? port : findFreePort()
}
