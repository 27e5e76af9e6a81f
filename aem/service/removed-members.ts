import { repeat } from '../../lib/common/index.ts'
import type { Host } from '../../overlay/contract/index.ts'
import { submittedIdOf, type JobAgent, type JobId } from '../protocol/index.ts'

/** How often to look for the jobs of removed members. Polling also covers failovers, restarts and the end of a drain. */
const SWEEP_MS = 2_000
/**
 * How long a worker leaves the controller to cancel a job. If the worker ended the unit first, the job would be recorded
 * as failed, without the reason.
 */
const CONTROLLER_LEAD_MS = 10_000

/** Ends the jobs of members who have been removed from the grid. Returns a function that stops doing so. */
export function endJobsOfRemovedMembers({ trust, log }: Pick<Host, 'trust' | 'log'>, agent: JobAgent): () => void {
  const onError = (error: unknown): void => log.warn({ error }, "failed to end a removed member's job; will retry")
  let cancelling: Promise<unknown> | undefined
  /** The removals at each recent sweep, oldest first. A worker acts only on one that has lasted through them all. */
  const recent = Array.from<ReadonlyMap<string, number> | undefined>({ length: 1 + CONTROLLER_LEAD_MS / SWEEP_MS })
  const timer = repeat(() => {
    const removed = trust.removed?.()
    recent.shift()
    recent.push(removed)
    if (!removed?.size) return
    const memberOf = (owner: string, jobId: JobId): string => {
      const handover = trust.handovers?.().get(owner)
      return handover?.jobs.has(submittedIdOf(jobId)) ? handover.heir : owner
    }
    const unitDeadlineOf = (owner: string, jobId: JobId): number => {
      const member = memberOf(owner, jobId)
      return Math.max(...recent.map((sweep) => sweep?.get(member) ?? Infinity)) + CONTROLLER_LEAD_MS
    }
    agent.endUnitsOf(unitDeadlineOf).catch(onError)
    // A job log without a quorum can stall, which must not delay the units.
    cancelling ??= agent
      .cancelJobsOf((owner, jobId) => removed.get(memberOf(owner, jobId)))
      .catch(onError)
      .finally(() => (cancelling = undefined))
  }, SWEEP_MS)
  return () => timer.stop()
}
