import type { PeerId } from '../../../overlay/index.ts'
import { NODES_MAX } from '../base/index.ts'
import { isFinal } from './events.ts'
import { isActive, type JobView } from './job-view.ts'
import { runningUnits } from './size.ts'
import { vacanciesOf } from './service-state.ts'

/**
 * The nodes that a job still needs. A waiting job needs one per unit, all at once. A growing job adds units one by one
 * as nodes become available.
 */
export interface Shortfall {
  /** The index of the first unit without a node. */
  readonly first: number
  readonly count: number
  /** The fewest nodes that the job can use. */
  readonly countMin: number
  /** When the job started to wait for these nodes, in Unix time. */
  readonly sinceMs: number
  /** The nodes that already run a unit of the job. */
  readonly taken: ReadonlySet<PeerId>
}

export function shortfallOf(view: JobView): Shortfall {
  const { placement, units, growth, waitingSinceMs } = view
  if (placement !== 'placed')
    return { first: 0, count: units.length, countMin: units.length, sinceMs: waitingSinceMs, taken: NONE }
  const busy = units.filter(({ state }) => state !== 'exited')
  return {
    first: units.length,
    count: Math.min(growth?.count ?? 0, NODES_MAX - units.length),
    countMin: 1,
    sinceMs: growth?.sinceMs ?? waitingSinceMs,
    taken: new Set(busy.map(({ node }) => node!)),
    ...(view.description.service && {
      first: vacanciesOf(view)[0]?.index ?? units.length,
      count: 1,
      taken: new Set(runningUnits(view).map(({ node }) => node!)),
    }),
  }
}

/** Returns whether an active job has units to add. A job must still have a running unit; a reservation need not. */
export function isGrowing(view: JobView): boolean {
  if (view.description.service) return isActive(view) && vacanciesOf(view).length > 0
  return view.growth !== undefined && isActive(view) && (view.reserved !== undefined || runningUnits(view).length > 0)
}

const NONE: ReadonlySet<PeerId> = new Set()

/** Returns whether the job should be given nodes now, either to start or to grow. */
export function needsNodes(view: JobView): boolean {
  return isUnplaced(view) ? !view.cancelling && !view.held : isGrowing(view)
}

export function isUnplaced(view: JobView): boolean {
  return !isFinal(view.state) && view.placement !== 'placed'
}

/** Compares jobs by priority, then by waiting time. */
export function inTurn({ view: one }: { readonly view: JobView }, { view: other }: { readonly view: JobView }): number {
  const difference = (other.description.priority ?? 0) - (one.description.priority ?? 0)
  return difference || shortfallOf(one).sinceMs - shortfallOf(other).sinceMs
}
