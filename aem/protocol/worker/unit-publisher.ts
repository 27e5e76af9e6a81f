import { asRoostError, Backoff, type ErrorCode } from '../../../overlay/index.ts'
import { PUBLISH_MS_MAX, REPEAT_BACKOFF, shorten, type UnitExit } from '../base/index.ts'
import { isStopping, reasonOf, type WorkerPorts, type JobContext } from '../ports/index.ts'
import type { UnitRecord } from './unit-record.ts'

const LEASE_POLL_MS = 1_000

/** Errors that mean that a volume is temporarily unavailable or overloaded. */
const TRANSIENT_CODES: ReadonlySet<ErrorCode> = new Set([
  'BUSY',
  'CALL_TIMEOUT',
  'CONNECTION_LOST',
  'ENOSPC',
  'GROUP_UNREACHABLE',
  'PEER_UNREACHABLE',
  'STORES_UNREACHABLE',
  'TIMEOUT',
  'VOLUME_NOT_FOUND',
])

export function isTransient(thrown: unknown): boolean {
  return TRANSIENT_CODES.has(asRoostError(thrown).code)
}

/**
 * Publishes a successful unit's outputs, and returns its final exit. This happens before the exit is logged, so a
 * restart in between publishes again.
 */
export async function publishOutputs(
  { runtime, sleep }: JobContext,
  unit: UnitRecord,
  exit: UnitExit,
  { publisher, launcher }: Pick<WorkerPorts, 'publisher' | 'launcher'>,
): Promise<UnitExit> {
  const { publishTo, uploads, leaseMs, frozenMsMax } = unit.order
  const target = uploads ? 'their destinations' : publishTo
  if (target === undefined || exit.kind !== 'exited' || exit.code !== 0) return exit
  const backoff = new Backoff(runtime.rng, REPEAT_BACKOFF)
  for (let untilMs = runtime.nowMs + PUBLISH_MS_MAX; unit.status.stopping === undefined;) {
    // Without a valid lease, the job may be running elsewhere.
    const sinceMs = unit.leasedUntilMs ?? launcher.uptimeMs
    while (leaseMs !== undefined && launcher.uptimeMs > (unit.leasedUntilMs ?? -Infinity)) {
      const waitMsMax = frozenMsMax ?? (unit.leasedUntilMs === undefined ? leaseMs : 0)
      if (launcher.uptimeMs - sinceMs >= waitMsMax) return { kind: 'unleased' }
      await sleep(LEASE_POLL_MS)
      if (unit.status.stopping !== undefined) return { kind: 'unleased' }
      untilMs = runtime.nowMs + PUBLISH_MS_MAX
    }
    try {
      if (!publisher) return { kind: 'unpublished', reason: `${target}: this node no longer has the file plugin` }
      await publisher.publish(unit.order)
      return { ...exit, ...(publishTo !== undefined && { publishedTo: publishTo }) }
    } catch (thrown) {
      if (unit.status.stopping !== undefined) return exit
      if (isStopping(thrown)) throw thrown
      if (!isTransient(thrown) || runtime.nowMs >= untilMs)
        return { kind: 'unpublished', reason: shorten(`${target}: ${reasonOf(thrown)}`) }
    }
    await sleep(backoff.next())
  }
  return exit
}
