import { addAbortListener, once } from 'node:events'
import { connect, createServer, type AddressInfo } from 'node:net'
import { addAbortSignal, Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorFromRecord, RoostError, SERVICE_OWNER_ATTRIBUTE } from '../../overlay/index.ts'
import { argumentsOf } from './command-line.ts'
import { hasHostNetwork } from './confinement.ts'
import { connectInside, ExecSession, type RunningUnit } from './exec/index.ts'
import { requireNotCancelled, type Unit } from './unit.ts'
import type { UnitDirectory } from './unit-directory.ts'
import { prepareGuard } from './isolation/index.ts'

const HOST = '127.0.0.1'
const STANDBY_POLL_MS = 200
/** How long the record of a copy outlives a node that is not known to be down. */
const TTL_MS = 15_000
/** How much of a reply is read before the connection is dropped. Many servers log an error if that happens. */
const REPLY_BYTES_MAX = 65_536

/** Waits until a staged copy may start, and then gives it its port. */
export async function prepareCopy(unit: Unit, directory: UnitDirectory): Promise<void> {
  while (unit.mayStart?.() === false) {
    unit.activity = 'on standby'
    await sleep(STANDBY_POLL_MS)
    requireNotCancelled(unit)
  }
  unit.activity = undefined
  const { service, run, env, frozenMsMax } = unit.order
  const { port: fixed } = service!
  const port = fixed !== undefined && !hasHostNetwork(unit.confinement) ? fixed : await findFreePort(fixed)
  unit.order = {
    ...unit.order,
    service: { ...service!, port },
    env: { ...env, PORT: String(port) },
    // No shell expands the words of a list.
    run: typeof run === 'string' ? run : run.map((word) => word.replaceAll(/\$PORT\b|\$\{PORT\}/g, String(port))),
  }
  await directory.writeOrder(unit.order)
  if (unit.leasedUntilMs !== undefined) directory.lease(unit.leasedUntilMs, frozenMsMax)
}

/** Returns a free port. Throws if `wanted` is taken, because the other program would pass the copy's checks. */
async function findFreePort(wanted = 0): Promise<number> {
  const server = createServer().listen(wanted, HOST)
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  server.close()
  return port
}

/** Runs a copy's health check once. Returns why it failed, if it did. */
export async function checkCopy(unit: Unit, enter: () => RunningUnit): Promise<string | undefined> {
  const { port = 0, health } = unit.order.service!
  await prepareGuard(unit.confinement?.guard?.relay)
  const signal = AbortSignal.timeout(health.timeoutMs)
  const checking =
    health.command === undefined ? checkPort(unit, port, health.path, signal) : runCheck(enter, health.command, signal)
  const failure = await checking.catch((thrown: Error) => thrown.message)
  return failure !== undefined && signal.aborted ? `the check took over ${health.timeoutMs / 1_000} s` : failure
}

async function runCheck(enter: () => RunningUnit, command: string, signal: AbortSignal): Promise<string | undefined> {
  const running = enter()
  const session = new ExecSession(running, [
    '/bin/sh',
    '-c',
    'cd "./$0" && exec "$@"',
    running.order.workdir ?? '',
    ...argumentsOf(command),
  ])
  await session.endInput()
  const output = session.output().getReader()
  using _timeout = addAbortListener(signal, () => void output.cancel().catch(() => {}))
  for (;;) {
    const { value } = await output.read()
    if (!value) return 'the check was stopped'
    if ('exitCode' in value) return value.exitCode === 0 ? undefined : `the check exited with ${value.exitCode}`
  }
}

async function checkPort(
  unit: Unit,
  port: number,
  path: string | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  const stream = await openStream(unit, port, signal).catch(() => undefined)
  if (!stream) return `nothing listens on ${HOST}:${port} ($PORT)`
  try {
    if (path === undefined) return undefined
    stream.write(`GET ${path} HTTP/1.1\r\nHost: ${HOST}:${port}\r\nUser-Agent: roost\r\nConnection: close\r\n\r\n`)
    const status = await readStatus(stream)
    if (status === undefined) return 'the check got no HTTP reply'
    return status < 400 ? undefined : `the check got HTTP status ${status}`
  } finally {
    stream.destroy()
  }
}

async function readStatus(stream: Duplex): Promise<number | undefined> {
  let reply = ''
  try {
    for await (const bytes of stream) {
      reply += Buffer.from(bytes).toString('latin1')
      if (reply.length > REPLY_BYTES_MAX) break
    }
  } catch {
    // The status counts even if the server then resets the connection, or keeps it open.
  }
  const status = /^HTTP\/1\.\d (\d{3})/.exec(reply)?.[1]
  return status === undefined ? undefined : Number(status)
}

async function openStream(unit: Unit, port: number, signal: AbortSignal): Promise<Duplex> {
  const isDirect = hasHostNetwork(unit.confinement)
  const stream: Duplex = isDirect ? connect(port, HOST) : Duplex.fromWeb(await connectInside(unit, HOST, port))
  addAbortSignal(signal, stream).on('error', () => {})
  if (isDirect) await once(stream, 'connect')
  return stream
}

/** Publishes or withdraws a copy through its own API, so that policies and the audit log apply. */
export async function setPublished({ order, socket }: Unit, isPublished: boolean): Promise<void> {
  const { name, port } = order.service!
  const call = socket?.call
  if (!call && !isPublished) return
  if (!call) throw new RoostError('UNIT_FAILED', 'the unit has no socket to its daemon')
  const attributes = { [SERVICE_OWNER_ATTRIBUTE]: order.owner }
  const body = JSON.stringify({
    name,
    endpoints: [`tcp://${HOST}:${port}`],
    attributes,
    ttlMs: TTL_MS,
    allow: order.allow,
  })
  const response = await (isPublished
    ? call('http://roost/applications', { method: 'POST', headers: { 'content-type': 'application/json' }, body })
    : call(`http://roost/applications/${name}`, { method: 'DELETE' }))
  if (response.ok) return
  const error = errorFromRecord(((await response.json()) as { readonly error?: unknown }).error)
  // The end of the unit withdraws its record too, and another copy on this node may still have the name.
  if (isPublished || (error.code !== 'APPLICATION_NOT_FOUND' && error.code !== 'DENIED')) throw error
}
