import { backoffMs } from '../../../overlay/index.ts'
import { shorten } from '../base/index.ts'
import { volumeInputsOf } from '../jobspec/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { isFinal, missedDeadline, RECALL_REASON, type JobView } from '../model/index.ts'
import { retryForever, type JobContext, type JobInputs } from '../ports/index.ts'

/** The first and the longest pause between two looks at a recall. */
const POLL = { firstMs: 1_000, lastMs: 30_000 } as const

/**
 * Keeps a job off the nodes while some of its inputs are only in an archive, and has those recalled. Calls `onWait`
 * before each pause. Returns whether it has waited; a job that is held or cancelled stops waiting.
 */
export async function waitForRecall(
  context: JobContext,
  inputs: JobInputs | undefined,
  job: ControlledJob,
  onWait: () => void,
): Promise<boolean> {
  if (!inputs || volumeInputsOf(job.view.description).length === 0) return false
  const mayWait = (view: JobView): boolean =>
    !isFinal(view.state) && !view.cancelling && !view.held && !missedDeadline(view, context.runtime.wallMs)
  const say = (reason: string): Promise<unknown> =>
    retryForever(context, job.id, () =>
      job.append((view) => (mayWait(view) && view.reason !== reason ? { type: 'queued', reason } : undefined)),
    )
  let waitsCount = 0
  for (; mayWait(job.view); waitsCount++) {
    const wasWaiting = job.view.reason.startsWith(RECALL_REASON)
    const recall = await inputs.recall(job.keyed)
    // If the volume does not answer, only a job that is known to need a recall waits. Staging reports the others.
    if (recall.state === 'none' || (recall.state === 'unknown' && !wasWaiting)) {
      if (wasWaiting) await say('its input has been recalled')
      break
    }
    onWait()
    if ('detail' in recall) await say(shorten(`${RECALL_REASON}: ${recall.detail}`))
    await job.placing.wait(backoffMs(waitsCount, POLL.firstMs, POLL.lastMs))
  }
  return waitsCount > 0
}
