import { shape, type Shape } from '../../../overlay/index.ts'
import { ELEMENT_INDEX_MAX, elementIdOf, parseElementId, parseUnitId, type JobId, type UnitId } from '../base/index.ts'

/**
 * Some units of one job, in little space even if they are a million elements. For each `ATTEMPT.INDEX`, it lists the
 * starts and ends of ranges of *slots*, in increasing order. An element's slot is its index plus 1, and that of a job which
 * is not an array is 0.
 */
export type UnitSet = Readonly<Record<string, readonly number[]>>

/** The most units in a set that is sent or logged. */
export const UNIT_SET_COUNT_MAX = 1_000

export function unitSetOf(unitIds: Iterable<UnitId>): UnitSet {
  const slots = Map.groupBy(Array.from(unitIds, placeOf), ({ key }) => key)
  return Object.fromEntries(Array.from(slots, ([key, places]) => [key, rangesOf(places.map(({ slot }) => slot))]))
}

export function* unitIdsIn(jobId: JobId, units: UnitSet): Generator<UnitId, void, void> {
  for (const [key, ranges] of Object.entries(units))
    for (let at = 0; at < ranges.length; at += 2)
      for (let slot = ranges[at]!; slot < ranges[at + 1]!; slot++)
        yield `${slot === 0 ? jobId : elementIdOf(jobId, slot - 1)}.${key}`
}

export function hasUnit(units: UnitSet, unitId: UnitId): boolean {
  const { key, slot } = placeOf(unitId)
  return countUpTo(units[key] ?? [], slot) % 2 === 1
}

export function countUnits(units: UnitSet): number {
  let count = 0
  for (const ranges of Object.values(units))
    for (let at = 0; at < ranges.length; at += 2) count += ranges[at + 1]! - ranges[at]!
  return count
}

export function hasNoUnits(units: UnitSet): boolean {
  return Object.keys(units).length === 0
}

export function unionOf(one: UnitSet, other: UnitSet): UnitSet {
  const union = { ...one }
  for (const [key, ranges] of Object.entries(other))
    union[key] = ranges.length === 2 ? withRange(one[key] ?? [], ranges) : combine(one[key], ranges, (a, b) => a || b)
  return union
}

export function intersectionOf(one: UnitSet, other: UnitSet): UnitSet {
  return select(one, other, (a, b) => a && b)
}

export function differenceOf(one: UnitSet, other: UnitSet): UnitSet {
  return select(one, other, (a, b) => a && !b)
}

/** Cuts a set into parts that can be sent. */
export function* partsOf(jobId: JobId, units: UnitSet): Generator<UnitSet, void, void> {
  const part: UnitId[] = []
  for (const unitId of unitIdsIn(jobId, units)) {
    part.push(unitId)
    if (part.length === UNIT_SET_COUNT_MAX) yield unitSetOf(part.splice(0))
  }
  if (part.length > 0) yield unitSetOf(part)
}

const slotTable = shape.table(shape.list(shape.integer(0, ELEMENT_INDEX_MAX + 2), 2 * UNIT_SET_COUNT_MAX), {
  countMax: UNIT_SET_COUNT_MAX,
  keyCharsMax: 15,
})

export const unitSet: Shape<UnitSet> = (value, path) => {
  const units = slotTable(value, path)
  const isValid = ([key, ranges]: [string, readonly number[]]): boolean =>
    /^[1-9]\d{0,6}\.(0|[1-9]\d{0,6})$/.test(key) &&
    ranges.length > 0 &&
    ranges.length % 2 === 0 &&
    ranges.every((bound, at) => bound > (ranges[at - 1] ?? -1))
  if (!Object.entries(units).every(isValid) || countUnits(units) > UNIT_SET_COUNT_MAX)
    throw shape.malformed(path, `at most ${UNIT_SET_COUNT_MAX} units`)
  return units
}

function placeOf(unitId: UnitId): { readonly key: string; readonly slot: number } {
  const { jobId, attempt, index } = parseUnitId(unitId)!
  return { key: `${attempt}.${index}`, slot: (parseElementId(jobId)?.element ?? -1) + 1 }
}

function rangesOf(slots: readonly number[]): number[] {
  const ranges: number[] = []
  for (const slot of slots.toSorted((one, other) => one - other))
    if (slot <= (ranges.at(-1) ?? -1)) ranges[ranges.length - 1] = slot + 1
    else ranges.push(slot, slot + 1)
  return ranges
}

/** Counts the bounds that are at most `slot`. The count is odd inside a range. */
function countUpTo(ranges: readonly number[], slot: number): number {
  let [low, high] = [0, ranges.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (ranges[middle]! <= slot) low = middle + 1
    else high = middle
  }
  return low
}

/** Adds one range by a search, because replaying a log does so for each element. */
function withRange(ranges: readonly number[], [start = 0, end = 0]: readonly number[]): number[] {
  const [before, upTo] = [countUpTo(ranges, start - 1), countUpTo(ranges, end)]
  return ranges.toSpliced(before, upTo - before, ...(before % 2 === 0 ? [start] : []), ...(upTo % 2 === 0 ? [end] : []))
}

type Rule = (isInOne: boolean, isInOther: boolean) => boolean

function select(one: UnitSet, other: UnitSet, rule: Rule): UnitSet {
  const selected = Object.entries(one).map(([key, ranges]) => [key, combine(ranges, other[key], rule)] as const)
  return Object.fromEntries(selected.filter(([, ranges]) => ranges.length > 0))
}

function combine(one: readonly number[] | undefined, other: readonly number[] | undefined, rule: Rule): number[] {
  const ranges: number[] = []
  let [atOne, atOther] = [0, 0]
  for (;;) {
    const bound = Math.min(one?.[atOne] ?? Infinity, other?.[atOther] ?? Infinity)
    if (bound === Infinity) return ranges
    if (one?.[atOne] === bound) atOne++
    if (other?.[atOther] === bound) atOther++
    if (rule(atOne % 2 === 1, atOther % 2 === 1) !== (ranges.length % 2 === 1)) ranges.push(bound)
  }
}
