import { parseUnitId, submittedIdOf, type JobId } from '../../protocol/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import type { ListedEntry, PagedListing, ResultUnit } from '../../data/results/index.ts'

/**
 * Returns the files that a partial rerun has deleted, but that belong to elements which it does not repeat. It was sent
 * them only because they had been fetched. A worker may not read the descriptions of the jobs, so it takes an array for
 * a rerun of an earlier one with the same name.
 */
export async function findOtherElementsFiles(
  units: readonly ResultUnit[],
  listing: PagedListing,
  earlier: readonly PagedListing[],
  nameOf: (job: JobId) => string,
): Promise<Set<string>> {
  const [names, slice] = [new Set<string>(), new TimeSlice()]
  const repeated = new Set(units.flatMap(({ element }) => element ?? []))
  if (repeated.size === 0 || earlier.length === 0) return names
  const lastWrites = new Map<string, ListedEntry | undefined>()
  for (const { entry } of listing) {
    if (entry.type === 'deleted') lastWrites.set(entry.name, undefined)
    if (slice.isOver) await slice.next()
  }
  if (lastWrites.size === 0) return names
  for (const changes of earlier)
    for (const listed of changes) {
      const { type, name } = listed.entry
      if ((type === 'file' || type === 'link') && lastWrites.has(name)) lastWrites.set(name, listed)
      if (slice.isOver) await slice.next()
    }
  const arrayNameOf = ({ unitId }: ResultUnit): string => nameOf(submittedIdOf(parseUnitId(unitId)!.jobId))
  for (const [name, listed] of lastWrites) {
    if (listed?.unit.element === undefined || repeated.has(listed.unit.element)) continue
    if (arrayNameOf(listed.unit) === arrayNameOf(units[0]!)) names.add(name)
  }
  return names
}
