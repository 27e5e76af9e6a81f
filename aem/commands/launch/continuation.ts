import type { CommandContext } from '../../../overlay/contract/index.ts'
import {
  canContinue,
  EARLIER_JOBS_MAX,
  EXIT_CODES,
  isInPlace,
  mergeFields,
  readDescription,
  SAME_ELEMENT,
  type JobFields,
} from '../../protocol/index.ts'
import { shortId } from '../../client/index.ts'
import type { PastJob } from './past-job.ts'
import { hasRerunDependency } from './rerun-links.ts'

/** How much later than a job's clock its start may be logged. */
const START_LAG_MS = 2_000

/**
 * Lets the rerun of an unfinished, resumable job start with the files that this job started with. If it ran out of
 * time, the files that it wrote are added. As after a dependency, a file that the user has changed since then stays.
 */
export function withContinuation(
  context: CommandContext,
  past: PastJob,
  raw: JobFields,
  { failed, deps }: { readonly failed: boolean; readonly deps: boolean },
): JobFields {
  const { output } = context
  const { id, job, description } = past
  if (!canContinue(description) || isInPlace(description.stage) || job.state === 'done') return raw
  const name = shortId(job.id)
  const isOutOfTime = hasRunOutOfTime(past)
  // The elements that have finished would continue too.
  if (job.array && !failed) {
    if (isOutOfTime) output.progress('repeating all elements; --failed continues those that ran out of time')
    return raw
  }
  if (!isOutOfTime && job.startedAtMs !== undefined)
    output.progress(`job ${name} did not run out of time, so the new one starts without the files that it wrote`)
  const hasNewInputs = description.after !== undefined && (!deps || hasRerunDependency(context, description))
  if (!isOutOfTime && hasNewInputs) return raw
  const next = readDescription(raw)
  const given = next.stage.results ?? []
  const own = isOutOfTime ? [description.array ? id + SAME_ELEMENT : id] : []
  const results = [...new Set([...(description.stage.results ?? []), ...given, ...own])]
  if (results.every((reference) => given.includes(reference))) return raw
  if (!canContinue(next)) {
    output.progress(`with these options, the job cannot continue from the files of ${name}`, 'warning')
    return raw
  }
  if (results.length > EARLIER_JOBS_MAX)
    output.progress(`the job sees only the files of its last ${EARLIER_JOBS_MAX} runs`, 'warning')
  const source = isOutOfTime ? `of job ${name}, which ran out of time` : `that job ${name} started with`
  output.progress(`continuing from the files ${source}; --fresh starts over`)
  return mergeFields(raw, { stage: { results: results.slice(-EARLIER_JOBS_MAX) } })
}

/**
 * Returns whether a job or one of its elements was stopped at its time limit, or a job gave up at the signal that warns of
 * it. A job also times out in the queue.
 */
function hasRunOutOfTime({ job, description: { signal, limits } }: PastJob): boolean {
  if (job.array) return job.array.groups.some(({ state }) => state === 'timeout')
  const ranMs = (job.endedAtMs ?? NaN) - (job.startedAtMs ?? NaN)
  if (job.state === 'failed' && signal && limits.timeMs) return ranMs >= limits.timeMs - signal.beforeMs - START_LAG_MS
  return job.state === 'timeout' && job.exitCode !== EXIT_CODES.neverStarted
}
