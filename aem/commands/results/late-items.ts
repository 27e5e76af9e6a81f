import { realpath } from 'node:fs/promises'
import { matchesGlob, relative, resolve } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { inLocalTime } from '../../../lib/terminal/index.ts'
import {
  isFinal,
  parseElementId,
  readDescription,
  SAME_ELEMENT,
  type Each,
  type JobDescription,
} from '../../protocol/index.ts'
import { Journal, listResults } from '../../data/results/index.ts'
import {
  findJob,
  itemFileOf,
  jobEnd,
  relistItems,
  shortId,
  type EarlyItems,
  type Expanded,
} from '../../client/index.ts'
import { bringBack } from './fetch.ts'
import { findPlan, ownPlan } from './plan.ts'
import { resultSource } from './source.ts'

/**
 * An array's items are signed with it. So if it builds on other jobs, and the command waits for it anyway or it has no items
 * yet, it is submitted only when those have ended. Their results are merged into the folder first, if they can matter. The
 * items are then the matches in what the array starts from. stale-items.ts checks those that were listed earlier.
 */

/** Waits for the jobs whose files an array sees, and lists its items again. Its `stage.results` must be complete. */
export async function withFinalItems<Job extends Expanded>(
  context: CommandContext,
  job: Job,
  early: EarlyItems,
): Promise<Job> {
  const description = readDescription(job.raw)
  const { name, stage, after = [], afterMode } = description
  const directory = await realpath(stage.directory!)
  // Elements that are paired with those of another array start one by one.
  const copies = (stage.results ?? []).filter((reference) => !reference.endsWith(SAME_ELEMENT))
  for (const id of [...copies, ...(await dependenciesInPlace(context, description))]) {
    const state = await stateAtEnd(context, id, name, early)
    const isUnmet = after.some((one) => one.job === id && one.on === (state === 'done' ? 'failed' : 'done'))
    // The grid cancels it without running an element, and tells the jobs after it.
    if (isUnmet && afterMode !== 'any' && !(early.isMissing && early.each.table)) return job
  }
  const journal = new Journal(context.stateDir, directory)
  const unfetched = copies.filter((id) => !journal.hasFetched(id))
  if (early.isMissing || (await mayChangeItems(context, unfetched, early.each, directory)))
    for (const id of unfetched)
      if (!(await bringBack(context, id)).isComplete)
        throw new RoostError('CONFLICT', `${name} was not submitted, because its items depend on those results`, {
          hint: `complete them with \`roost get ${shortId(id)}\`, and submit it again`,
        })
  return relistItems(job, early)
}

async function dependenciesInPlace(context: CommandContext, { after = [] }: JobDescription): Promise<string[]> {
  const ids: string[] = []
  for (const { job: id, on } of after)
    if (on !== 'started' && on !== 'corresponding' && (await ownPlan(context, id))?.folder?.isShared) ids.push(id)
  return ids
}

async function stateAtEnd(
  context: CommandContext,
  id: string,
  arrayName: string,
  { isMissing }: EarlyItems,
): Promise<string> {
  const job = await findJob(context, id)
  if (isFinal(job.state)) return job.state
  const status = job.state === 'running' ? job.status : `${job.status}: ${inLocalTime(job.reason)}`
  const purpose = isMissing ? `because ${arrayName} has no items yet` : `to list the items of ${arrayName}`
  context.output.progress(`waiting for job ${shortId(id)} (${status}) ${purpose}; keep this command running`, 'warning')
  const ended = await jobEnd(context, job).catch((thrown: unknown) => {
    if (!context.signal.aborted) throw asRoostError(thrown)
    throw new RoostError('CANCELLED', `interrupted before ${arrayName} was submitted`, {
      hint: `job ${shortId(id)} continues; submit ${arrayName} again to run after it`,
    })
  })
  return ended.state
}

/** Returns false if no job has changed anything in the top-level entries of the folder from which the items come. */
async function mayChangeItems(
  context: CommandContext,
  ids: readonly string[],
  each: Each,
  directory: string,
): Promise<boolean> {
  const topOf = (path: string): string => relative(directory, resolve(directory, path)).split('/')[0]!
  const named = (each.files ?? [itemFileOf(each)!]).map(topOf)
  const targets = await Promise.all(named.map((top) => realpath(resolve(directory, top)).then(topOf, () => top)))
  // Alternatives may contain slashes, and an absolute path may lead here through a link.
  if (named.some((top) => top.includes('{') || top === '..')) return true
  const isSource = (top: string): boolean => [...named, ...targets].some((one) => one === top || matchesGlob(top, one))
  for (const id of ids) {
    const { isArray, units } = await findPlan(context, id)
    // A fetch may move the results of elements to directories of their own.
    if (isArray || parseElementId(id)) return true
    const { entries, failures } = await listResults(resultSource(context, id), units, {})
    if (failures.length > 0 || entries.some(({ entry }) => isSource(topOf(entry.name)))) return true
  }
  return false
}
