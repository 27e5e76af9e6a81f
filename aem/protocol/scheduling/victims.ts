import type { NodeState } from './backfill.ts'
import { openFrom } from './closures.ts'
import type { Order } from './queue-order.ts'
import { fits, minus, plus, type Occupied, type Resources, type UnitRequest } from './request.ts'

/**
 * Which units would have to be stopped so that those start now who wait in this order. Each takes what is free, then the room of units that leave
 * anyway, then that of lower priorities: the lowest first, and of equals the youngest, which loses least. Of these as many are spared again as
 * can be, the most valuable first. Nobody passes one for whom no room can be made: what is freed behind him would be kept for him.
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
    const victims = fewestOf(lesser, minus(request, free))
    if (victims === undefined) break
    isFreeNow &&= victims.length === 0
    if (!isFreeNow) preemptions.push({ request, victims })
    free = minus(victims.reduce<Resources>(plus, free), request)
    left = left.filter((unit) => !victims.includes(unit))
  }
  return preemptions
}

/** A unit that could begin anew. */
export interface Preemptible extends Occupied {
  readonly priority: number
  /** It is being stopped already, or saved for that. */
  readonly isLeaving: boolean
}

export interface Preemption {
  readonly request: UnitRequest
  /** None where what is freed for those before it is enough for it, too. */
  readonly victims: readonly Preemptible[]
}

/** The first of these units that together have what is lacking, without those that are not needed for it; nothing where all are too few. */
function fewestOf(units: readonly Preemptible[], shortfall: Resources): readonly Preemptible[] | undefined {
  let freed = units.reduce<Resources>(plus, { cores: 0, memoryBytes: 0 })
  if (!fits(shortfall, freed)) return undefined
  return units.toReversed().filter((unit) => {
    if (!fits(shortfall, minus(freed, unit))) return true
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
