import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type AddressInfo, type Server, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { mayUseForwardedPort } from '../../../lib/http/index.ts'
import { asRoostError, RoostError, Semaphore } from '../../../overlay/index.ts'
import { NETWORK_ID_SCRIPT, type PortMapping } from '../../protocol/index.ts'
import { connect, Session, SESSIONS_COUNT_MAX, type Connection, type Target } from './session.ts'

/** The most connections to one local port, including those that wait for a session. */
const CONNECTIONS_COUNT_MAX = 512
/** How often an early connection is tried while the job's server may still be starting. */
const START_TRIES_MAX = 30
const RETRY_MS = 500

/**
 * Throws `PORT_TAKEN` unless all local ports are free. They are not kept, because a job on this machine may need the
 * same port.
 */
export async function checkPorts(ports: readonly PortMapping[]): Promise<void> {
  const servers: Server[] = []
  try {
    for (const port of ports) servers.push(await listen(port))
  } finally {
    for (const server of servers) server.close()
  }
}

/** Forwards local ports to a unit until the target's signal aborts. Returns them once they accept connections. */
export async function forwardPorts(target: Target, ports: readonly PortMapping[]): Promise<PortMapping[]> {
  const { output } = target.context
  const sessions = new Semaphore(SESSIONS_COUNT_MAX)
  const isHere = await sharesLoopback(target)
  const admits = async (socket: Socket): Promise<boolean> => {
    if (await mayUseForwardedPort(socket)) return true
    output.progress('refused a connection that does not belong to your Unix user', 'warning')
    return false
  }
  const forwarded: PortMapping[] = []
  for (const port of ports) {
    if (isHere && port.local === port.remote) {
      output.progress(`the job runs on this machine, so its port ${port.remote} is at 127.0.0.1:${port.local}`)
      forwarded.push(port)
      continue
    }
    const local = await forwardPort(target, port, { sessions, admits })
    output.progress(`forwarding 127.0.0.1:${local} to port ${port.remote} of the job`)
    forwarded.push({ ...port, local })
  }
  return forwarded
}

interface ForwardOptions {
  readonly sessions?: Semaphore
  /** Decides whether a connection is forwarded or closed. */
  readonly admits: (socket: Socket) => Promise<boolean>
}

/** Forwards one port until the target's signal aborts. Returns the local port. */
export async function forwardPort(
  target: Target,
  port: PortMapping,
  { sessions = new Semaphore(SESSIONS_COUNT_MAX), admits }: ForwardOptions,
): Promise<number> {
  const server = await listen(port, target.signal)
  const forwarder = new Forwarder(target, port.remote)
  server.on('connection', async (socket) => {
    socket.on('error', () => socket.destroy())
    if (!(await admits(socket))) socket.destroy()
    else await sessions.run(() => forwarder.forward(socket))
  })
  return (server.address() as AddressInfo).port
}

class Forwarder {
  readonly #target: Target
  readonly #port: number
  #isStarting = true
  #lastProblem = ''

  constructor(target: Target, port: number) {
    this.#target = target
    this.#port = port
  }

  async forward(socket: Socket): Promise<void> {
    if (socket.destroyed) return
    const closed = new AbortController()
    socket.once('close', () => closed.abort())
    const signal = AbortSignal.any([this.#target.signal, closed.signal])
    try {
      const connection = await this.#connect(signal).finally(() => (this.#isStarting = false))
      socket.pipe(connection.input)
      await connection.read((_, bytes) => new Promise((resolve) => socket.write(bytes, resolve)))
      socket.end()
    } catch (thrown) {
      const { message } = asRoostError(thrown)
      if (!signal.aborted && message !== this.#lastProblem) this.#target.context.output.progress(message, 'warning')
      this.#lastProblem = message
      socket.destroy()
    }
  }

  async #connect(signal: AbortSignal): Promise<Connection> {
    for (let tries = 1; ; tries++)
      try {
        return await connect({ ...this.#target, signal }, ['localhost', String(this.#port)])
      } catch (thrown) {
        if (!this.#isStarting && tries === 1) throw thrown
        if (tries === START_TRIES_MAX) throw thrown
        await sleep(RETRY_MS, undefined, { signal })
      }
  }
}

async function sharesLoopback(target: Target): Promise<boolean> {
  const here = spawnSync('/bin/sh', ['-c', NETWORK_ID_SCRIPT], { encoding: 'utf8' }).stdout
  let there = ''
  const session = await Session.open(target, { service: 'network' })
  await session.read((stream, bytes) => {
    if (stream === 'stdout' && there.length <= here.length) there += Buffer.from(bytes).toString()
  })
  return there === here
}

async function listen({ local, remote }: PortMapping, signal?: AbortSignal): Promise<Server> {
  const server = createServer({ allowHalfOpen: true, noDelay: true })
  server.maxConnections = CONNECTIONS_COUNT_MAX
  try {
    await once(server.listen({ host: '127.0.0.1', port: local, signal }), 'listening', { signal })
    return server
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException
    throw new RoostError(
      'PORT_TAKEN',
      `cannot use port ${local} on this machine: ${code === 'EADDRINUSE' ? 'it is in use' : message}`,
      {
        cause,
        hint: `choose another with --port LOCAL:${remote}, or any free one with --port 0:${remote}`,
      },
    )
  }
}
