import type { CommandContext } from '../../../overlay/contract/index.ts'
import { asRoostError, resolveMemberId, RoostError } from '../../../overlay/index.ts'
import { elementIdOf, expandHostList, indexesOf, isJobId, isJobNumber, splitElement } from '../../protocol/index.ts'
import type { Job, JobList, JobSummary } from '../../service/index.ts'
import { usageError, CLUSTER_NAME, type Arguments } from '../../slurm/index.ts'
import {
  findJob,
  loadNames,
  JOBS_COUNT_MAX,
  requestJson,
  requireCoverage,
  shortId,
  fetchQueues,
} from '../../client/index.ts'
import { userName } from '../invocation.ts'
import { JobRow, type Listing } from './job-row.ts'
import { slurmStateOf, type SlurmState } from './states.ts'
import { listOf } from './tool.ts'

/** How long squeue and scontrol still list a job after its end, which is Slurm's default `MinJobAge`. */
export const MIN_JOB_AGE_MS = 300_000
const REQUESTS_AT_ONCE = 8
/** If more of an array's elements are in one state, they share a row, because each row may cost a request. */
const GROUP_ROWS_MAX = 10_000

/** The conditions on jobs, all of which must hold. */
export interface Selection {
  readonly ids?: readonly string[] | undefined
  readonly users?: readonly string[] | undefined
  readonly names?: readonly string[] | undefined
  readonly nodes?: readonly string[] | undefined
  readonly partitions?: readonly string[] | undefined
  readonly states?: readonly SlurmState[] | undefined
  /** Without `ids`: adds the jobs that have ended since then. */
  readonly endedSinceMs?: number | undefined
  /** Whether an array is one row, or each element is. Default: pending elements and very large groups share a row. */
  readonly arrays?: 'whole' | 'expanded' | undefined
  /** Refuses an undefined partition or a number that several jobs have, instead of guessing. */
  readonly isStrict?: boolean
}

/** Reads the filters that squeue, sacct and scancel have in common. */
export function filtersOf(args: Arguments): Selection {
  const nodes = args.options.get('nodelist')
  return {
    users: args.options.has('me') ? [userName()] : listOf(args, 'users', 'uid'),
    partitions: listOf(args, 'partition'),
    names: listOf(args, 'name', 'jobname'),
    nodes: nodes === undefined ? undefined : expandHostList(nodes),
  }
}

/**
 * Returns the selected jobs, oldest first, and the ids that name no job. Throws if part of the answer is unavailable,
 * because engines take a job that is not listed for one that has ended.
 */
export async function selectJobs(
  context: CommandContext,
  selection: Selection,
): Promise<{ rows: JobRow[]; unknown: string[] }> {
  const { ids, users, names, nodes, states } = selection
  const listing = await openListing(context)
  // A job may run under another account than the one that submitted it.
  const ownNames = [userName(), process.env['USER'], process.env['SLURM_JOB_USER'], String(process.getuid?.())]
  const isMe = (user: string): boolean => ownNames.includes(user)
  const owners =
    users && (await mapBatches(users, async (user) => (isMe(user) ? listing.me : resolveMemberId(context, user))))
  const { jobs, unknown } = ids
    ? await findJobs(listing, ids, selection)
    : { jobs: await listJobs(context, selection, owners), unknown: [] }
  const partitions = selection.partitions && (await resolvePartitions(context, selection.partitions, jobs, selection))
  const matching = jobs
    .filter(({ queue = CLUSTER_NAME }) => partitions?.includes(queue) ?? true)
    .filter(({ owner, name }) => (owners?.includes(owner) ?? true) && (names?.includes(name) ?? true))
    .toSorted((one, other) => one.submittedAtMs - other.submittedAtMs)
  const rows = (await mapBatches(matching, (job) => rowsOf(listing, job, selection))).flat()
  const areSelected = await mapBatches(
    rows,
    async (row) =>
      (!states || states.includes(await row.state())) &&
      (!nodes || (await row.nodes()).some((node) => nodes.includes(node))),
  )
  return { rows: rows.filter((_, index) => areSelected[index]), unknown }
}

/** Maps each name that is not a queue to the default partition, in which sbatch has put the jobs that asked for it. */
async function resolvePartitions(
  context: CommandContext,
  names: readonly string[],
  jobs: readonly Pick<Job, 'queue'>[],
  { isStrict }: Selection,
): Promise<string[]> {
  // Jobs outlast a queue that is removed.
  const known = new Set([
    CLUSTER_NAME,
    ...(await fetchQueues(context)).map(({ name }) => name),
    ...jobs.map(({ queue }) => queue),
  ])
  const unknown = names.find((name) => !known.has(name))
  if (isStrict && unknown !== undefined)
    throw usageError(`there is no partition ${unknown}; select jobs by number, --name or --state`)
  return names.map((name) => (known.has(name) ? name : CLUSTER_NAME))
}

/** Applies an action to every job, even if it fails for some, and then throws one error for all failures. */
export async function actOnJobs(
  context: CommandContext,
  selection: Selection,
  act: (row: JobRow) => Promise<unknown>,
): Promise<void> {
  if (selection.ids?.some((id) => id.trim() === '')) throw usageError('Invalid job id specified: it is empty')
  const { rows, unknown } = await selectJobs(context, { ...selection, isStrict: true })
  const errors = unknown.map(invalidJob)
  // Ending a job may start a pending one that is also selected, so those go first.
  const { pending = [], others = [] } = Object.groupBy(rows, (row) => (row.isPending ? 'pending' : 'others'))
  for (const some of [pending.toReversed(), others])
    await mapBatches(some, (row) => act(row).catch((thrown: unknown) => errors.push(asRoostError(thrown))))
  const [first] = errors
  if (first)
    throw new RoostError(first.code, errors.map(({ message }) => message).join('; '), {
      hint: first.hint,
      certain: first.certain,
    })
  context.output.document({ jobs: rows.map(({ id, number }) => ({ id, number })) })
}

/** Returns the error for an unknown job, in the words that scripts look for. */
export function invalidJob(id: string): RoostError {
  return new RoostError('JOB_NOT_FOUND', `Invalid job id specified: ${id}`, { hint: 'list your jobs with `sacct`' })
}

/** Maps items in order, a few at a time. */
export async function mapBatches<Item, Result>(
  items: readonly Item[],
  map: (item: Item) => Promise<Result>,
): Promise<Result[]> {
  const results: Result[] = []
  for (let start = 0; start < items.length; start += REQUESTS_AT_ONCE)
    results.push(...(await Promise.all(items.slice(start, start + REQUESTS_AT_ONCE).map(map))))
  return results
}

async function openListing(context: CommandContext): Promise<Listing> {
  // Names are looked up only for text output, but here they are also values to filter by.
  const named = { ...context, output: { ...context.output, json: false } }
  const [{ signer: me }, { node, members }] = await Promise.all([context.sign('job.list', {}), loadNames(named)])
  const own = userName()
  let estimates: ReturnType<Listing['estimates']> | undefined
  return {
    context,
    me,
    nodeName: node,
    userName(id) {
      const name = members.short(id)
      return id === me ? own : name === own || name.includes(' ') ? shortId(id) : name
    },
    descriptions: new Map(),
    estimates: () => (estimates ??= fetchEstimates(context)),
  }
}

async function fetchEstimates(context: CommandContext): ReturnType<Listing['estimates']> {
  const { jobs } = await requestJson<JobList>(context, `/jobs?reserved=false&estimates=true&limit=${JOBS_COUNT_MAX}`)
  return new Map(jobs.map(({ id, estimate }) => [id, estimate]))
}

async function findJobs(
  listing: Listing,
  lists: readonly string[],
  { isStrict }: Selection,
): Promise<{ jobs: Job[]; unknown: string[] }> {
  const text = lists.join(',').replaceAll(/%\d+(?=\])|_\*/g, '')
  if (!/^[\w\s,[\]-]*$/.test(text))
    throw usageError(`Invalid job id specified: ${text}; expected NUMBER, NUMBER_INDEX or NUMBER_[1-5]`)
  const ids = [...new Set(expandHostList(text))]
  const found = await mapBatches(ids, async (id) => {
    const { submitted } = splitElement(id)
    // A short number, such as one from a real cluster, must not select a job whose id starts with those digits.
    if (!isJobNumber(submitted) && !isJobId(submitted)) return undefined
    return findJob(listing.context, id).catch((thrown: unknown) => {
      const { code, data } = asRoostError(thrown)
      if (code === 'JOB_NOT_FOUND') return undefined
      const candidates: unknown = data?.['ids']
      if (code !== 'ID_AMBIGUOUS' || isStrict || id !== submitted || !Array.isArray(candidates)) throw thrown
      return likeliestOf(listing, id, candidates.map(String))
    })
  })
  return { jobs: found.filter((job) => job !== undefined), unknown: ids.filter((_, index) => !found[index]) }
}

/**
 * Returns the job that sbatch last gave this user, if several share a number. An engine asks for all of its jobs in
 * one call, so an error would stop its whole workflow.
 */
async function likeliestOf({ context, me }: Listing, number: string, ids: readonly string[]): Promise<Job | undefined> {
  const rankOf = ({ id, owner }: Job): number => (owner === me ? 0 : 2) + (splitElement(id).element ? 1 : 0)
  const jobs = await mapBatches(ids, (id) => findJob(context, id))
  const [job] = jobs.toSorted((one, other) => rankOf(one) - rankOf(other) || other.submittedAtMs - one.submittedAtMs)
  if (job) context.output.progress(`several jobs have the number ${number}; showing ${job.id}`, 'warning')
  return job
}

async function listJobs(
  context: CommandContext,
  { endedSinceMs }: Selection,
  owners: readonly string[] = [],
): Promise<(Job | JobSummary)[]> {
  const user = owners.length === 1 ? `&user=${owners[0]}` : ''
  const list = await requestJson<JobList>(
    context,
    `/jobs?reserved=false&details=true&limit=${JOBS_COUNT_MAX}&all=${endedSinceMs !== undefined}${user}`,
  )
  requireCoverage(context, list, 'the job list')
  const jobs = list.jobs.filter(({ endedAtMs = Infinity }) => endedAtMs >= (endedSinceMs ?? 0))
  if (!list.isWhole && jobs.length === list.jobs.length)
    context.output.progress('older jobs may be missing from this list; select them with --jobs', 'warning')
  return jobs
}

async function rowsOf(
  listing: Listing,
  listed: Job | JobSummary,
  { arrays, states, nodes }: Selection,
): Promise<JobRow[]> {
  const job = arrays !== 'whole' && 'elements' in listed ? await findJob(listing.context, listed.id) : listed
  if (arrays === 'whole' || !('array' in job) || !job.array) return [new JobRow(listing, job)]
  const { id } = job
  const neverStarted = job.state === 'cancelled' && job.startedAtMs === undefined
  // These filters can tell the elements of one group apart.
  const needsEach = nodes !== undefined || states?.includes('OUT_OF_MEMORY') !== states?.includes('FAILED')
  const parts = job.array.groups
    .filter(
      ({ state }) =>
        !states ||
        states.includes(slurmStateOf(state, job)) ||
        (state === 'failed' && states.includes('OUT_OF_MEMORY')),
    )
    .flatMap(({ state, count, indexes }) =>
      !arrays &&
      (state === 'queued' || (state === 'cancelled' && neverStarted) || (count > GROUP_ROWS_MAX && !needsEach))
        ? [{ id, state, indexes, index: Infinity }]
        : Array.from(indexesOf({ indexes }), (index) => ({ id: elementIdOf(id, index), state, index })),
    )
  return parts.toSorted((one, other) => one.index - other.index).map((part) => new JobRow(listing, job, part))
}
