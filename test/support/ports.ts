import { createServer, type ListenOptions, type Server } from 'node:net'

let nextPort = 10_000 + (process.pid % 2_000) * 10

/**
 * Returns a free port below the ephemeral range, so that the kernel cannot hand it out while a daemon restarts. On
 * Linux, no other test process gets the same port while this one lives.
 */
export async function findFreePort(): Promise<number> {
  for (;;) {
    const port = nextPort++
    if (!(await reserve(port))) continue
    const probe = await tryListen({ port, host: '127.0.0.1' })
    if (probe) return new Promise((resolve) => probe.close(() => resolve(port)))
  }
}

/** Takes an abstract socket as a lock, which the kernel releases when this process exits. */
async function reserve(port: number): Promise<boolean> {
  if (process.platform !== 'linux') return true
  return (await tryListen({ path: `\0roost-test-port-${port}` }))?.unref() !== undefined
}

function tryListen(options: ListenOptions): Promise<Server | undefined> {
  const server = createServer()
  return new Promise((resolve) => server.once('error', () => resolve(undefined)).listen(options, () => resolve(server)))
}
