/**
 * A log from a backup shows jobs as unfinished that may have run since. Nothing in it may start again by itself: a
 * waiting job is held until its owner releases it, and one that had started ends as lost.
 */
import {
  applyUnitEvent,
  EXIT_CODES,
  hasEnded,
  isFinal,
  runningCountOf,
  viewOf,
  type JobEventPayload,
  type JobView,
  type UnitStatus,
} from '../model/index.ts'
import type { JobStore, UnitStore } from '../ports/index.ts'
import { LOG_GROUP_KIND, type LogHost } from './group.ts'

/** Stops the unfinished jobs of a restored log. Call it before their controller starts. Repeating it changes nothing. */
export async function stopRestoredJobs(jobs: JobStore, wallMs: number): Promise<void> {
  for (const id of await jobs.list()) {
    const view = viewOf(await jobs.read(id, 1))
    const event = view && eventFor(view)
    if (event) await jobs.append(id, [{ ...event, number: view.lastNumber + 1, atMs: Math.floor(wallMs) }])
  }
}

/** Stops the unfinished jobs of a replicated log, if no other node has updated it since this node was restored. */
export async function stopJobsOfStaleLog({ restored, runtime }: LogHost, name: string, jobs: JobStore): Promise<void> {
  const group = `${LOG_GROUP_KIND}.${name}`
  if (!restored?.isStale(group)) return
  await stopRestoredJobs(jobs, runtime.wallMs)
  await restored.markCurrent(group)
}

function eventFor({
  state,
  reserved,
  cancelling,
  placement,
  array,
  held,
  owner,
}: JobView): JobEventPayload | undefined {
  // A reservation runs nothing.
  if (isFinal(state) || reserved || cancelling) return undefined
  if (placement === 'placed' || (array && runningCountOf(array) + array.ranges.length > 0))
    return {
      type: 'ended',
      state: 'lost',
      exitCode: EXIT_CODES.lost,
      reason: 'restored from a backup that was made while it ran; its outcome is unknown',
    }
  return held
    ? undefined
    : { type: 'held', by: owner, reason: 'restored from a backup; release it unless it has run since' }
}

/** Forgets the units that had not ended, so that a restored worker neither starts them again nor reports a false end. */
export async function forgetRestoredUnits(units: UnitStore): Promise<void> {
  for (const id of await units.list()) {
    const status = (await units.read(id, 1)).reduce<UnitStatus | undefined>(applyUnitEvent, undefined)
    if (status && !hasEnded(status) && !status.order.reserved) await units.remove(id)
  }
}
