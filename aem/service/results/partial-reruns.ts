import { parseUnitId, RUN_LABELS, submittedIdOf, type JobId } from '../../protocol/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import {
  elementOf,
  type ListedEntry,
  type PagedListing,
  type ResultEntry,
  type ResultUnit,
} from '../../data/results/index.ts'
import type { JobOutline } from './result-plans.ts'

/** Applies an array and its partial reruns like one array. A worker may not read their descriptions, so it goes by labels. */

/** By the id of each job or whole array. */
type Outlines = ReadonlyMap<JobId, JobOutline>

/** Removes the units of a job whose elements have started over in one of the `later` jobs. */
export async function withoutReplacedUnits(
  units: readonly ResultUnit[],
  later: readonly JobId[],
  outlines: Outlines,
  unitsOf: (job: JobId) => Promise<readonly ResultUnit[]>,
): Promise<ResultUnit[]> {
  const replaced = new Set<number | undefined>()
  for (const id of later) {
    const rerun = submittedIdOf(id)
    if (!units[0] || !outlines.get(rerun)?.labels[RUN_LABELS.startsOver]) continue
    if (!isPartialRerunOf(rerun, arrayOf(units[0]), outlines)) continue
    for (const { unitId } of await unitsOf(id)) replaced.add(elementOf(unitId))
  }
  return units.filter(({ unitId }) => !replaced.has(elementOf(unitId)))
}

/**
 * Returns the files that a partial rerun has changed or deleted, but that belong to elements which it does not repeat,
 * each with the entry of that element. It was sent them only because they had been fetched.
 */
export async function findOtherElementsFiles(
  units: readonly ResultUnit[],
  listing: PagedListing,
  earlier: readonly PagedListing[],
  outlines: Outlines,
): Promise<Map<string, ResultEntry>> {
  const [files, slice] = [new Map<string, ResultEntry>(), new TimeSlice()]
  const repeated = new Set(units.flatMap(({ element }) => element ?? []))
  const rerun = units[0] && arrayOf(units[0])
  if (!rerun || repeated.size === 0 || earlier.length === 0 || !outlines.get(rerun)?.labels[RUN_LABELS.partOf])
    return files
  const writes = new Map<string, ListedEntry | undefined>()
  for (const { entry } of listing) {
    if (entry.type === 'deleted' || entry.base) writes.set(entry.name, undefined)
    if (slice.isOver) await slice.next()
  }
  if (writes.size === 0) return files
  for (const changes of earlier)
    for (const listed of changes) {
      const { type, name } = listed.entry
      const before = writes.get(name)
      // If several elements of an array write one file, the first keeps the name.
      const isVariant = before && areSiblings(before.unit, listed.unit, outlines)
      if ((type === 'file' || type === 'link') && writes.has(name) && !isVariant) writes.set(name, listed)
      if (slice.isOver) await slice.next()
    }
  for (const [name, listed] of writes) {
    if (listed?.unit.element === undefined || repeated.has(listed.unit.element)) continue
    if (isPartialRerunOf(rerun, arrayOf(listed.unit), outlines)) files.set(name, listed.entry)
  }
  return files
}

/** Returns whether two entries put different contents under a name. */
export function areDifferent(one: ResultEntry, other: ResultEntry): boolean {
  if (one.type === 'file' && other.type === 'file') return one.sha256 !== other.sha256
  return one.type !== 'link' || other.type !== 'link' || one.target !== other.target
}

/** Returns whether two units are different elements of one array, in whichever runs. */
function areSiblings(earlier: ResultUnit, later: ResultUnit, outlines: Outlines): boolean {
  if (earlier.element === later.element) return false
  return arrayOf(earlier) === arrayOf(later) || isPartialRerunOf(arrayOf(later), arrayOf(earlier), outlines)
}

function isPartialRerunOf(rerun: JobId, array: JobId, outlines: Outlines): boolean {
  const firstRunOf = (id: JobId): JobId => outlines.get(id)?.labels[RUN_LABELS.first] ?? id
  const isPartial = outlines.get(rerun)?.labels[RUN_LABELS.partOf] !== undefined
  return isPartial && rerun !== array && firstRunOf(rerun) === firstRunOf(array)
}

function arrayOf({ unitId }: ResultUnit): JobId {
  return submittedIdOf(parseUnitId(unitId)!.jobId)
}
