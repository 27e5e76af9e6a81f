import { elementIdOf, type JobId } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { describeMissed, elementStateOf, isFinal } from '../model/index.ts'
import { inBackground, type JobContext, type JobProgress } from '../ports/index.ts'
import type { ProgressWatcher } from './progress-watcher.ts'

/** Decides whether an array element may start, must wait, or can never start. */
export type ElementCheck = (element: number) => 'ready' | 'waiting' | { readonly reason: string }

/**
 * Follows the jobs on whose corresponding elements an array depends, and wakes the array as they progress. An element
 * without a counterpart depends on the whole job. Returns undefined if the array has no such dependency.
 */
export function watchCorrespondingElements(
  array: ControlledJob,
  context: JobContext,
  watcher: ProgressWatcher,
): ElementCheck | undefined {
  const jobs = (array.view.description.after ?? []).filter(({ on }) => on === 'corresponding').map(({ job }) => job)
  if (jobs.length === 0) return undefined
  const latest = new Map<JobId, JobProgress>()
  const follow = async (jobId: JobId): Promise<void> => {
    while (!isFinal(array.view.state) && !isFinal(latest.get(jobId)?.state ?? 'queued')) {
      const progress = await watcher.next(jobId)
      if (!progress || progress === latest.get(jobId)) continue
      latest.set(jobId, progress)
      array.placing.wake()
    }
  }
  for (const jobId of jobs) inBackground(context, array.id, follow(jobId))
  return (element) => {
    let isReady = true
    for (const jobId of jobs) {
      const progress = latest.get(jobId)
      const counterpart = progress?.array && elementStateOf(progress.array, element)
      const state = counterpart ?? progress?.state ?? 'queued'
      if (!isFinal(state)) isReady = false
      else if (state !== 'done')
        return { reason: describeMissed({ job: counterpart ? elementIdOf(jobId, element) : jobId, on: 'done' }, state) }
    }
    return isReady ? 'ready' : 'waiting'
  }
}
