import type { NodeState } from './backfill.ts'
import { openFrom, narrowGpusFrom } from './closures.ts'
import type { Order } from './queue-order.ts'
import { fits, minus, plus, assignGpus, type Occupied, type Resources, type UnitRequest } from './request.ts'

/**
 * Chooses the units to preempt so that waiting units can start now. Each waiting unit takes free resources first, then
 * those of units that are already stopping, then those of lower priorities. The lowest priority goes first, and within
 * it the youngest unit, which loses the least work. Unneeded victims are spared, the most valuable first. Planning
 * stops at the first unit that cannot be served, since anything freed for later units would be reserved for it.
 */
export function planPreemptions(order: Order, node: NodeState, preemptible: readonly Preemptible[]): Preemption[] {
  const preemptions: Preemption[] = []
  let left = preemptible.toSorted(compareValues)
  let free = node.free
  let isFreeNow = true
  for (let request = order.next(); request && left.length > 0; request = order.next()) {
    if (openFrom(request, node.nowMs, node.closures) !== node.nowMs) break
    const { priority } = request
    const lesser = left.filter((unit) => unit.isLeaving || unit.priority < priority)
    const needed = narrowGpusFrom(request, node.nowMs, node.closures)
    const victims = fewestOf(lesser, needed, free)
    if (victims === undefined) break
    isFreeNow &&= victims.length === 0
    if (!isFreeNow) preemptions.push({ request, victims })
    free = victims.reduce<Resources>(plus, free)
    free = minus(free, assignGpus(needed, free))
    left = left.filter((unit) => !victims.includes(unit))
  }
  return preemptions
}

/** A running unit that could be restarted elsewhere. */
export interface Preemptible extends Occupied {
  readonly priority: number
  /** Whether the unit is already stopping, or being checkpointed in order to stop. */
  readonly isLeaving: boolean
}

export interface Preemption {
  readonly request: UnitRequest
  /** The units to preempt. Empty if the preemptions for earlier requests free enough. */
  readonly victims: readonly Preemptible[]
}

/**
 * Returns a minimal set of units that covers the shortfall, preferring earlier ones, or undefined if all are not
 * enough.
 */
function fewestOf(
  units: readonly Preemptible[],
  needed: UnitRequest,
  free: Resources,
): readonly Preemptible[] | undefined {
  let freed = units.reduce<Resources>(plus, free)
  if (!fits(needed, freed)) return undefined
  return units.toReversed().filter((unit) => {
    if (!fits(needed, minus(freed, unit))) return true
    freed = minus(freed, unit)
    return false
  })
}

function compareValues(one: Preemptible, other: Preemptible): number {
  return (
    Number(other.isLeaving) - Number(one.isLeaving) ||
    one.priority - other.priority ||
    other.startedAtMs - one.startedAtMs
  )
}
