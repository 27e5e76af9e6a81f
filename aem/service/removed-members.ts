import type { Host } from '../../overlay/contract/index.ts'
import { submittedIdOf, type JobAgent, type JobId } from '../protocol/index.ts'

/** How often to look for the jobs of removed members. Polling also covers failovers, restarts and the end of a drain. */
const SWEEP_MS = 2_000

/** Ends the jobs of members who have been removed from the grid. Returns a function that stops doing so. */
export function endJobsOfRemovedMembers({ trust, log }: Pick<Host, 'trust' | 'log'>, agent: JobAgent): () => void {
  const onError = (error: unknown): void => log.warn({ error }, "failed to end a removed member's job; will retry")
  let cancelling: Promise<unknown> | undefined
  const timer = setInterval(() => {
    const removed = trust.removed?.()
    if (!removed?.size) return
    const deadlineOf = (owner: string, jobId: JobId): number | undefined => {
      const handover = trust.handovers?.().get(owner)
      return removed.get(handover?.jobs.has(submittedIdOf(jobId)) ? handover.heir : owner)
    }
    agent.endUnitsOf(deadlineOf).catch(onError)
    // A job log without a quorum can stall, which must not delay the units.
    cancelling ??= agent
      .cancelJobsOf(deadlineOf)
      .catch(onError)
      .finally(() => (cancelling = undefined))
  }, SWEEP_MS).unref()
  return () => clearInterval(timer)
}
