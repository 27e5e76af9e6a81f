import { setTimeout } from 'node:timers/promises'
import { asRoostError, RoostError, withRetries } from '../../../overlay/index.ts'
import { earlierJobFor, OVERLAY_ROOT, submittedIdOf, type JobId, type UnitOrder } from '../../protocol/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import {
  cachesIn,
  Destination,
  download,
  isUnchangedInput,
  PagedListing,
  type ListedEntry,
  type ReplacePolicy,
  type ResultEntry,
  type ResultSource,
  type ResultUnit,
} from '../../data/results/index.ts'
import { encodeStatement } from '../http/index.ts'
import { FolderEdits } from './folder-edits.ts'
import type { ResultCall } from './held-results.ts'
import { ParallelWrites, type ParallelWrite } from './parallel-writes.ts'
import { areDifferent, findOtherElementsFiles, withoutReplacedUnits } from './partial-reruns.ts'
import type { JobOutline, ResultPlans } from './result-plans.ts'
import type { ResultRouter } from './result-router.ts'

/** A second try finds the backup of a node that went down during the first. */
const TRIES_COUNT_MAX = 3
const RETRY_MS = 2_000

/** The last writer wins, as on a shared file system: a result does not undo what the user edited afterwards. */
const LAST_WRITER_WINS: ReplacePolicy = {
  decide: (local, entry) =>
    entry.type === 'link' || isUnchangedInput(local, entry) || local.stats.mtimeMs <= entry.mtimeMs
      ? 'replace'
      : 'keep',
}

interface Dependencies {
  readonly plans: Pick<ResultPlans, 'outlineOf' | 'unitsOf'>
  readonly router: Pick<ResultRouter, 'list' | 'read'>
}

/** What the jobs that were applied so far mean for the next one. */
interface Chain {
  readonly jobIds: readonly JobId[]
  readonly listings: PagedListing[]
  /** By the id of each job or whole array. Empty with an overlay. */
  readonly outlines: ReadonlyMap<JobId, JobOutline>
  readonly edits: FolderEdits
}

/**
 * Applies the changes of the jobs in `stage.results` to a new sandbox, in order. Returns warnings for the unit's stderr.
 * Throws `UNIT_FAILED` if a file cannot be fetched, or if two of the jobs changed it in parallel.
 */
export async function inheritResults(
  dependencies: Dependencies,
  order: UnitOrder,
  sandbox: string,
  signal: AbortSignal,
): Promise<string[]> {
  const submission = Buffer.from(encodeStatement(order.statement!)).toString('base64')
  const warnings: string[][] = []
  const jobIds = (order.earlierJobs ?? []).map((reference) => earlierJobFor(reference, order.array?.index))
  const outlines = new Map<JobId, JobOutline>()
  for (const id of new Set(order.overlay ? [] : jobIds.map(submittedIdOf)))
    outlines.set(id, await inherit(id, signal, () => dependencies.plans.outlineOf(id)))
  const edits = new FolderEdits(sandbox)
  if (order.folder?.here && outlines.size > 0)
    await edits.scan(Math.min(...[...outlines.values()].map(({ submittedAtMs }) => submittedAtMs)))
  const chain: Chain = { jobIds, listings: [], outlines, edits }
  for (const jobId of jobIds) {
    const call: ResultCall = { jobId, submission, signal, caller: { via: 'process' } }
    warnings.push(await inherit(jobId, signal, () => apply(dependencies, order, sandbox, call, chain)))
  }
  await edits.touch(new Destination(sandbox, { policy: LAST_WRITER_WINS }))
  return warnings.flat()
}

/** Runs a step that reads an earlier job's results, with retries. */
function inherit<Result>(jobId: JobId, signal: AbortSignal, step: () => Promise<Result>): Promise<Result> {
  const isRetryable = (thrown: unknown): boolean => !(thrown instanceof ParallelWriteError)
  const attempt = (isLast: boolean): Promise<Result> =>
    step().catch((thrown: unknown) => {
      throw isLast && isRetryable(thrown) ? cannotInherit(jobId, thrown) : thrown
    })
  const wait = (): Promise<void> => setTimeout(RETRY_MS, undefined, { signal })
  return withRetries(attempt, { attemptsCountMax: TRIES_COUNT_MAX, isRetryable, wait })
}

/** With an overlay, the jobs are steps in one file system, so everything in it carries over, whatever its age. */
async function apply(
  { plans, router }: Dependencies,
  { overlay }: UnitOrder,
  sandbox: string,
  call: ResultCall,
  { jobIds, listings, outlines, edits }: Chain,
): Promise<string[]> {
  const source: ResultSource = {
    list: (request) => router.list(request, call),
    async *read(request) {
      yield* await router.read(request, call)
    },
  }
  const unitsOf = (id: JobId): Promise<ResultUnit[]> => plans.unitsOf(id, call.signal)
  const started = await unitsOf(call.jobId)
  const units = await withoutReplacedUnits(started, jobIds.slice(listings.length + 1), outlines, unitsOf)
  const exited = units.filter(({ hasExited }) => hasExited)
  const listing = await (overlay ? listOverlay(source, exited) : PagedListing.of(source, exited, { hashes: true }))
  const lostEdits = new Set<string>()
  const record: ReplacePolicy['record'] = (name, digest, entry, previous) => {
    if (!previous || previous.digest === digest || isUnchangedInput(previous, entry)) return
    if (edits.isUnseenBy(entry, previous.stats)) lostEdits.add(name)
  }
  const destination = new Destination(sandbox, {
    policy: overlay ? { decide: () => 'replace' } : { ...LAST_WRITER_WINS, record },
    suffix: `.roost-${call.jobId.slice(0, 10)}`,
  })
  const nameOf = (id: JobId): string => outlines.get(id)!.name
  if (!overlay) await requireNoConflicts(new ParallelWrites(listings, nameOf).find(listing, destination))
  const others = await findOtherElementsFiles(started, listing, listings, outlines)
  let hasSpared = false
  const slice = new TimeSlice()
  for (const { entry } of listing) {
    if (entry.type === 'deleted' && others.has(entry.name)) hasSpared = true
    else if (entry.type === 'deleted')
      await destination.remove(entry, { isForced: Boolean(overlay) || edits.wasSentLater(entry) })
    if (slice.isOver) await slice.next()
  }
  const warnings = [exited.length < units.length ? ['the files of its unfinished units are not included'] : []]
  if (hasSpared) warnings.push(['the results of other elements that it deleted are kept'])
  for (const { entries } of listing.pages()) warnings.push(await applyPage(source, entries, destination, others))
  // The worker cannot tell an edit from a result that was fetched while the job ran.
  warnings.push(
    [...lostEdits].map(
      (name) => `wrote ${JSON.stringify(name)} later than the version in your folder, so this job gets the later one`,
    ),
  )
  if (!overlay) await edits.add(listing, outlines.get(submittedIdOf(call.jobId))!.submittedAtMs)
  listings.push(listing)
  return warnings.flat().map((text) => `job ${call.jobId}: ${text}`)
}

/** Lists an overlay, including the contents of caches. */
async function listOverlay(source: ResultSource, units: readonly ResultUnit[]): Promise<PagedListing> {
  const listing = await PagedListing.of(source, units, { paths: [OVERLAY_ROOT] })
  const { caches } = listing
  return caches.length === 0 ? listing : PagedListing.of(source, units, { paths: [OVERLAY_ROOT, ...caches] })
}

async function requireNoConflicts(conflicts: AsyncIterable<ParallelWrite>): Promise<void> {
  let first: ParallelWrite | undefined
  let count = 0
  for await (const conflict of conflicts) {
    first ??= conflict
    count++
  }
  if (first) throw new ParallelWriteError(first, count - 1)
}

/** Downloads entries, and returns warnings. They leave `others` in place. Throws `TRANSFER_FAILED` if a file does not arrive. */
async function applyPage(
  source: ResultSource,
  entries: readonly ListedEntry[],
  destination: Destination,
  others: ReadonlyMap<string, ResultEntry>,
): Promise<string[]> {
  const isVariant = (entry: ResultEntry): boolean =>
    others.has(entry.name) && areDifferent(entry, others.get(entry.name)!)
  const variants = new Set(entries.map(({ entry }) => entry).filter(isVariant))
  const { placed, skipped } = await download(source, entries, destination, { keepsAllLinks: true, variants })
  const failed = skipped.find(({ entry, error }) => error && entry.type !== 'skipped')
  if (failed) throw new RoostError('TRANSFER_FAILED', `${JSON.stringify(failed.entry.name)}: ${failed.reason}`)
  return [
    ...cachesIn(entries).map((name) => `the cache directory ${name} is not included`),
    ...skipped.map(({ entry, reason }) => `skipped ${JSON.stringify(entry.name)}: ${reason}`),
    ...placed
      .filter(({ entry, placement }) => placement.name !== entry.name)
      .map(({ entry, placement }) => `another version of ${entry.name} is in ${placement.name}`),
  ]
}

class ParallelWriteError extends RoostError {
  constructor({ name, jobs }: ParallelWrite, othersCount: number) {
    const files = JSON.stringify(name) + (othersCount > 0 ? ` and ${othersCount} more` : '')
    const advice = 'give each its own file, or merge the versions in your folder and rerun this job'
    super('UNIT_FAILED', `jobs ${jobs.join(' and ')} wrote different contents to ${files} in parallel; ${advice}`)
  }
}

function cannotInherit(jobId: JobId, cause: unknown): RoostError {
  const message = `the results of job ${jobId} could not be fetched: ${asRoostError(cause).message}`
  return new RoostError('UNIT_FAILED', message, { cause })
}
