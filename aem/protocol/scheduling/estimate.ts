import { endOf, endsOf, GUESS_MS_MAX, planStarts, type End, type NodeState } from './backfill.ts'
import { openFrom } from './closures.ts'
import { listed } from './queue-order.ts'
import { fits, minus, plus, assignGpus, type UnitRequest } from './request.ts'

export interface Estimate {
  readonly unitId: string
  /** The expected start if all units run to their limits, or undefined if none is foreseeable. */
  readonly startMs: number | undefined
  /** When this node will have the resources. It is before `startMs` if the unit waits for its gang's other nodes. */
  readonly roomAtMs: number | undefined
  /** Whether the time depends on a unit without a time limit. */
  readonly isGuess: boolean
  /** The number of units ahead, including those that start now. */
  readonly aheadCount: number
}

export interface Forecast extends Estimate {
  /** When the resources will be free if some units ahead start elsewhere. Absent if that depends on a guess. */
  readonly likelyAtMs?: number
}

/**
 * Adds a likely time to each estimate. A job waits at several nodes and starts on one, so counting all jobs ahead would
 * overstate a wait several times. If each starts here with a chance of 25%, this counts every fourth.
 */
export function forecastStarts(
  order: readonly UnitRequest[],
  node: NodeState,
  chanceOf: (unitId: string) => number,
): Forecast[] {
  let sumPercent = 0
  const startsHere = (unitId: string): boolean => {
    sumPercent = (sumPercent % 100) + chanceOf(unitId)
    return sumPercent >= 100
  }
  const likely = estimateStarts(order, node, startsHere)
  return estimateStarts(order, node).map((estimate, index) => {
    const { roomAtMs, isGuess } = likely[index]!
    return roomAtMs === undefined || isGuess ? estimate : { ...estimate, likelyAtMs: roomAtMs }
  })
}

/**
 * Estimates each unit's start, assuming no new arrivals, no future backfill, and that every unit runs to its limit.
 * Backfill may make a start earlier, and a higher-ranked arrival may make it later.
 */
export function estimateStarts(
  order: readonly UnitRequest[],
  node: NodeState,
  startsHere: (unitId: string) => boolean = () => true,
): Estimate[] {
  const { nowMs } = node
  const { starts } = planStarts(listed(order), node)
  const startsNow = new Set(starts.map(({ unitId }) => unitId))
  const ends = endsOf(node.running, nowMs)
  let free = node.free
  for (const request of starts) {
    free = minus(free, request)
    insert(ends, endOf(request, nowMs))
  }
  let availableAtMs = nowMs
  let isGuess = false
  return order.map((request, aheadCount): Estimate => {
    const { unitId } = request
    if (startsNow.has(unitId)) return { unitId, startMs: nowMs, roomAtMs: nowMs, isGuess: false, aheadCount }
    let endCount = 0
    let resources = free
    while (endCount < ends.length && !fits(request, resources)) resources = plus(resources, ends[endCount++]!)
    const waited = ends.slice(0, endCount)
    const atMs = openFrom(request, Math.max(availableAtMs, waited.at(-1)?.atMs ?? nowMs), node.closures)
    const startMs = openFrom(request, Math.max(atMs, request.notBeforeMs ?? nowMs), node.closures)
    if (!fits(request, resources) || startMs === Infinity)
      return { unitId, startMs: undefined, roomAtMs: undefined, isGuess, aheadCount }
    const isGuessed = isGuess || waited.some((end) => end.isGuess)
    // Backfill reserves nothing further ahead than this, so such a gang does not delay later units.
    if ((request.notBeforeMs ?? nowMs) - nowMs <= GUESS_MS_MAX && startsHere(unitId)) {
      ends.splice(0, endCount)
      const assigned = assignGpus(request, resources)
      free = minus(resources, assigned)
      insert(ends, endOf(assigned, startMs))
      availableAtMs = atMs
      isGuess = isGuessed
    }
    return { unitId, startMs, roomAtMs: atMs, isGuess: isGuessed, aheadCount }
  })
}

/** Inserts an end in time order. The list is short, because each unit takes at least one core. */
function insert(ends: End[], end: End): void {
  let low = 0
  let high = ends.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (ends[middle]!.atMs <= end.atMs) low = middle + 1
    else high = middle
  }
  ends.splice(low, 0, end)
}
