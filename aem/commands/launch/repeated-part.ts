import type { CommandContext } from '../../../overlay/contract/index.ts'
import { indexesOf, isFinal, newestGroups, parseElementId } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { shortId } from '../../client/index.ts'
import { latestRunOf, partialRerunsOf } from '../runs.ts'
import { fetchPastJob, type PastJob } from './past-job.ts'
import { findIfKnown, latestRunWith } from './rerun-links.ts'

/** The part of a job that a rerun repeats. */
export interface RepeatedPart {
  /** Undefined for the whole job. */
  readonly elements: readonly number[] | undefined
  /** The runs that the new one follows, oldest first. With `--failed`, each is the newest run of some element. */
  readonly runs: readonly PastJob[]
}

/** Chooses what to repeat, or returns why there is nothing. `onlyFailed` goes by the newest run of each element. */
export async function partToRepeat(
  context: CommandContext,
  past: PastJob,
  onlyFailed: boolean,
): Promise<RepeatedPart | string> {
  const { job, description } = past
  const element = parseElementId(job.id)?.element
  const subset = description.wholeArray && description.array && [...indexesOf(description.array)]
  const elements = element === undefined ? subset : [element]
  if (!onlyFailed) return { elements, runs: [past] }
  if (job.array) return failedElementsOf(context, past)
  const newest = (await fetchRerun(context, past, await latestRunWith(context, job.id))) ?? past
  return hasFailed(newest.job) ? { elements, runs: [newest] } : nothingToRepeat(past, newest)
}

async function failedElementsOf(context: CommandContext, past: PastJob): Promise<RepeatedPart | string> {
  const partial = partialRerunsOf(context, past.id)
  // After a rerun of the whole job, an element's number may stand for another item.
  const latestId = latestRunOf(context, past.id)
  const separate = partial.includes(latestId) ? undefined : await fetchRerun(context, past, latestId)
  if (separate && !hasFailed(separate.job)) return nothingToRepeat(past, separate)
  if (separate)
    context.output.progress(
      `this ignores the later run ${shortId(latestId)}, and may replace its results; to keep them, rerun that job instead`,
      'warning',
    )
  const runs = [past]
  for (const id of partial) {
    const rerun = await fetchRerun(context, past, id)
    if (rerun) runs.push(rerun)
  }
  const own = new Set(past.job.array?.groups.flatMap((group) => [...indexesOf(group)]))
  const failures = new Map<number, PastJob>()
  for (const group of newestGroups(runs, ({ job }) => job.array?.groups ?? []).filter(hasFailed))
    for (const index of indexesOf(group)) if (own.has(index)) failures.set(index, group.run)
  const unfinished = runs.slice(1).filter(({ job }) => !isFinal(job.state))
  if (failures.size === 0) return nothingToRepeat(past, unfinished.at(-1) ?? runs.at(-1)!)
  for (const { id } of unfinished)
    context.output.progress(`leaving out the unfinished elements of the rerun ${shortId(id)}`, 'warning')
  // An array that never started may have been cancelled before its items were final.
  const { each, after, wholeArray } = past.description
  if (
    each &&
    after &&
    !wholeArray &&
    runs.length === 1 &&
    isFinal(past.job.state) &&
    past.job.startedAtMs === undefined
  )
    return { elements: undefined, runs }
  const failedRuns = new Set(failures.values())
  return {
    elements: [...failures.keys()].toSorted((one, other) => one - other),
    runs: runs.filter((run) => failedRuns.has(run)),
  }
}

/** Returns a later run, or undefined if `id` names `past` itself or a job that the grid no longer knows. */
async function fetchRerun(context: CommandContext, past: PastJob, id: string): Promise<PastJob | undefined> {
  if (id === past.job.id) return undefined
  if (await findIfKnown(context, id)) return fetchPastJob(context, id)
  context.output.progress(`ignoring the rerun ${shortId(id)}, which the grid no longer knows`, 'warning')
  return undefined
}

function nothingToRepeat(past: PastJob, newest: PastJob): string {
  const reason = newest === past ? 'nothing has failed' : `its rerun ${shortId(newest.job.id)} is ${newest.job.state}`
  return `job ${shortId(past.job.id)} has nothing to repeat: ${reason}`
}

function hasFailed({ state }: Pick<Job, 'state'>): boolean {
  return isFinal(state) && state !== 'done'
}
