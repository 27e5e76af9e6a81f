import { RoostError } from '../../../overlay/index.ts'
import { RETRIES_COUNT_MAX } from '../jobspec/index.ts'
import { hasTakenInput, isActive, replaced, type JobEventPayload, type JobView } from '../model/index.ts'

/**
 * Returns the event that stops a job and queues it again, or undefined if it is already stopping. It is logged as a
 * preemption, which uses no retry. Throws `CONFLICT` if the job may not run again.
 */
export function requeued(view: JobView, reason: string): JobEventPayload | undefined {
  if (!isActive(view)) return undefined
  if (view.description.service) return replaced(view, reason, () => true)
  const obstacle = obstacleIn(view)
  if (obstacle) throw new RoostError('CONFLICT', `job ${view.id} cannot be requeued: ${obstacle}`)
  return { type: 'retrying', attempt: view.attempt, cause: 'preemption', reason }
}

function obstacleIn(view: JobView): string | undefined {
  const { description, attempt, checkpoints } = view
  if (hasTakenInput(view)) return 'its input cannot be replayed for another attempt'
  if (description.retries.nodeLoss === 0)
    return 'it was submitted with --no-requeue, --retry-node-loss 0 or --on-node-loss wait'
  if (attempt > RETRIES_COUNT_MAX) return `it has had over ${RETRIES_COUNT_MAX} attempts`
  return checkpoints?.making && 'a checkpoint is in progress'
}
