import type { PeerId } from '../../../overlay/index.ts'
import { nextCheckpoint } from '../actions/index.ts'
import { shorten } from '../base/index.ts'
import { isActive, isRunning, type JobEventPayload, type JobView } from '../model/index.ts'
import { RETRIES_COUNT_MAX } from '../spec/index.ts'

/**
 * What becomes of a job when a node wants the room of one of its units back (`hosting/preemptor.ts`); nothing where it is on its way already. It is
 * saved if it can be, and begins anew, whole, without using up its retries. One that must not run a second time is cancelled, as is one that has
 * begun so often that its log would grow without end.
 */
export function preempted(view: JobView, { by, reason }: { by: PeerId; reason: string }): JobEventPayload | undefined {
  if (!isActive(view) || view.checkpoints?.making) return undefined
  if (canBeSaved(view)) return nextCheckpoint(view, { reason, sequel: 'anew' })
  if (view.description.retries.nodeLoss > 0 && view.attempt <= RETRIES_COUNT_MAX)
    return { type: 'retrying', attempt: view.attempt, cause: 'preemption', reason }
  return { type: 'cancelling', by, reason: shorten(`${reason}; the job may not be restarted`) }
}

/** Not where that was tried last in this attempt, and has failed. */
function canBeSaved(view: JobView): boolean {
  if (!view.description.checkpoint || !isRunning(view)) return false
  const { lastNumber, lastAtMs = -Infinity, kept } = view.checkpoints ?? {}
  return lastAtMs < view.startedAtMs! || kept?.at(-1)?.number === lastNumber
}
