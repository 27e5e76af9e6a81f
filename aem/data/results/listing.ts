import { asRoostError, errorFromRecord, RoostError, Semaphore, type PeerId } from '../../../overlay/index.ts'
import { parseElementId, parseUnitId, type UnitId } from '../../protocol/index.ts'
import type { ListLine, ResultEntry, Selection } from './entries.ts'
import type { FileReader } from './frames.ts'

export const UNITS_PER_REQUEST_MAX = 250
export const FILES_PER_REQUEST_MAX = 1_000
/** The most entries in one listing, which a command holds in memory. */
const LISTED_COUNT_MAX = 1_000_000
/** How many requests for listings or files are in flight at once. */
const REQUESTS_COUNT_MAX = 4

/** A unit that has started, and so may have results. */
export interface ResultUnit {
  readonly unitId: UnitId
  readonly node: PeerId
  readonly index: number
  /** The unit's array element, if the whole array was requested. */
  readonly element?: number | undefined
  readonly hasExited: boolean
}

export interface ListRequest extends Selection {
  /** The node that ran the units. */
  readonly node: PeerId
  readonly unitIds: readonly UnitId[]
}

export interface FileRequest {
  /** The node that ran the units. */
  readonly node: PeerId
  /** The node that listed them. */
  readonly replica: PeerId
  /** `bytes` is the listed size. A file that has grown since is cut there. */
  readonly files: readonly { readonly unitId: UnitId; readonly name: string; readonly bytes: number }[]
}

/** Gives access to the results of one job. */
export interface ResultSource {
  list(request: ListRequest): AsyncIterable<ListLine>
  read(request: FileRequest): FileReader
}

export interface ListedEntry<Entry extends ResultEntry = ResultEntry> {
  readonly unit: ResultUnit
  readonly replica: PeerId
  readonly entry: Entry
  /** Why the unit's own node no longer has the files, if it has said so. */
  readonly absence?: RoostError
}

export interface Listing {
  /** In the order of the units. */
  readonly entries: readonly ListedEntry[]
  /** The units whose results could not be listed. */
  readonly failures: readonly { readonly unit: ResultUnit; readonly error: RoostError }[]
  /** The units that were listed from a backup because their own node has deleted them. */
  readonly absences?: Listing['failures']
  /** The selected paths that matched nothing. */
  readonly unmatched: readonly string[]
}

/** Lists the results of many units, with a few requests for each node. One node's failure does not hide the others. */
export async function listResults(
  source: ResultSource,
  units: readonly ResultUnit[],
  selection: Selection,
): Promise<Listing> {
  const found = new Map(units.map(({ unitId }): [UnitId, ResultEntry[]] => [unitId, []]))
  const { origins, ...rest } = await visitResults(source, units, selection, (id, entry) => found.get(id)?.push(entry))
  const entries = origins.flatMap((origin) => found.get(origin.unit.unitId)!.map((entry) => ({ ...origin, entry })))
  return { entries, ...rest }
}

/** Passes each entry to `visit` as it arrives. `origins` has the units whose lists were complete, in order. */
export async function visitResults(
  source: ResultSource,
  units: readonly ResultUnit[],
  selection: Selection,
  visit: (unitId: UnitId, entry: ResultEntry) => void,
): Promise<Omit<Listing, 'entries'> & { readonly origins: readonly Omit<ListedEntry, 'entry'>[] }> {
  const outcomes = new Map<UnitId, PeerId | RoostError>()
  const absent = new Map<UnitId, RoostError>()
  const unmatched = new Set(selection.paths)
  let count = 0
  await inBatches(Map.groupBy(units, ({ node }) => node).values(), UNITS_PER_REQUEST_MAX, async (batch) => {
    const unitIds = batch.map(({ unitId }) => unitId)
    try {
      for await (const line of source.list({ ...selection, node: batch[0].node, unitIds })) {
        if (++count > LISTED_COUNT_MAX)
          throw new RoostError('MESSAGE_TOO_LARGE', `the job wrote more than ${LISTED_COUNT_MAX} files`, {
            hint: 'fetch one directory or one array element at a time',
          })
        if (line.type === 'entry') {
          visit(line.unitId, line.entry)
          for (const path of line.matched ?? []) unmatched.delete(path)
        } else outcomes.set(line.unitId, line.type === 'end' ? line.replica : errorFromRecord(line.error))
        if (line.type === 'end' && line.absence) absent.set(line.unitId, errorFromRecord(line.absence))
      }
    } catch (thrown) {
      for (const unitId of unitIds) if (!outcomes.has(unitId)) outcomes.set(unitId, asRoostError(thrown))
    }
  })
  const origins: Omit<ListedEntry, 'entry'>[] = []
  const failures: Listing['failures'][number][] = []
  const absences: typeof failures = []
  for (const unit of units) {
    const absence = absent.get(unit.unitId)
    if (absence) absences.push({ unit, error: absence })
    const outcome = outcomes.get(unit.unitId) ?? new RoostError('CONNECTION_LOST', 'the file list is incomplete')
    if (outcome instanceof RoostError) failures.push({ unit, error: outcome })
    else origins.push({ unit, replica: outcome, ...(absence && { absence }) })
  }
  return { origins, failures, ...(absences.length > 0 && { absences }), unmatched: [...unmatched] }
}

/** Lists the results below a directory, including the contents of caches. */
export async function listWithCaches(
  source: ResultSource,
  units: readonly ResultUnit[],
  directory: string,
): Promise<Listing> {
  const listing = await listResults(source, units, { paths: [directory] })
  const caches = listing.entries.flatMap(({ entry }) => (entry.type === 'cache' ? entry.name : []))
  return caches.length === 0 ? listing : listResults(source, units, { paths: [directory, ...caches] })
}

/** Splits each group into batches of at most `size`, and handles a few batches at a time. */
export async function inBatches<Item>(
  groups: Iterable<readonly Item[]>,
  size: number,
  handle: (batch: readonly [Item, ...Item[]]) => Promise<void>,
): Promise<void> {
  const semaphore = new Semaphore(REQUESTS_COUNT_MAX)
  const tasks: Promise<void>[] = []
  for (const group of groups)
    for (let at = 0; at < group.length; at += size)
      tasks.push(semaphore.run(() => handle(group.slice(at, at + size) as [Item, ...Item[]])))
  await Promise.all(tasks)
}

/** Returns a unit's array element, even if only that element was requested. */
export function elementOf(unitId: UnitId = ''): number | undefined {
  return parseElementId(parseUnitId(unitId)?.jobId ?? '')?.element
}

/** Returns a name such as `unit 1`, `element 7` or `element 7 unit 1`. */
export function unitLabel({ element, index }: ResultUnit): string {
  if (element === undefined) return `unit ${index}`
  return index === 0 ? `element ${element}` : `element ${element} unit ${index}`
}

/** Returns the caches that are worth a note. Nearly every Python job writes bytecode, so that is left out. */
export function cachesIn(entries: readonly ListedEntry[]): string[] {
  const names = new Set(entries.flatMap(({ entry }) => (entry.type === 'cache' ? entry.name : [])))
  return [...names].filter((name) => !name.endsWith('__pycache__'))
}
