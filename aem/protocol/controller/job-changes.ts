import { RoostError } from '../../../overlay/index.ts'
import { resized, type Requester } from '../actions/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { isFinal, runningUnits, type JobEventPayload, type JobView, type Requested, type Size } from '../model/index.ts'
import { JobPolicy, subjectOf, requireWithinQueue } from '../policy/index.ts'
import type { ControllerDependencies } from './controller-ports.ts'

/** The maximum number of events that a job's owner and programs may send. The job log is never truncated. */
const SENT_COUNT_MAX = 10_000

/** Records a new size, requested by the owner or by a program in the job. A policy can deny growth. */
export async function resizeJob(
  job: ControlledJob,
  size: Size,
  requester: Requester,
  ports: ControllerDependencies,
): Promise<void> {
  if (job.view.description.array) throw new RoostError('CONFLICT', 'array elements cannot be resized')
  const isChanged = await job.append((view) => {
    const event = resized(view, size, requester)
    if (event?.type === 'resized' && event.missing > (view.growth?.count ?? 0)) {
      const { owner, description } = view
      const runningCount = runningUnits(view).length
      const nodes = runningCount + event.missing
      new JobPolicy(ports, subjectOf({ ...view, size: nodes })).require()
      requireWithinQueue(ports, owner, { ...description, nodes }, { ...description, nodes: runningCount })
    }
    return event
  })
  if (isChanged) job.wakeAll()
}

/** Appends a user event to the job log. Returns the reason if the job does not accept it. */
export async function appendSentEvent(
  job: ControlledJob,
  payload: JobEventPayload & Requested & { type: 'sent' },
): Promise<string | undefined> {
  const isRepeat = ({ requests }: JobView): boolean => requests?.includes(payload.wish ?? '') === true
  const isSent = await job.append((view) =>
    isRepeat(view) || isFinal(view.state) || (view.sentCount ?? 0) >= SENT_COUNT_MAX ? undefined : payload,
  )
  if (isSent || isRepeat(job.view)) return undefined
  return isFinal(job.view.state)
    ? 'the job has ended'
    : `the job has reached its limit of ${SENT_COUNT_MAX} sent events`
}

export type Cancelling = NonNullable<JobView['cancelling']>

/** Returns the event that cancels a job. A second request changes nothing, except that it can add force. */
export function cancelled({ state, cancelling }: JobView, request: Cancelling): JobEventPayload | undefined {
  if (isFinal(state) || (cancelling && (cancelling.isForced || !request.isForced))) return undefined
  return { type: 'cancelling', ...request, ...cancelling }
}

/** Cancels a child because its parent was cancelled, or for another reason. */
export async function cancelWithParent(
  child: ControlledJob,
  by: string,
  reason = 'its parent was cancelled',
): Promise<void> {
  if (await child.append((view) => cancelled(view, { by, reason }))) child.wakeAll()
}
