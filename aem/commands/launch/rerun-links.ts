import { asRoostError, RoostError, type Plain } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import {
  elementIdOf,
  hasElement,
  indexesOf,
  indexesText,
  isFinal,
  parseElementId,
  sandboxFileOf,
  sandboxUrl,
  submittedIdOf,
  type Dependency,
  type JobDescription,
  type JobFields,
} from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { findJob, shortId, showJob } from '../../client/index.ts'
import { latestRunOf, rerunsOf, runsCompletedBy } from '../runs.ts'
import type { PastJob } from './past-job.ts'

/**
 * Returns the dependencies of a rerun. Each refers to the latest run of the job that the original waited for, so that a
 * pipeline can be repaired step by step. `elements` are those that the rerun repeats. Throws `CONFLICT` if a dependency
 * can never be met.
 */
export async function dependenciesFor(
  context: CommandContext,
  { after = [], afterMode }: JobDescription,
  elements: readonly number[] | undefined,
): Promise<JobFields> {
  const kept = new Map<string, Plain>()
  for (const { job: original, on, delayMs } of after) {
    const id = await latestRunWith(context, original)
    const job = await findIfKnown(context, id)
    if (!job) {
      context.output.progress(`not waiting for job ${shortId(id)}, which the grid no longer knows`, 'warning')
      continue
    }
    if (on === 'done' && afterMode !== 'any' && isFinal(job.state) && job.state !== 'done')
      throw new RoostError('CONFLICT', `the job depends on ${shortId(id)} (${job.name}), which ended as ${job.state}`, {
        hint: `repeat that first with \`roost rerun ${shortId(id)}\`, or add --no-deps`,
      })
    if (id !== original) context.output.progress(`depends on ${shortId(id)}, the rerun of ${shortId(original)}`)
    if (id !== original && job.array) await requireOtherElements(context, id, original)
    const unfinished = afterMode === 'any' ? [] : await checkOtherElements(context, job, on, elements)
    for (const run of [...unfinished, id]) kept.set(run, { job: run, on, ...(delayMs && { delay: delayMs / 1_000 }) })
  }
  return kept.size === 0 ? {} : { after: [...kept.values()], ...(afterMode && { 'after-mode': afterMode }) }
}

/** Throws `CONFLICT` for a partial rerun whose other elements have no note, as after one by release 0.3. */
async function requireOtherElements(context: CommandContext, id: string, original: string): Promise<void> {
  if (runsCompletedBy(context, id).length > 0 || !(await showJob(context, id)).description?.wholeArray) return
  throw new RoostError(
    'CONFLICT',
    `${shortId(id)} has only some elements of ${shortId(original)}, on which the job depends`,
    {
      hint: `repeat all of them with \`roost rerun ${shortId(original)}\`, or fetch both and add --no-deps`,
    },
  )
}

/**
 * Checks the newest run of each element that a partial run lacks. Returns the runs that must still be waited for, and
 * throws `CONFLICT` if an element has failed that must succeed.
 */
async function checkOtherElements(
  context: CommandContext,
  latest: Job,
  on: Dependency['on'],
  elements: readonly number[] | undefined,
): Promise<string[]> {
  if (on === 'failed' || on === 'started') return []
  const repeated = new Set(latest.array?.groups.flatMap((group) => [...indexesOf(group)]))
  const needed = on === 'corresponding' && elements ? new Set(elements) : undefined
  const unfinished: string[] = []
  for (const id of runsCompletedBy(context, latest.id).toReversed()) {
    const run = await findIfKnown(context, id)
    if (!run)
      throw new RoostError('CONFLICT', `the grid no longer knows ${shortId(id)}, which ran part of ${latest.name}`, {
        hint: 'submit the array again, or add --no-deps',
      })
    const groups = run.array?.groups ?? []
    const isCurrent = (index: number): boolean => !repeated.has(index) && (needed?.has(index) ?? true)
    const unsuccessful = groups.filter(({ state }) => state !== 'done')
    const failures = unsuccessful.filter(({ state }) => isFinal(state) && on !== 'any')
    const failed = failures.flatMap((group) => [...indexesOf(group)].filter(isCurrent))
    const subject = `the job depends on ${shortId(id)} (${run.name})`
    if (failed.length > 0)
      throw new RoostError(
        'CONFLICT',
        `${subject}, where these elements failed: ${indexesText(failed.toSorted((one, other) => one - other))}`,
        {
          hint: `repeat them first with \`roost rerun ${shortId(id)} --failed\`, or add --no-deps`,
        },
      )
    if (unsuccessful.some((group) => !isFinal(group.state) && indexesOf(group).some(isCurrent))) {
      // An array with a failed element never succeeds, even if another run has replaced that element.
      if (failures.length > 0)
        throw new RoostError('CONFLICT', `${subject}, which has not ended`, {
          hint: `wait for it with \`roost wait ${shortId(id)}\`, and try again`,
        })
      unfinished.unshift(id)
    }
    for (const group of groups) for (const index of indexesOf(group)) repeated.add(index)
  }
  return unfinished
}

/** Returns the latest run of a job or array. For an element, returns it in the latest run that includes it. */
export async function latestRunWith(context: CommandContext, id: string): Promise<string> {
  const element = parseElementId(id)?.element
  if (element === undefined) return latestRunOf(context, id)
  for (const run of rerunsOf(context, submittedIdOf(id)).toReversed()) {
    const groups = (await findIfKnown(context, run))?.array?.groups
    if (groups?.some((group) => hasElement(group, element))) return elementIdOf(run, element)
  }
  // Release 0.3 noted the rerun of one element under that element's id.
  return latestRunOf(context, id)
}

export function findIfKnown(context: CommandContext, id: string): Promise<Job | undefined> {
  return findJob(context, id).catch((thrown: unknown) => {
    if (asRoostError(thrown).code === 'JOB_NOT_FOUND') return undefined
    throw thrown
  })
}

/** Returns the inputs that come from other jobs, each from that job's latest run. */
export async function linkedFilesFor(context: CommandContext, { stage }: JobDescription): Promise<JobFields> {
  const linked: [string, Plain][] = []
  for (const { name, url, sha256 } of stage.from ?? []) {
    const file = sandboxFileOf(url)
    if (file)
      linked.push([name, { url: sandboxUrl(file, await latestRunWith(context, file.job)), ...(sha256 && { sha256 }) }])
  }
  return linked.length === 0 ? {} : { stage: { from: Object.fromEntries(linked) } }
}

/** Lets a job start from the files of its dependencies' reruns, instead of those of the runs that they replace. */
export function withoutStaleResults(context: CommandContext, past: PastJob): PastJob {
  return hasRerunDependency(context, past.description) ? withoutResults(past) : past
}

export function hasRerunDependency(context: CommandContext, { after = [] }: JobDescription): boolean {
  return after.some(({ job }) => [job, submittedIdOf(job)].some((id) => latestRunOf(context, id) !== id))
}

/** Removes the earlier jobs whose files a job started with. */
export function withoutResults(past: PastJob): PastJob {
  if (!past.description.stage.results) return past
  const { results: _results, ...rest } = past.raw['stage'] as JobFields
  return { ...past, raw: { ...past.raw, stage: rest } }
}
