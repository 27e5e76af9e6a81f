import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { asRoostError, RoostError, withRetries } from '../../../overlay/index.ts'
import { earlierJobFor, OVERLAY_ROOT, submittedIdOf, type JobId, type UnitOrder } from '../../protocol/index.ts'
import { PROVENANCE_NAME } from '../../data/folders/index.ts'
import { ItemLayout, Merge } from '../../data/merge/index.ts'
import {
  cachesIn,
  Destination,
  elementOf,
  PagedListing,
  type ListedEntry,
  FileDecoder,
  type FileRequest,
  type ResultSource,
  type ResultUnit,
} from '../../data/results/index.ts'
import { recordInherited, type Sandbox } from '../../execution/index.ts'
import { encodeStatement } from '../http/index.ts'
import { FolderEdits, moveFutureTimes } from './folder-edits.ts'
import type { ResultCall } from './held-results.ts'
import { InheritedTree, jobOf } from './inherited-tree.ts'
import { areRunsOfOneArray, withoutReplacedUnits } from './partial-reruns.ts'
import type { JobOutline, ResultPlans } from './result-plans.ts'
import type { ResultRouter } from './result-router.ts'

/** A second try finds the backup of a node that went down during the first. */
const TRIES_COUNT_MAX = 3
const RETRY_MS = 2_000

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
  readonly tree: InheritedTree
}

/** The results of one job. */
interface Listed {
  readonly jobId: JobId
  readonly source: ResultSource
  readonly started: readonly ResultUnit[]
  readonly exited: readonly ResultUnit[]
  readonly listing: PagedListing
  readonly hasUnfinished: boolean
}

/**
 * Merges the results of the jobs in `stage.results` into a new sandbox, in order. Where one conflicts with the user's edit, the
 * edit stays. Returns warnings for the unit's stderr.
 * Throws `UNIT_FAILED` if a file cannot be fetched, or if two of the jobs changed it in parallel.
 */
export async function inheritResults(
  dependencies: Dependencies,
  order: UnitOrder,
  sandbox: Sandbox,
  signal: AbortSignal,
): Promise<string[]> {
  const submission = Buffer.from(encodeStatement(order.statement!)).toString('base64')
  const jobIds = (order.earlierJobs ?? []).map((reference) => earlierJobFor(reference, order.array?.index))
  const outlines = new Map<JobId, JobOutline>()
  const tree = new InheritedTree(sandbox.work, jobIds, outlines, order)
  const pending = tree.isComplete ? [] : jobIds
  const warnings: string[][] = []
  const read = <Result>(jobId: JobId, step: () => Promise<Result>): Promise<Result | undefined> =>
    inherit(jobId, signal, step).catch((thrown: unknown) => {
      // The folder stands in for a job whose results it has had, if the grid has lost them since.
      if (!tree.hasMerged(jobId) || signal.aborted) throw thrown
      warnings.push([`${asRoostError(thrown).message}; they are used as they are in the folder`])
      return undefined
    })
  for (const id of new Set(order.overlay ? [] : pending.map(submittedIdOf))) {
    const outline = await read(id, () => dependencies.plans.outlineOf(id))
    if (outline) outlines.set(id, outline)
  }
  const edits = new FolderEdits(sandbox.work)
  if (order.folder?.here && outlines.size > 0)
    await edits.scan(
      Math.min(...[...outlines].map(([id, { submittedAtMs }]) => tree.readTimes.get(id) ?? submittedAtMs)),
    )
  const listings: PagedListing[] = []
  const chain: Chain = { jobIds, listings, outlines, edits, tree }
  for (const jobId of pending) {
    if (!order.overlay && !outlines.has(submittedIdOf(jobId))) continue
    const call: ResultCall = { jobId, submission, signal, caller: { via: 'process' } }
    const list = (): Promise<Listed> => listJob(dependencies, order, call, chain)
    let listed = await read(jobId, list)
    if (!listed) continue
    const step = async (): Promise<string[]> => {
      const current = listed ?? (await list())
      // If a holder fails during the transfer, the next list names another.
      listed = undefined
      return apply(current, order, sandbox, chain)
    }
    warnings.push((await inherit(jobId, signal, step)).map((text) => `job ${jobId}: ${text}`))
  }
  await edits.touch(Destination.forReading(sandbox.work))
  if (order.folder?.here) await moveFutureTimes(sandbox.work)
  await rm(join(sandbox.work, PROVENANCE_NAME), { force: true })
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

async function listJob(dependencies: Dependencies, order: UnitOrder, call: ResultCall, chain: Chain): Promise<Listed> {
  const { jobIds, outlines, tree } = chain
  const listed = await listAsWritten(dependencies, order, call, chain)
  const { jobId, source, exited, listing } = listed
  const array = submittedIdOf(jobId)
  if (order.overlay || elementOf(exited[0]?.unitId) === undefined) return listed
  let layout = ItemLayout.requestedBy(outlines.get(array)!.labels)
  if (!layout && jobId === array) {
    const runs = [listing]
    for (const other of jobIds.filter((id) => areRunsOfOneArray(id, array, outlines)))
      runs.push((await listAsWritten(dependencies, order, { ...call, jobId: other }, chain)).listing)
    layout = await ItemLayout.neededBy(runs)
  }
  if (!layout) return listed
  const arranged = layout.apply(source, tree.items.get(array))
  return { ...listed, source: arranged, listing: await PagedListing.of(arranged, exited, { hashes: true }) }
}

async function listAsWritten(
  { plans, router }: Dependencies,
  { overlay }: UnitOrder,
  call: ResultCall,
  { jobIds, outlines }: Chain,
): Promise<Listed> {
  const later = jobIds.slice(jobIds.indexOf(call.jobId) + 1)
  async function* readFrames(request: FileRequest): AsyncGenerator<Uint8Array, void, void> {
    yield* await router.read(request, call)
  }
  const source: ResultSource = {
    list: (request) => router.list(request, call),
    read: (request) => new FileDecoder(readFrames(request)),
  }
  const unitsOf = (id: JobId): Promise<ResultUnit[]> => plans.unitsOf(id, call.signal)
  const started = await unitsOf(call.jobId)
  const units = await withoutReplacedUnits(started, later, outlines, unitsOf)
  const exited = units.filter(({ hasExited }) => hasExited)
  const listing = await (overlay ? listOverlay(source, exited) : PagedListing.of(source, exited, { hashes: true }))
  return { jobId: call.jobId, source, started, exited, listing, hasUnfinished: exited.length < units.length }
}

/** With an overlay, the jobs are steps in one file system, so everything in it carries over. */
async function apply(
  { jobId, source, started, listing, hasUnfinished }: Listed,
  { overlay }: UnitOrder,
  sandbox: Sandbox,
  { listings, outlines, edits, tree }: Chain,
): Promise<string[]> {
  const readAtMs = tree.readTimes.get(submittedIdOf(jobId))
  await tree.begin(started, listing, overlay ? [] : listings)
  const merge = new Merge(sandbox.work, tree, {
    suffix: `.roost-${jobId.slice(0, 10)}`,
    force: Boolean(overlay),
    hasBases: true,
    sentAtMs: readAtMs,
    dropsConflicts: true,
  })
  await merge.plan(listing)
  requireNoParallelWrites(merge, tree)
  await merge.clearWay(listing)
  const warnings = [hasUnfinished ? ['the files of its unfinished units are not included'] : []]
  for (const { entries } of listing.pages()) {
    warnings.push(await applyPage(source, entries, merge))
    recordInherited(sandbox, tree.arrived.splice(0))
  }
  await merge.applyDeletions(listing)
  requireNoParallelWrites(merge, tree)
  warnings.push(
    [...merge.conflicts].map(
      ([name, { local }]) =>
        `wrote ${JSON.stringify(name)}, but ${local ? 'this job gets your own version' : 'you have deleted it'}`,
    ),
    await merge.listClashes(),
    [...merge.undeleted].map((name) => `deleted ${JSON.stringify(name)}, but this job gets another version`),
  )
  if (!overlay) await edits.add(listing, merge, readAtMs ?? outlines.get(submittedIdOf(jobId))!.submittedAtMs)
  listings.push(listing)
  return warnings.flat()
}

/** Lists an overlay, including the contents of caches. */
async function listOverlay(source: ResultSource, units: readonly ResultUnit[]): Promise<PagedListing> {
  const listing = await PagedListing.of(source, units, { paths: [OVERLAY_ROOT] })
  const { caches } = listing
  return caches.length === 0 ? listing : PagedListing.of(source, units, { paths: [OVERLAY_ROOT, ...caches] })
}

/** Throws if a job's results conflict with those of an earlier one. */
function requireNoParallelWrites({ conflicts }: Merge, tree: InheritedTree): void {
  const parallel = [...conflicts].filter(([, { origin }]) => origin === 'parallel')
  if (!parallel[0]) return
  const [name, { local, unit }] = parallel[0]
  throw new ParallelWriteError(name, [tree.writerOf(name, local)!, unit].map(jobOf), parallel.length - 1)
}

/** Downloads entries, and returns warnings. Throws `TRANSFER_FAILED` if a file does not arrive. */
async function applyPage(source: ResultSource, entries: readonly ListedEntry[], merge: Merge): Promise<string[]> {
  const { placed, skipped } = await merge.download(source, entries, { keepsAllLinks: true })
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
  constructor(name: string, jobs: readonly JobId[], othersCount: number) {
    const files = JSON.stringify(name) + (othersCount > 0 ? ` and ${othersCount} more` : '')
    const advice = 'give each its own file, or merge the versions in your folder and rerun this job'
    super('UNIT_FAILED', `jobs ${jobs.join(' and ')} wrote different contents to ${files} in parallel; ${advice}`)
  }
}

function cannotInherit(jobId: JobId, cause: unknown): RoostError {
  const message = `the results of job ${jobId} could not be fetched: ${asRoostError(cause).message}`
  return new RoostError('UNIT_FAILED', message, { cause })
}
