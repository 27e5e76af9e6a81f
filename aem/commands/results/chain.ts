import { existsSync } from 'node:fs'
import { realpath } from 'node:fs/promises'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import {
  EARLIER_JOBS_MAX,
  earlierJobFor,
  mergeFields,
  readDescription,
  SAME_ELEMENT,
  submittedIdOf,
  type Dependency,
  type JobFields,
} from '../../protocol/index.ts'
import { Journal } from '../../data/results/index.ts'
import type { JobList, ResultPlan } from '../../service/index.ts'
import { earlyItemsOf, findJob, itemFileOf, requestJson, shortId, type Submittable } from '../../client/index.ts'
import { learnRerunsOf } from '../grid-runs.ts'
import { partialRerunsOf, rerunsOf, runsCompletedBy } from '../runs.ts'
import { ownPlan } from './plan.ts'
import { isSubmitDirectory, requireSameBranch, uploadFor } from './submit-directory.ts'

/** How many jobs with a singleton's name are checked for its folder. */
const NAMESAKES_COUNT_MAX = 10

/**
 * Lets a job see what its dependencies wrote, as it would on a shared file system. Lists those that ran in a copy of
 * the same folder in `stage.results`, after the jobs that they built on, and warns about the others. A partial
 * rerun of an array comes after the runs that have its other elements. `pipeline` has the jobs that are being
 * submitted with this one.
 */
export async function withEarlierResults(
  context: CommandContext,
  job: Submittable,
  pipeline?: readonly string[],
): Promise<Submittable> {
  const { stage, after = [], singleton, name, array, each } = readDescription(job.raw)
  if (!stage.here || stage.results) return job
  const directory = await realPathOf(stage.directory ?? job.directory ?? '.')
  const results = new Set<string>()
  const dependencies = [...(singleton ? await lastNamesake(context, name, directory) : []), ...after]
  const submittedBefore = dependencies.map(({ job: id }) => id).filter((id) => !pipeline?.includes(id))
  for (const id of submittedBefore) if ((await findJob(context, id)).array) await learnRerunsOf(context, [id])
  const runs = dependencies.flatMap(({ job: id, on }) =>
    [...runsCompletedBy(context, id), id].map((run) => ({ id: run, on })),
  )
  const running: ResultPlan[] = []
  for (const { id, on } of runs) {
    const plan = await ownPlan(context, id)
    const isAwaited = on !== 'started' && on !== 'corresponding' && earlyItemsOf(job) !== undefined
    if (plan?.folder && !plan.hasEnded && !isAwaited) running.push(plan)
    if (plan?.folder?.isShared && stage.here !== 'copy') continue
    if (!plan || on === 'started' || !ranInCopyOf(context, plan, directory)) {
      const why = on === 'started' ? 'may still be running' : 'does not run in a copy of this folder'
      context.output.progress(`${name} will not see the files of job ${shortId(id)}, which ${why}`, 'warning')
      continue
    }
    const advice = `return there, or first take its results here with \`roost get ${shortId(id)} --force\``
    const upload = pipeline?.includes(id) ? undefined : uploadFor(context.stateDir, plan)
    if (upload && existsSync(directory)) {
      const journal = new Journal(context.stateDir, directory)
      if (!journal.hasFetched(id)) requireSameBranch(context, plan, directory, advice)
      journal.recordReadTime(submittedIdOf(plan.id), upload)
    }
    const isPaired = on === 'corresponding' && array !== undefined && plan.isArray
    for (const earlier of plan.after ?? []) results.add(isPaired ? earlier : earlierJobFor(earlier))
    results.add(isPaired ? plan.id + SAME_ELEMENT : plan.id)
  }
  if (each && running.length > 0) warnOfEarlyItems(context, job, directory, running)
  for (const reference of results) if (await isReplaced(context, reference, results)) results.delete(reference)
  if (results.size === 0) return job
  for (const id of submittedBefore) {
    const latest = partialRerunsOf(context, id).at(-1)
    if (latest !== undefined && !results.has(latest) && !results.has(latest + SAME_ELEMENT))
      context.output.progress(
        `${name} depends on job ${shortId(id)}, but not on its rerun; for the newest results, depend on ${shortId(latest)}`,
        'warning',
      )
  }
  const listed = [...results]
  if (listed.length > EARLIER_JOBS_MAX)
    context.output.progress(`${name} sees only the files of the last ${EARLIER_JOBS_MAX} jobs in its chain`, 'warning')
  const raw = mergeFields(job.raw as JobFields, { stage: { results: listed.slice(-EARLIER_JOBS_MAX) } })
  return { ...job, raw }
}

/** Warns if unfinished dependencies are likely to change the items, or if stale-items.ts could not notice that. */
function warnOfEarlyItems(
  { output, stateDir }: CommandContext,
  { raw, inputs }: Submittable,
  directory: string,
  running: readonly ResultPlan[],
): void {
  const { name, each } = readDescription(raw)
  const file = itemFileOf(each)
  const sources = file === undefined ? inputs.filter(({ isItem }) => isItem).map((input) => input.name) : [file]
  const journal = new Journal(stateDir, directory)
  const areResults = sources.some((source) => journal.recordOf(source) ?? journal.recordOf(`${source}/`))
  const isUnchecked = each?.files?.length === 0 || running.some(({ folder }) => folder?.isShared)
  if (file === '-' || !(areResults || isUnchecked)) return
  const ids = running.map(({ id }) => shortId(id)).join(', ')
  output.progress(
    `the items of ${name} are listed now${areResults ? ', from the results of an earlier job' : ''}; if job ${ids} changes them, submit ${name} after it has ended`,
    'warning',
  )
}

/** Returns whether a job's files give way to those of a listed rerun, which neither completes nor continues it. */
async function isReplaced(context: CommandContext, reference: string, results: ReadonlySet<string>): Promise<boolean> {
  const id = submittedIdOf(reference)
  const partial = partialRerunsOf(context, id)
  for (const rerun of rerunsOf(context, id)) {
    if (partial.includes(rerun) || !(results.has(rerun) || results.has(rerun + reference.slice(id.length)))) continue
    const { after = [] } = (await ownPlan(context, rerun)) ?? {}
    if (!after.some((earlier) => submittedIdOf(earlier) === id)) return true
  }
  return false
}

/** Finds the job that a singleton continues, unless its results are already in the folder. */
async function lastNamesake(context: CommandContext, name: string, directory: string): Promise<Dependency[]> {
  const { jobs } = await requestJson<JobList>(context, '/jobs?all=true')
  for (const { id } of jobs.filter((job) => job.name === name).slice(0, NAMESAKES_COUNT_MAX)) {
    const plan = await ownPlan(context, id)
    if (plan && ranInCopyOf(context, plan, directory))
      return new Journal(context.stateDir, directory).hasFetched(id) ? [] : [{ job: id, on: 'any' }]
  }
  return []
}

/** The directory need not exist here: the web console's never does, and a rerun may use a stored folder. */
function ranInCopyOf(context: CommandContext, plan: ResultPlan, directory: string): boolean {
  const { folder } = plan
  return !folder?.isShared && (folder?.directory === directory || isSubmitDirectory(context, plan, directory))
}

function realPathOf(path: string): Promise<string> {
  return realpath(path).catch(() => path)
}
