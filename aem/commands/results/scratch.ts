import { homedir } from 'node:os'
import { posix } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { HOME_ROOT, isSafeName, isWithin, SCRATCH_ROOTS, shownNameOf, TMP_ROOT } from '../../data/disk/index.ts'
import { listResults, type Listing, type ListLine, type ResultSource } from '../../data/results/index.ts'
import type { ResultPlan } from '../../service/index.ts'
import { fetchResults } from './fetch.ts'
import { unitDirectory } from './plan.ts'
import type { FetchReport } from './report.ts'
import { resultSource } from './source.ts'

/** Lists and fetches scratch files (data/disk/scratch-names.ts). */

/** The directories below the destination in which they arrive. */
const HOME_DIRECTORY = 'roost-home'
const TMP_DIRECTORY = 'roost-tmp'
const UNISOLATED_NOTE =
  "a job that is not isolated shares its machine's /tmp, so only its files in $TMPDIR can be fetched"

interface ScratchOptions {
  /** Empty for all scratch files. */
  readonly paths: readonly string[]
  readonly to: string
  readonly force: boolean | undefined
  readonly merge: boolean | undefined
  readonly umask: number | undefined
}

/** Translates a path from the command line to a name among a job's results. The shell may have expanded its `~`. */
export function resultPathOf({ folder }: ResultPlan, text: string): string {
  // The home of a job without a folder is its sandbox.
  const home = folder ? HOME_ROOT : '.'
  const roots: readonly (readonly [given: string | undefined, root: string])[] = [
    [folder?.directory, '.'],
    ['~', home],
    [homedir().replace(/\/$/, ''), home],
    ...['/tmp', '/var/tmp', '$TMPDIR'].map((given) => [given, TMP_ROOT] as const),
  ]
  const path = posix.normalize(text).replace(/(?<=.)\/$/, '')
  // `./~` is a directory of that name.
  const [given = '', root = '.'] = roots.find(([one]) => one && !text.startsWith('./') && isWithin(path, one)) ?? []
  const inside = given === '' ? path : posix.relative(given, path) || '.'
  if (text !== '' && (inside === '.' || isSafeName(inside))) return posix.join(root, inside)
  throw new RoostError('RECORD_NOT_FOUND', `${JSON.stringify(text)} is not a path in the job's directory`, {
    hint: 'give a path as `roost get JOB --list` shows it; use --to for the destination',
  })
}

/** Lists the scratch files that `paths` select, or all if it is empty. */
export async function listScratch(
  context: CommandContext,
  plan: ResultPlan,
  paths: readonly string[],
): Promise<Listing> {
  const selection = { paths: paths.length > 0 ? paths : SCRATCH_ROOTS }
  const listing = await listResults(resultSource(context, plan.id), scratchPlanOf(plan).units, selection)
  return paths.length > 0 ? listing : { ...listing, unmatched: [] }
}

/** Downloads scratch files, and adds the outcome to `report`. Each element and unit gets a directory, unless `merge`. */
export async function fetchScratch(
  context: CommandContext,
  whole: ResultPlan,
  { paths, merge, ...options }: ScratchOptions,
  report: FetchReport,
): Promise<void> {
  const [plan, original] = [scratchPlanOf(whole), resultSource(context, whole.id)]
  const directories = new Map(plan.units.map((unit) => [unit.unitId, merge ? '' : unitDirectory(plan, unit)]))
  const originalNames = new Map<string, string>()
  const unmatched = new Set(paths)
  const unavailable = new Set<string>()
  const source: ResultSource = {
    async *list(request) {
      for await (const line of original.list({ ...request, paths: paths.length > 0 ? paths : SCRATCH_ROOTS })) {
        if (line.type !== 'entry') {
          yield line.type === 'end' && unavailable.has(line.unitId) ? noBackupOf(line.unitId) : line
          continue
        }
        const { entry, unitId, matched = [] } = line
        if (entry.type === 'file' && entry.isOmitted) unavailable.add(unitId)
        const isFetched = entry.type === 'file' || entry.type === 'link'
        const name = isFetched ? localNameOf(entry.name, directories.get(unitId)) : shownNameOf(entry.name)
        originalNames.set(name, entry.name)
        for (const path of matched) unmatched.delete(path)
        yield { ...line, entry: { ...entry, name }, matched: matched.map(shownNameOf) }
      }
    },
    read: ({ files, ...request }) =>
      original.read({ ...request, files: files.map((file) => ({ ...file, name: originalNames.get(file.name)! })) }),
  }
  const selection = paths.length > 0 ? { paths: paths.map(shownNameOf) } : {}
  await fetchResults(context, plan, { ...options, merge: true, updates: true, selection, source }, report)
  if ([...unmatched].some((path) => isWithin(path, TMP_ROOT))) context.output.progress(UNISOLATED_NOTE)
}

function noBackupOf(unitId: string): ListLine {
  const error = new RoostError(
    'RESULTS_UNAVAILABLE',
    'files in HOME and /tmp have no backup, and their machine does not serve them',
    {
      hint: 'if it is off, start it and try again; `roost show JOB` names it',
    },
  )
  return { type: 'error', unitId, error: error.toJSON() }
}

/** Returns the plan for a job's scratch files. They belong to no folder, and every node of a job with tasks has its own. */
function scratchPlanOf({ folder: _folder, otherUnits = [], ...plan }: ResultPlan): ResultPlan {
  const unitsCount = otherUnits.reduce((count, { index }) => Math.max(count, index + 1), plan.unitsCount)
  const elements = new Set(plan.units.map(({ element }) => element))
  const units = [...plan.units, ...otherUnits.filter(({ element }) => elements.has(element))]
  return { ...plan, units, unitsCount, after: [] }
}

/** Names a file below the destination. It normalises nothing, so that the download still refuses `..`. */
function localNameOf(name: string, unit = ''): string {
  const [root, directory] = isWithin(name, HOME_ROOT) ? [HOME_ROOT, HOME_DIRECTORY] : [TMP_ROOT, TMP_DIRECTORY]
  return posix.join(directory, unit) + name.slice(root.length)
}
