import type { PeerId } from '../../../overlay/index.ts'
import { NODES_MAX } from '../base/index.ts'
import { isFinal } from './events.ts'
import { isActive, type JobView } from './job-view.ts'
import { runningUnits } from './size.ts'

/**
 * Nodes that a job lacks. One that waits lacks one for each of its units, and takes them together or not at all. One that runs may be to have more units:
 * each of these joins it by itself, as soon as there is a node for it.
 */
export interface Shortfall {
  /** The index of the first unit that lacks one, and how many there are. */
  readonly first: number
  readonly count: number
  /** Fewer are no use. */
  readonly countMin: number
  /** Since when it looks for them, in Unix time. */
  readonly sinceMs: number
  /** Nodes that run a unit of it already. */
  readonly taken: ReadonlySet<PeerId>
}

export function shortfallOf({ placement, units, growth, waitingSinceMs }: JobView): Shortfall {
  if (placement !== 'placed')
    return { first: 0, count: units.length, countMin: units.length, sinceMs: waitingSinceMs, taken: NONE }
  const busy = units.filter(({ state }) => state !== 'exited')
  return {
    first: units.length,
    count: Math.min(growth?.count ?? 0, NODES_MAX - units.length),
    countMin: 1,
    sinceMs: growth?.sinceMs ?? waitingSinceMs,
    taken: new Set(busy.map(({ node }) => node!)),
  }
}

/** Whether a job that runs is to have more units. None joins it once those that it has are over; a reservation goes on without any. */
export function isGrowing(view: JobView): boolean {
  return view.growth !== undefined && isActive(view) && (view.reserved !== undefined || runningUnits(view).length > 0)
}

const NONE: ReadonlySet<PeerId> = new Set()

/** Whether it is to be given nodes as soon as there are some: its first, or more. */
export function needsNodes(view: JobView): boolean {
  return isUnplaced(view) ? !view.cancelling && !view.held : isGrowing(view)
}

export function isUnplaced(view: JobView): boolean {
  return !isFinal(view.state) && view.placement !== 'placed'
}
