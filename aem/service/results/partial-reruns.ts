import { parseUnitId, RUN_LABELS, submittedIdOf, type JobId } from '../../protocol/index.ts'
import type { Origin } from '../../data/merge/index.ts'
import { elementOf, type ResultUnit } from '../../data/results/index.ts'
import type { JobOutline } from './result-plans.ts'

/** Applies an array and its partial reruns like one array. A worker may not read their descriptions, so it goes by labels. */

/** By the id of each job or whole array. */
export type Outlines = ReadonlyMap<JobId, JobOutline>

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

/** Returns what the result of a unit in an earlier job is to that of a later one, which is among `started`. */
export function relationOf(
  earlier: ResultUnit,
  later: ResultUnit,
  started: readonly ResultUnit[],
  outlines: Outlines,
): Origin {
  const [array, rerun] = [arrayOf(earlier), arrayOf(later)]
  if (array === rerun) return 'sibling'
  if (!isPartialRerunOf(rerun, array, outlines)) return 'parallel'
  const element = elementOf(earlier.unitId)
  if (element === elementOf(later.unitId)) return 'superseded'
  return started.some(({ unitId }) => elementOf(unitId) === element) ? 'superseded' : 'sibling'
}

/** Returns whether one of two whole arrays repeats some elements of the other. */
export function areRunsOfOneArray(one: JobId, other: JobId, outlines: Outlines): boolean {
  const areKnown = outlines.has(one) && outlines.has(other)
  return areKnown && (isPartialRerunOf(one, other, outlines) || isPartialRerunOf(other, one, outlines))
}

function isPartialRerunOf(rerun: JobId, array: JobId, outlines: Outlines): boolean {
  const firstRunOf = (id: JobId): JobId => outlines.get(id)?.labels[RUN_LABELS.first] ?? id
  const isPartial = outlines.get(rerun)?.labels[RUN_LABELS.partOf] !== undefined
  return isPartial && rerun !== array && firstRunOf(rerun) === firstRunOf(array)
}

function arrayOf({ unitId }: ResultUnit): JobId {
  return submittedIdOf(parseUnitId(unitId)!.jobId)
}
