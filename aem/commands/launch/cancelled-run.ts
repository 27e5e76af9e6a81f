import { setTimeout as sleep } from 'node:timers/promises'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { isFinal, LEASE_MS } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { findJob, shortId } from '../../client/index.ts'

const POLL_MS = 500

/** Returns whether a job has been cancelled but may still be running, unless its owner has declared its machines dead. */
export function isStillStopping({ state, cancelling, isStale }: Job): boolean {
  return cancelling !== undefined && !isFinal(state) && !(isStale && cancelling.isForced)
}

/**
 * Waits until a cancelled job has stopped, so that its rerun does not start beside it. Without a controller, nothing can
 * report that. The wait then lasts one lease, as a controller's would, because a rerun must not need a dead machine.
 */
export async function waitUntilStopped(context: CommandContext, first: Job): Promise<void> {
  const id = shortId(first.id)
  context.output.progress(
    `waiting for job ${id}, which is ${first.status}; if its machine is gone for good, run \`roost cancel --force ${id}\``,
  )
  let controlledMs = performance.now()
  for (let job = first; isStillStopping(job); job = await findJob(context, first.id)) {
    if (!job.isStale) controlledMs = performance.now()
    if (performance.now() - controlledMs > longestLeaseMsOf(job)) return
    await sleep(POLL_MS, undefined, { signal: context.signal })
  }
}

function longestLeaseMsOf({ units }: Job): number {
  const leases = units.flatMap(({ leaseMs, leaseMsMax = 0 }) => (leaseMs ? Math.max(leaseMs, leaseMsMax) : []))
  return leases.length > 0 ? Math.max(...leases) : LEASE_MS
}
