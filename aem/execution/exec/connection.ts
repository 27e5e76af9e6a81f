import type { ConnectInUnit } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { SCRIPTS } from '../scripts/index.ts'
import type { Unit } from '../unit.ts'
import { perlSession } from './services.ts'

/** A server in the unit accepts at once, but the processes that connect to it may be slow to start. */
const CONNECT_MS = 9_000

/** Connects to a port in a unit's network namespace. Rejects with `ENDPOINT_UNREACHABLE`. */
export async function connectInside(unit: Unit, host: string, port: number): ReturnType<ConnectInUnit> {
  const { order, directory, cgroup, confinement } = unit
  const unreachable = new RoostError('ENDPOINT_UNREACHABLE', `cannot connect to port ${port} of job ${order.jobId}`)
  if (!directory || !confinement || !(port > 0)) throw unreachable
  // Without a relay, the connection cannot leave the unit.
  const inside = {
    order,
    directory,
    cgroup,
    confinement: { ...confinement, ...(confinement.guard && { guard: {} }) },
    env: {},
  }
  const session = perlSession(inside, SCRIPTS['connect.pl'], [host, String(port)])
  const output = session.output().getReader()
  const timeout = setTimeout(() => void output.cancel(), CONNECT_MS)
  const { value: first } = await output.read().finally(() => clearTimeout(timeout))
  if (!first || !('stdout' in first)) {
    await output.cancel()
    throw unreachable
  }
  const readable = new ReadableStream<Uint8Array>({
    // The first byte only reports that the connection is open.
    start: (controller) => (first.stdout.length > 1 ? controller.enqueue(first.stdout.subarray(1)) : undefined),
    async pull(controller) {
      const { value } = await output.read()
      if (value && 'stdout' in value) controller.enqueue(value.stdout)
      else if (value && 'exitCode' in value && value.exitCode === 0) controller.close()
      else {
        await output.cancel()
        throw new RoostError('CONNECTION_LOST', `the connection to port ${port} of job ${order.jobId} broke`)
      }
    },
    cancel: () => output.cancel(),
  })
  const writable = new WritableStream<Uint8Array>({
    write: (bytes) => session.write(bytes),
    close: () => session.endInput(),
    abort: () => session.end(),
  })
  return { readable, writable }
}
