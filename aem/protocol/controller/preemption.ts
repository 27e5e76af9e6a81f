import type { PeerId } from '../../../overlay/index.ts'
import { nextCheckpoint } from '../actions/index.ts'
import { shorten } from '../base/index.ts'
import { isActive, isRunning, type JobEventPayload, type JobView } from '../model/index.ts'
import { RETRIES_COUNT_MAX } from '../jobspec/index.ts'

/**
 * Returns the event for a job that a worker wants to preempt (`worker/preemptor.ts`), or undefined if it is already
 * stopping or checkpointing. The job is checkpointed if possible, and restarts as a whole without using a retry. It is
 * cancelled if it must not run twice, or has had so many attempts that its log would grow without bound.
 */
export function preempted(view: JobView, { by, reason }: { by: PeerId; reason: string }): JobEventPayload | undefined {
  if (!isActive(view) || view.checkpoints?.making) return undefined
  if (canBeSaved(view)) return nextCheckpoint(view, { reason, sequel: 'anew' })
  if (view.description.retries.nodeLoss > 0 && view.attempt <= RETRIES_COUNT_MAX)
    return { type: 'retrying', attempt: view.attempt, cause: 'preemption', reason }
  return { type: 'cancelling', by, reason: shorten(`${reason}; the job may not be restarted`) }
}

/** Returns whether to try a checkpoint. False if the last one in this attempt failed. */
function canBeSaved(view: JobView): boolean {
  if (!view.description.checkpoint || !isRunning(view)) return false
  const { lastNumber, lastAtMs = -Infinity, kept } = view.checkpoints ?? {}
  return lastAtMs < view.startedAtMs! || kept?.at(-1)?.number === lastNumber
}
