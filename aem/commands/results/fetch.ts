import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { barText, ProgressLine } from '../../../lib/terminal/index.ts'
import { diskError } from '../../data/disk/index.ts'
import { parentOf } from '../../data/folders/index.ts'
import { Merge, UserFolder, type FetchedJob, type ItemLayout } from '../../data/merge/index.ts'
import { earlierJobFor, parseElementId, submittedIdOf } from '../../protocol/index.ts'
import {
  byName,
  DisplacedFiles,
  hasBuildFile,
  Journal,
  listForDownload,
  listResults,
  lockForFetch,
  touchEdits,
  type ResultSource,
  type ResultUnit,
  type Selection,
} from '../../data/results/index.ts'
import type { ResultPlan } from '../../service/index.ts'
import { findJob, shortId } from '../../client/index.ts'
import { learnRerunsOf } from '../grid-runs.ts'
import { partialRerunsOf, rerunsOf, runsCompletedBy } from '../runs.ts'
import { withItemCopies } from './item-copies.ts'
import { arrangeByItem, listAppended, notesOn, runsToRearrange } from './item-results.ts'
import { findPlan, unitDirectory } from './plan.ts'
import { currentResultsOf, warnOfOldFiles, type CurrentResults } from './repeated-elements.ts'
import { FetchReport, filesText } from './report.ts'
import { folderPath, isSubmitDirectory, requireSameBranch, uploadFor } from './submit-directory.ts'
import { warnOfScriptErrors } from './script-errors.ts'
import { reportFetched, reportIfAllFetched, resultSource } from './source.ts'
import { staleItemsError } from './stale-items.ts'

interface FetchOptions extends Partial<Pick<CurrentResults, 'repeatedElements'>> {
  readonly to: string
  readonly force?: boolean | undefined
  readonly merge?: boolean | undefined
  readonly umask?: number | undefined
  /** Replaces unchanged inputs and keeps both versions after a conflict, even if the job has no folder. */
  readonly updates?: boolean
  /** Absent for all results of the whole job. */
  readonly selection?: Selection
  /** Default: the job's results under their own names. */
  readonly source?: ResultSource
}

export interface BringBackOptions {
  /** Searches the job's output for errors, because the user has not seen it. */
  readonly checksOutput?: boolean
}

export interface BroughtBack {
  readonly isComplete: boolean
  /** The fields to add to the command's JSON document. */
  readonly report: object
}

/**
 * Merges the results of a job that has ended into its folder, and reports on stderr. It works after Ctrl-C and never
 * throws, so that the caller can still exit with the job's status.
 */
export async function bringBack(
  interruptible: CommandContext,
  id: string,
  { checksOutput }: BringBackOptions = {},
): Promise<BroughtBack> {
  const signal = interruptible.signal.aborted ? new AbortController().signal : interruptible.signal
  const fetch: CommandContext['fetch'] = (input, init) => interruptible.fetch(input, { ...init, signal })
  const context = { ...interruptible, signal, fetch }
  const report = new FetchReport(context.output, { printsPaths: false })
  try {
    const plan = await findPlan(context, id)
    const { folder, outputs = [] } = plan
    if (folder && !folder.isShared) await fetchFolder(context, plan, { to: folderPath(context, plan) }, report)
    else if (!folder && outputs.length > 0)
      await fetchResults(context, plan, { to: '.', selection: { outputs }, updates: true }, report)
    const paths = [...new Set(report.files.map(({ path }) => path))]
    if (paths.length > 0) context.output.progress(`fetched ${filesText(paths.length, paths)}`)
    if (plan.isArray && plan.after?.length) report.fail(await staleItemsError(context, plan.id))
    if (checksOutput) await warnOfScriptErrors(context, plan)
    report.throwIfIncomplete()
    if (!folder && outputs.length > 0) await reportIfAllFetched(context, plan, { outputs })
    return { isComplete: true, report: report.toJSON() }
  } catch (thrown) {
    const { code, message, hint } = asRoostError(thrown)
    const advice =
      ['CONFLICT', 'RECORD_NOT_FOUND', 'STORE_FAILED', 'DISK_FULL'].includes(code) && hint
        ? hint
        : `try again with \`roost get ${shortId(id)}\``
    context.output.progress(`${message}; ${advice}`, 'warning')
    return { isComplete: false, report: report.toJSON() }
  }
}

/** Fetches all of a job's results, after those of the jobs that it built on, unless they were fetched before. */
export async function fetchFolder(
  context: CommandContext,
  plan: ResultPlan,
  options: FetchOptions,
  report: FetchReport,
): Promise<void> {
  const fetchCurrent = async (run: ResultPlan, merge: boolean | undefined): Promise<void> => {
    const { plan: current, repeatedElements } = await currentResultsOf(context, run)
    const layout = await fetchResults(context, current, { ...options, merge, repeatedElements }, report)
    if (report.isComplete) await reportFetched(context, run)
    for (const id of layout ? runsToRearrange(context, run.id, layout, new Journal(context.stateDir, options.to)) : [])
      await fetchCurrent(await findPlan(context, id), merge)
  }
  if (!options.force) requireSameBranch(context, plan, options.to)
  const arrays: string[] = []
  for (const id of parentsOf(plan)) {
    if (new Journal(context.stateDir, options.to).hasFetched(id)) continue
    const earlier = await findPlan(context, id).catch((thrown: unknown) => report.fail(asRoostError(thrown)))
    if (earlier?.isArray) await learnRerunsOf(context, [id])
    if (earlier?.hasEnded) await fetchCurrent(earlier, true)
    if (earlier?.isArray && earlier.after?.length) arrays.push(id)
  }
  await fetchCurrent(plan, options.merge)
  warnOfOldFiles(context, plan, options.to)
  // What a job has built on an array with outdated items is incomplete too.
  for (const id of arrays) report.fail(await staleItemsError(context, id))
}

/** Downloads the selected results, and adds the outcome to `report`. Returns their layout, if that renames any. */
export async function fetchResults(
  context: CommandContext,
  plan: ResultPlan,
  { to, force, merge, umask, selection, repeatedElements, updates = false, ...options }: FetchOptions,
  report: FetchReport,
): Promise<ItemLayout | undefined> {
  const given = options.source ?? resultSource(context, plan.id)
  const isMerged = plan.folder !== undefined || merge
  const directoryOf = (unit: ResultUnit): string => (isMerged ? '' : unitDirectory(plan, unit))
  const onWait = (): void => context.output.progress(`waiting for another command that fetches results into ${to}`)
  using _lock = await lockForFetch(context.stateDir, to, { signal: context.signal, onWait })
  // The files of several units are also compared with each other.
  const [only] = plan.units.length === 1 && !selection && !plan.isArray && !parseElementId(plan.id) ? plan.units : []
  const written = await (only
    ? listForDownload(given, only, join(to, directoryOf(only)))
    : listResults(given, plan.units, { ...selection, hashes: true }))
  const unlisted: RoostError[] = []
  const arranging = { to, selection, onUnlisted: (error: RoostError): void => void unlisted.push(error) }
  const byItem = isMerged && !options.source ? await arrangeByItem(context, plan, written, arranging) : undefined
  const journal = new Journal(context.stateDir, to)
  const arranged = byItem ?? { listing: written, source: given }
  const { listing, source } = options.source ? arranged : await withItemCopies(context, plan, journal, arranged)
  const layout = byItem?.layout
  for (const note of byItem ? notesOn(byItem, journal) : []) context.output.progress(note, 'warning')
  const displacedFiles = new DisplacedFiles(context.stateDir)
  displacedFiles.expire()
  if (listing.entries.length > 0) journal.requireRoom(listing.entries.length)
  const job = {
    ...jobOf(context, plan, journal),
    repeatedElements,
    updates: plan.folder !== undefined || updates,
    isByItem: layout?.moves.bind(layout),
  }
  const folder = new UserFolder(journal, job, listing.entries, { displacedFiles, suffixOf })
  const merging = new Merge(to, folder, {
    force,
    umask,
    hasBases: job.updates,
    sentAtMs: sentAtMsOf(job, journal),
    inspectedCountMax: listing.entries.length + 1,
    suffix: isMerged || updates ? suffixOf(plan.id) : undefined,
    followsLinks: !isMerged && selection?.outputs !== undefined,
  })
  let line: ProgressLine | undefined
  const onProgress = (doneBytes: number, totalBytes: number): void => {
    const { tookMs } = (line ??= new ProgressLine(context.output))
    line.update(() => `fetching ${barText(doneBytes, totalBytes, tookMs)}`)
  }
  const failOnDisk = (thrown: unknown): void =>
    report.fail(diskError(thrown, `cannot update ${to}`, 'DIRECTORY_UNWRITABLE'))
  const sorted = listing.entries.toSorted((one, other) => byName(one.entry, other.entry))
  const hasOneTree = isMerged || plan.units.every((unit) => directoryOf(unit) === '')
  if (hasOneTree) await merging.plan(sorted).catch(failOnDisk)
  if (plan.folder && plan.hasEnded && !selection) await merging.clearWay(sorted).catch(failOnDisk)
  const downloaded = await merging
    .download(source, listing.entries, {
      onProgress,
      ...(!hasOneTree && { directoryOf }),
    })
    .finally(() => line?.end())
  const isComplete =
    listing.failures.length === 0 && unlisted.length === 0 && downloaded.skipped.every(({ error }) => !error)
  const isFinal = !selection && plan.hasEnded && isComplete
  // Single files are also fetched into directories that have nothing to do with the job.
  const isForProject = plan.folder !== undefined && (isFinal || isSubmitDirectory(context, plan, to))
  const hasSucceeded = isFinal && Boolean(job.upload.undone?.length) && (await isDone(context, plan.id))
  const hasArrived = downloaded.placed.length > 0
  try {
    await folder.removeCopies(merging.destination)
    if (plan.folder) folder.recordDirectories(merging.destination)
    if (isFinal && plan.folder && !plan.missingCount)
      await merging.applyDeletions([...sorted, ...(await folder.listVanished(merging.destination, hasSucceeded))])
    if (isFinal && (hasArrived || isForProject)) folder.markFetched(merging.removed)
    else if (isForProject && hasArrived) folder.markPartlyFetched()
  } catch (thrown) {
    failOnDisk(thrown)
  }
  journal.save()
  if (isForProject && hasArrived) await markEdits(context, to)
  // What a failed job has left may be worse than the result that it replaces.
  if (plan.hasEnded && folder.updated.length > 0 && !(await isDone(context, plan.id)))
    for (const name of folder.updated) folder.displaced.push(name)
  report.addMerge(merging, folder, to, displacedFiles.directory)
  if (context.signal.aborted) throw new RoostError('CANCELLED', 'interrupted before all files were fetched')
  report.addListing(plan, listing)
  report.fail(unlisted[0])
  report.addDownload(plan, downloaded, { to, force })
  if (hasArrived && !force) report.addClashes(plan, await merging.listClashes())
  if (byItem && !force) report.addClashes(plan, await listAppended(byItem, merging.destination))
  report.addLeftBehind(plan, listing, merging)
  if (listing.failures.length > 0) return layout
  const isWholeJob = !parseElementId(plan.id) && runsCompletedBy(context, submittedIdOf(plan.id)).length === 0
  if (selection?.outputs) report.addMissing(plan, selection.outputs, written, isWholeJob)
  else if (plan.folder && isFinal && plan.hasOutputs && isWholeJob) {
    // A folder's results leave out the files that it has already.
    const absent = plan.outputs!.filter((name) => !/[*?[{\\]/.test(name) && !existsSync(join(to, name)))
    report.addMissing(plan, absent, written, isWholeJob)
  }
  return layout
}

async function markEdits({ stateDir, output }: CommandContext, to: string): Promise<void> {
  try {
    const names = hasBuildFile(to) ? await touchEdits(new Journal(stateDir, to)) : []
    if (names.length > 0)
      output.progress(
        `touched ${filesText(names.length, names)}, last saved or restored while a job ran, so that make notices any edit`,
      )
  } catch (thrown) {
    const { message } = asRoostError(thrown)
    output.progress(`make may overlook files that you edited while the job ran; touch them (${message})`, 'warning')
  }
}

async function isDone(context: CommandContext, id: string): Promise<boolean> {
  // Results can outlive the job's log. In doubt, those of earlier runs stay.
  return (await findJob(context, id).catch(() => undefined))?.state === 'done'
}

function suffixOf(id: string): string {
  return `.roost-${shortId(id)}`
}

/** A job also got the results of the jobs that it built on. */
function sentAtMsOf({ upload, after, wasUploadedHere }: ReturnType<typeof jobOf>, journal: Journal): number {
  const parents = after.map((job) => journal.jobRecordOf(job)?.lastWriteMs ?? 0)
  return Math.min(Date.now(), Math.max(wasUploadedHere ? upload.readAtMs : 0, ...parents))
}

function parentsOf({ id, after = [] }: ResultPlan): string[] {
  return after.map((job) => earlierJobFor(job, parseElementId(id)?.element))
}

function jobOf(
  context: CommandContext,
  plan: ResultPlan,
  journal: Journal,
): Omit<FetchedJob, 'updates'> & { readonly wasUploadedHere: boolean } {
  const { id, units, folder, submittedAtMs } = plan
  const repeated = new Map<string, boolean>()
  const upload = uploadFor(context.stateDir, plan)
  const hasAllBases =
    isSubmitDirectory(context, plan, journal.directory) && parentsOf(plan).every((job) => journal.hasFetched(job))
  const outside = new Set(upload?.outside)
  const isOutside = (name: string): boolean => name !== '' && (outside.has(name) || isOutside(parentOf(name)))
  const unrecorded = { knownUntil: folder ? 0 : Infinity, readAtMs: submittedAtMs }
  return {
    id,
    units,
    after: parentsOf(plan),
    upload: upload ?? unrecorded,
    snapshot: folder?.snapshot,
    wasUploadedHere: upload !== undefined,
    wasSentFromHere: upload && hasAllBases ? (name) => !isOutside(name) : undefined,
    repeats(job) {
      if (!repeated.has(job)) repeated.set(job, rerunsOf(context, submittedIdOf(job)).includes(submittedIdOf(id)))
      return repeated.get(job)!
    },
    partialReruns: partialRerunsOf(context, submittedIdOf(id)),
    completedRuns: runsCompletedBy(context, submittedIdOf(id)),
  }
}
