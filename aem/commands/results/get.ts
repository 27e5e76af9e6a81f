import { posix } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { isScratch, shownNameOf } from '../../data/disk/index.ts'
import {
  listResults,
  type FileEntry,
  type Listing,
  type ResultEntry,
  type Selection,
} from '../../data/results/index.ts'
import type { ResultPlan } from '../../service/index.ts'
import { shortId, showJob, unitName } from '../../client/index.ts'
import { sizeText } from '../../../lib/terminal/index.ts'
import { learnRerunsOf } from '../grid-runs.ts'
import { runsOfArray } from '../runs.ts'
import { fetchFolder, fetchResults } from './fetch.ts'
import { leftOutOf, warnOfLikelyCauses } from './likely-causes.ts'
import { findPlan } from './plan.ts'
import { withNewestElements } from './repeated-elements.ts'
import { FetchReport, filesText, unitFields } from './report.ts'
import { fetchScratch, listScratch, resultPathOf } from './scratch.ts'
import { warnOfScriptErrors } from './script-errors.ts'
import { reportIfAllFetched, resultSource } from './source.ts'
import { staleItemsError } from './stale-items.ts'
import { folderPath } from './submit-directory.ts'
import { warnOfUnfetched } from './unfetched.ts'

export interface GetOptions {
  readonly unit?: number
  readonly attempt?: number
  /** Default: the submit directory for all results of a job that ran in a copy of it, or else the current one. */
  readonly to?: string | undefined
  readonly force?: true
  readonly list?: true
  readonly all?: true
  readonly merge?: true
  readonly umask?: number | undefined
}

/**
 * `roost get JOB [PATH...]`: lists or downloads what a job wrote. The results of a job that ran in a copy of a folder
 * form one tree. For other jobs, each array element, and each unit if there are several, gets a subdirectory. An
 * array and its partial reruns are fetched together, so that each element's newest result arrives.
 */
export async function get(
  context: CommandContext,
  name: string,
  names: readonly string[],
  options: GetOptions,
): Promise<void> {
  if (options.all && names.length > 0) throw new RoostError('USAGE', 'give either --all or paths, not both')
  const plan = selectUnits(await findPlan(context, name, options.attempt), options)
  if (plan.hasEnded && leftOutOf(context, plan.id)) {
    // Results can outlive the job's log, so an unknown state must not keep them from being fetched.
    const { state } = await showJob(context, plan.id).catch(() => ({ state: 'unknown' }))
    warnOfLikelyCauses(context, plan.id, state)
  }
  const paths = names.map((path) => resultPathOf(plan, path))
  const scratchPaths = paths.filter(isScratch)
  const selection = selectionOf(plan, paths, options)
  const wantsSandbox = selection.paths?.length !== 0
  const report = new FetchReport(context.output, { printsPaths: true })
  const { to, force, merge, umask } = options
  if (plan.isArray) await learnRerunsOf(context, [plan.id])
  const ids = runsOfArray(context, plan.id)
  const isWhole = !options.list && !selection.paths && options.unit === undefined && options.attempt === undefined
  const runs: ResultPlan[] = []
  for (const id of isWhole ? ids : [plan.id]) {
    const run =
      id === plan.id ? plan : await findPlan(context, id).catch((thrown: unknown) => report.fail(asRoostError(thrown)))
    if (run) runs.push(run)
  }
  if (!isWhole && ids.length > 1) {
    const others = ids.filter((id) => id !== plan.id).map((id) => shortId(id))
    context.output.progress(`this leaves out the array's other runs: ${others.join(', ')}`, 'warning')
  }
  if (plan.folder?.isShared && wantsSandbox) {
    const message = `job ${shortId(plan.id)} ran in place, so its files are already in ${plan.folder.directory}`
    if (to !== undefined && !options.all) throw new RoostError('CONFLICT', message, { hint: 'copy them from there' })
    context.output.progress(message, 'warning')
  }
  const hasSandbox = wantsSandbox && !plan.folder?.isShared
  const wantsScratch = scratchPaths.length > 0 || (names.length === 0 && Boolean(options.all ?? options.list))
  if (options.list) {
    const listings = await Promise.all([
      hasSandbox ? listResults(resultSource(context, plan.id), plan.units, selection) : [],
      wantsScratch ? listScratch(context, plan, scratchPaths) : [],
    ])
    return list(context, plan, listings.flat(), report)
  }
  const isFolder = hasSandbox && plan.folder !== undefined && isWhole
  const directory = to ?? (isFolder ? folderPath(context, plan) : '.')
  if (isFolder) for (const run of runs) await fetchFolder(context, run, { to: directory, force, umask }, report)
  else if (hasSandbox)
    for (const run of withNewestElements(runs))
      await fetchResults(context, run, { selection, to: directory, force, merge, umask }, report)
  for (const run of wantsScratch ? withNewestElements(runs) : [])
    await fetchScratch(context, run, { paths: scratchPaths, to: directory, force, merge, umask }, report)
  if (plan.folder && !selection.paths) await warnOfScriptErrors(context, plan)
  for (const { id, missingCount } of selection.paths ? [] : runs)
    if (missingCount === undefined) await warnOfUnfetched(context, id, { hasAll: options.all === true })
  if (isWhole && plan.isArray && plan.after?.length) report.fail(await staleItemsError(context, plan.id))
  report.throwIfIncomplete()
  for (const run of isWhole && !isFolder ? runs : []) await reportIfAllFetched(context, run, selection)
  for (const { id } of runs.filter(({ hasEnded }) => !hasEnded))
    context.output.progress(`job ${shortId(id)} has not ended, so its results may be incomplete`, 'warning')
  if (report.files.length === 0 && !plan.folder?.isShared) await explainNoFiles(context, plan, selection)
  context.output.document(report.toJSON())
}

function selectUnits(plan: ResultPlan, { unit, attempt }: GetOptions): ResultPlan {
  const { id, unitsCount, reason } = plan
  const units = plan.units.filter(({ index }) => unit === undefined || unit === index)
  if (units.length === 0) {
    if (unit !== undefined && unit >= unitsCount)
      throw new RoostError('UNIT_NOT_FOUND', `job ${id} has no unit ${unit} (it has ${unitsCount})`)
    if (attempt !== undefined) throw new RoostError('UNIT_NOT_FOUND', `job ${id} has no attempt ${attempt}`)
    const subject = plan.isArray ? 'the array' : `unit ${unit ?? 0}`
    if (!plan.isArray || !plan.hasEnded)
      throw new RoostError('CONFLICT', `${subject} has not started: ${reason}`, {
        hint: 'see what it is waiting for with `roost show JOB`',
      })
  }
  const hasOutputs = plan.hasOutputs && unit === undefined && attempt === undefined
  const otherUnits = unit === undefined ? plan.otherUnits : undefined
  return { ...plan, units, otherUnits, hasOutputs, unitsCount: unit === undefined ? unitsCount : 1 }
}

/** Selects from the sandbox. `paths` is empty if only scratch files were named. */
function selectionOf({ folder, outputs }: ResultPlan, paths: readonly string[], options: GetOptions): Selection {
  if (paths.length === 0) return folder || options.all || options.list ? {} : { outputs }
  return paths.includes('.') ? {} : { paths: paths.filter((path) => !isScratch(path)) }
}

function list(context: CommandContext, plan: ResultPlan, listings: readonly Listing[], report: FetchReport): void {
  const failures = new Map(listings.flatMap((one) => one.failures).map((failure) => [failure.unit.unitId, failure]))
  const listing = {
    entries: listings.flatMap(({ entries }) => entries),
    failures: [...failures.values()],
    unmatched: listings.flatMap(({ unmatched }) => unmatched).map(shownNameOf),
  }
  const parents = new Set(listing.entries.map(({ entry }) => posix.dirname(entry.name)))
  const shown = listing.entries.filter(({ entry }) => entry.type !== 'directory' || !parents.has(entry.name))
  const source = plan.isArray ? 'element' : 'unit'
  const rows = shown.map(({ unit, entry }) => ({
    [source]: unitName(unit.index, unit.element),
    status: statusOf(entry),
    size: entry.type === 'file' ? sizeText(entry.bytes) : '-',
    path: shownNameOf(entry.name) + suffixOf(entry),
  }))
  const isSeveral = plan.isArray || plan.unitsCount > 1 || shown.some(({ unit }) => unit.index > 0)
  if (rows.length > 0) context.output.table(rows, [...(isSeveral ? [source] : []), 'status', 'size', 'path'])
  const files = shown.map(({ unit, entry }) => {
    const {
      base: _base,
      isDeclared: _isDeclared,
      hasWorkerTime: _time,
      ...fields
    } = entry as ResultEntry & Pick<FileEntry, 'hasWorkerTime'>
    return { ...unitFields(unit), ...fields, name: shownNameOf(entry.name), status: statusOf(entry) }
  })
  report.addListing(plan, listing)
  report.throwIfIncomplete({ files })
  if (rows.length === 0 && !plan.folder?.isShared) context.output.progress('the job has written no files')
  context.output.document({ files })
}

function statusOf(entry: ResultEntry): string {
  if (entry.type === 'deleted' || entry.type === 'cache' || entry.type === 'skipped') return entry.type
  if (entry.type === 'file' && entry.isOmitted) return 'unavailable'
  if (entry.isDeclared) return 'declared'
  if (isScratch(entry.name)) return 'scratch'
  return entry.base ? 'changed' : 'new'
}

function suffixOf(entry: ResultEntry): string {
  if (entry.type === 'link') return ` -> ${entry.target}`
  if (entry.type === 'skipped') return ` (${entry.reason})`
  return entry.type === 'directory' || (entry.type === 'cache' && !isScratch(entry.name)) ? '/' : ''
}

/** Points to `--all` if the job wrote files without declaring them. */
async function explainNoFiles(context: CommandContext, plan: ResultPlan, { outputs }: Selection): Promise<void> {
  const { entries } = await listResults(resultSource(context, plan.id), outputs ? plan.units : [], {})
  const count = entries.filter(({ entry }) => entry.type === 'file').length
  if (count === 0) return context.output.progress('the job has no output files')
  const command = `roost get ${shortId(plan.id)}`
  context.output.progress(
    `the job wrote ${filesText(count)} that \`stage.out\` does not name; use \`${command} --list\` or \`${command} --all\``,
    'warning',
  )
}
