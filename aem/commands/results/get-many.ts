import { join } from 'node:path'
import { asRoostError, RoostError, type Plain } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { inLocalTime } from '../../../lib/terminal/index.ts'
import type { Job, ResultPlan } from '../../service/index.ts'
import { findJob, jobEnd, requireCoverage, shortId } from '../../client/index.ts'
import { sourcesOf } from '../job-sources.ts'
import { currentProject, isOfProject, listUnfetched, projectOf } from '../own-runs.ts'
import { get, type GetOptions } from './get.ts'
import { logs } from './logs.ts'
import { findPlan } from './plan.ts'
import { filesText, someOf } from './report.ts'
import { localFolderOf } from './submit-directory.ts'

/** Works out which jobs `roost get` is about, and waits for them. get.ts fetches each. */

export interface GetCommandOptions extends GetOptions {
  readonly follow?: true
  readonly wait?: true
  readonly unfetched?: true
}

/** A further argument is a job if it looks like this and names one. Otherwise it is a path. */
const LISTED_ID = /^(@last|[0-9a-z]{6,26})(_\d+)?$/

/** `roost get [JOB...] [PATH...]`. With `--follow` or `--wait`, it exits with the status of the first unsuccessful job. */
export async function getCommand(
  context: CommandContext,
  words: readonly string[],
  options: GetCommandOptions,
): Promise<void> {
  if (Number.isNaN(options.unit)) throw new RoostError('USAGE', '--unit must be a whole number')
  if (Number.isNaN(options.attempt)) throw new RoostError('USAGE', '--attempt must be a whole number')
  if (options.unfetched ? words.length > 0 : words.length === 0)
    throw new RoostError('USAGE', 'give either jobs or --unfetched', { hint: 'for example, `roost get @last`' })
  const { jobs, paths } = options.unfetched
    ? { jobs: await unfetchedHere(context), paths: [] }
    : await split(context, words)
  const isSeveral = options.unfetched === true || jobs.length > 1
  if (isSeveral && (options.follow || options.list))
    throw new RoostError('USAGE', `--${options.follow ? 'follow' : 'list'} takes one job`, {
      hint: 'name one; to wait for several and fetch them, use --wait',
    })
  const outcomes: Record<string, Plain>[] = []
  const errors: RoostError[] = []
  let status = 0
  for (const name of jobs) {
    let outcome: Record<string, Plain> = {}
    const document = (report: unknown): void => void (outcome = { ...outcome, ...(report as object) })
    // A followed job's own output has stdout.
    const line = options.follow ? (): void => {} : context.output.line.bind(context.output)
    const one = { ...context, output: { ...context.output, document, line } }
    try {
      if (options.to === undefined && !options.list && !options.unfetched)
        await requireSameProject(context, name, paths, options)
      if (options.follow || options.wait) {
        const ended = await awaitEnd(context, name, options)
        document(ended)
        status ||= ended.exitCode
      }
      const to = isSeveral ? await directoryAmongSeveral(context, name, options.to ?? (paths[0] && '.')) : options.to
      // A job without a folder counts as unfetched until the files that `stage.out` leaves out are here too.
      const needsAll = options.unfetched && !(await findPlan(context, name)).folder
      await get(one, name, paths, { ...options, to, ...(needsAll && { all: true }) })
    } catch (thrown) {
      if (!isSeveral && status === 0) throw thrown
      if (context.signal.aborted) throw thrown
      const error = asRoostError(thrown)
      errors.push(error)
      document({ ...error.data, error: { code: error.code, message: error.message } })
      context.output.progress(`job ${shortId(name)}: ${[error.message, error.hint ?? []].flat().join('; ')}`, 'warning')
    }
    const fetchedCount = (outcome['files'] as readonly unknown[] | undefined)?.length ?? 0
    if (options.follow && fetchedCount > 0)
      context.output.progress(`fetched ${filesText(fetchedCount, pathsIn(outcome))}`)
    outcomes.push(isSeveral ? { id: name, ...outcome } : outcome)
  }
  if (errors[0] && status === 0)
    throw new RoostError(errors[0].code, `${errors.length} of ${jobs.length} jobs were not fetched completely`, {
      hint: 'deal with each as shown above',
      data: { jobs: outcomes },
    })
  context.output[options.follow ? 'record' : 'document'](isSeveral ? { jobs: outcomes } : outcomes[0])
  if (status !== 0) context.exit(status)
}

function pathsIn({ files }: Record<string, Plain>): string[] {
  return (files as readonly { readonly path: string }[]).map(({ path }) => path)
}

async function split(context: CommandContext, words: readonly string[]): Promise<{ jobs: string[]; paths: string[] }> {
  const [jobs, paths] = [words.slice(0, 1), words.slice(1)]
  while (LISTED_ID.test(paths[0] ?? '') && (await isJob(context, paths[0]!))) jobs.push(paths.shift()!)
  return { jobs, paths }
}

function isJob(context: CommandContext, word: string): Promise<boolean> {
  // If the grid cannot tell, the word counts as a path, and the command fails unless the job wrote it.
  return findJob(context, word).then(
    () => true,
    () => word.startsWith('@'),
  )
}

/** Lists the user's ended jobs whose files have not been fetched, oldest first. In a project, it leaves out those of others. */
async function unfetchedHere(context: CommandContext): Promise<string[]> {
  const list = await listUnfetched(context)
  requireCoverage(context, list, 'the list of unfetched jobs')
  const project = currentProject(context)
  const ids: string[] = []
  const elsewhere = new Set<string>()
  for (const { id } of list.jobs.toReversed()) {
    const plan = project === undefined ? undefined : await findPlan(context, id)
    const folder = plan && (originOf(context, plan) ?? plan.folder?.directory)
    if (folder === undefined || isOfProject(folder, project!)) ids.push(id)
    else elsewhere.add(folder)
  }
  if (elsewhere.size > 0)
    context.output.progress(`other projects have unfetched results too: ${someOf([...elsewhere])}`, 'warning')
  if (ids.length === 0) context.output.progress('there are no unfetched results')
  return ids
}

/**
 * Throws `CONFLICT` if a fetch without `--to` would mix up two projects: if it would bring another project's files into the
 * current one, or if the user has not named the job whose results would return to that other project.
 */
async function requireSameProject(
  context: CommandContext,
  name: string,
  paths: readonly string[],
  { all, unit, attempt }: GetOptions,
): Promise<void> {
  const project = currentProject(context)
  const plan = project === undefined ? undefined : await findPlan(context, name)
  const origin = plan && originOf(context, plan)
  if (!plan || origin === undefined || isOfProject(origin, project!)) return
  if (!plan.folder && projectOf(context, origin) === undefined) return
  const returns = plan.folder !== undefined && paths.length === 0 && unit === undefined && attempt === undefined
  if (returns && (plan.folder?.isShared ? !all : !name.startsWith('@last'))) return
  const id = shortId(plan.id)
  const subject = name.startsWith('@last') ? `${name} is job ${id}, which` : `job ${id}`
  throw new RoostError('CONFLICT', `${subject} belongs to another project: ${origin}`, {
    hint:
      returns && !plan.folder?.isShared
        ? `fetch it there with \`roost get ${id}\`, or this project's results with \`roost get --unfetched\``
        : 'repeat the command there, or name a directory with --to',
  })
}

/** Returns the directory on this machine from which a job was sent, with or without its files. */
function originOf(context: CommandContext, plan: ResultPlan): string | undefined {
  return plan.folder ? localFolderOf(context, plan) : sourcesOf(context, plan.id)?.directory
}

/** Gives a job a directory of its own, unless its results return to its folder. */
async function directoryAmongSeveral(
  context: CommandContext,
  name: string,
  to: string | undefined,
): Promise<string | undefined> {
  const plan = await findPlan(context, name)
  const returns = to === undefined && (plan.folder?.isShared || localFolderOf(context, plan) !== undefined)
  return returns ? undefined : join(to ?? '.', shortId(plan.id))
}

async function awaitEnd(
  context: CommandContext,
  name: string,
  { follow }: GetCommandOptions,
): Promise<Pick<Job, 'state' | 'reason'> & { readonly exitCode: number }> {
  const job = await findJob(context, name)
  // Another member's job is refused before the wait.
  await findPlan(context, job.id)
  if (follow) await logs(context, job.id, { follow })
  const warn = (text: string): void => context.output.progress(`${shortId(job.id)}: ${inLocalTime(text)}`, 'warning')
  const { state, exitCode, reason } = await jobEnd(context, job, follow ? undefined : warn)
  if (state !== 'done') warn(`${state}: ${reason}`)
  return { state, exitCode, reason }
}
