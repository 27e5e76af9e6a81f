import { existsSync, realpathSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { asRoostError, shellWord } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { isWithin } from '../data/disk/index.ts'
import { wasSentFrom } from '../data/results/index.ts'
import { commandText, hasUnfetchedResults, isLauncher } from '../protocol/index.ts'
import type { Job, JobList, JobSummary } from '../service/index.ts'
import {
  forEachUntilFailure,
  itemFileOf,
  JOBS_COUNT_MAX,
  requestJson,
  REQUESTS_AT_ONCE,
  signedJob,
} from '../client/index.ts'
import { readHistory, writeHistory } from './history.ts'
import { userIdOf } from './job-filters.ts'
import type { JobOptions } from './job-options.ts'

/** Tells the user's runs apart: by what each ran, and by the project that it came from. */

/** How many of the newest jobs are described. Each costs a signed request, until the history has it. */
export const DESCRIBED_COUNT_MAX = 200
/** How long a list waits for descriptions. Without one, it still shows the job. */
const WAIT_MS = 5_000

/** How many descriptions the history keeps, so that lists with different filters do not displace each other's. */
const REMEMBERED_COUNT_MAX = 1_000

/** A description does not change, except that a script's command has the job's name. */
type Remembered = Pick<JobSummary, 'id' | 'name' | 'run'>

export type Runs = Map<string, JobSummary['run']>

/** Adds `run` to the user's own jobs. `known` has the descriptions from earlier calls, and gets the new ones. */
export async function withRuns(context: CommandContext, list: JobList, known: Runs = new Map()): Promise<JobList> {
  const user = list.jobs.length > 0 ? await ownIdOf(context) : undefined
  const own = list.jobs.filter(({ owner, reserved }) => owner === user && !reserved).slice(0, DESCRIBED_COUNT_MAX)
  const missing = own.filter(({ id }) => !known.has(id))
  if (missing.length > 0) await describeOnce(context, `${user}.runs`, missing, known)
  return { ...list, jobs: list.jobs.map((job) => (known.has(job.id) ? { ...job, run: known.get(job.id) } : job)) }
}

/** Like `describeRuns`, but asks only for the jobs that the history lacks under `key`, and adds those to it. */
async function describeOnce(
  context: CommandContext,
  key: string,
  jobs: readonly JobSummary[],
  known: Runs,
): Promise<void> {
  const stored = readHistory(context, key)
  const remembered = new Map((Array.isArray(stored) ? (stored as Remembered[]) : []).map((one) => [one.id, one]))
  for (const { id, name } of jobs) if (remembered.get(id)?.name === name) known.set(id, remembered.get(id)!.run)
  const asked = jobs.filter(({ id, isStale }) => !known.has(id) && !isStale)
  await describeRuns(context, asked, known)
  const added = asked.filter(({ id }) => known.has(id)).map(({ id, name }) => ({ id, name, run: known.get(id) }))
  if (added.length > 0) writeHistory(context, key, [...remembered.values(), ...added].slice(-REMEMBERED_COUNT_MAX))
}

/** Lists the user's ended jobs whose files have not been fetched, newest first. A job's children are its own to fetch. */
export async function listUnfetched(context: CommandContext, filters = new URLSearchParams()): Promise<JobList> {
  const user = await userIdOf(context, 'me')
  const query = new URLSearchParams({
    ...Object.fromEntries(filters),
    all: 'true',
    user,
    limit: String(JOBS_COUNT_MAX),
  })
  const list = await requestJson<JobList>(context, `/jobs?${query}`)
  const isOwn = (filters.get('user') ?? user) === user
  const jobs = list.jobs.filter((job) => isOwn && !job.parent && hasUnfetchedResults(job))
  const limit = Number(filters.get('limit') ?? Infinity)
  return { ...list, jobs: jobs.slice(0, limit), isWhole: list.isWhole && jobs.length <= limit }
}

/** Adds the descriptions of some of the user's jobs to `known`, apart from those that cannot be read in time. */
export async function describeRuns(
  context: CommandContext,
  jobs: readonly Pick<JobSummary, 'id' | 'name'>[],
  known: Runs,
): Promise<void> {
  const signal = AbortSignal.any([context.signal, AbortSignal.timeout(WAIT_MS)])
  const hurried = {
    ...context,
    fetch: ((url, init) => context.fetch(url, { ...init, signal })) as typeof context.fetch,
  }
  await forEachUntilFailure(jobs, REQUESTS_AT_ONCE, async ({ id, name }) => {
    const { description, sealed, branch } = (await signedJob(hurried, id).catch(() => undefined)) ?? {}
    if (!description || sealed !== undefined) return
    const { run, each, stage } = description
    const variables = variablesOf(context, id, description)
    known.set(id, {
      command: isLauncher(run) ? commandText(run).replace('(script)', () => name) : commandText(run),
      ...(variables.length > 0 && { variables }),
      each: itemFileOf(each) ?? each?.files?.join(' '),
      directory: stage.directory,
      branch,
    })
  })
}

/** Lists the variables that the user has set for a job, as a shell would take them. */
function variablesOf(
  context: CommandContext,
  id: string,
  { run, env, interactive }: NonNullable<Job['description']>,
): string[] {
  // A script's variables include those of the shell that submitted it.
  const flags = isLauncher(run)
    ? ((readHistory(context, id) as { options: JobOptions } | undefined)?.options.env ?? [])
    : undefined
  const isChosen = (name: string): boolean =>
    flags?.some((flag) => flag.split('=')[0] === name) ?? !(interactive && name === 'TERM')
  return Object.entries(env).flatMap(([name, value]) => (isChosen(name) ? `${name}=${shellWord(value)}` : []))
}

/** Describes a run in one line: `SEED=2 ./fit '{}' (each data/*.csv)`. */
export function runText({ command, variables = [], each }: NonNullable<JobSummary['run']>): string {
  return [...variables, command, ...(each ? [`(each ${each})`] : [])].join(' ')
}

/** Returns the user's member id, or undefined if nobody is logged in. */
export function ownIdOf(context: CommandContext): Promise<string | undefined> {
  return userIdOf(context, 'me').catch((thrown: unknown) => {
    if (asRoostError(thrown).code !== 'NOT_MEMBER') throw thrown
    return undefined
  })
}

export function currentProject(context: Pick<CommandContext, 'stateDir'>): string | undefined {
  return projectOf(context, '.')
}

/** Returns the project that a directory is in: the nearest Git work tree, or else the nearest folder that was sent with a job. */
export function projectOf({ stateDir }: Pick<CommandContext, 'stateDir'>, directory: string): string | undefined {
  const above: string[] = []
  for (let path = realOrSame(directory); path !== dirname(path); path = dirname(path)) above.push(path)
  return above.find((path) => existsSync(join(path, '.git'))) ?? above.find((path) => wasSentFrom(stateDir, path))
}

/** Returns whether a job's folder is in a project, or contains it. */
export function isOfProject(directory: string | undefined, project: string): boolean {
  const real = directory && realOrSame(directory)
  return real !== undefined && (isWithin(real, project) || isWithin(project, real))
}

function realOrSame(path: string): string {
  try {
    return realpathSync.native(path)
  } catch {
    return path
  }
}
