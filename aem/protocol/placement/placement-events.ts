import type { Modification } from '../actions/index.ts'
import { shorten } from '../base/index.ts'
import {
  EXIT_CODES,
  isFinal,
  isActive,
  isGrowing,
  outcomeOf,
  type JobEventPayload,
  type JobView,
} from '../model/index.ts'

/** Units that are given nodes together: those of this attempt from this index on. */
export interface PlacementGroup {
  readonly attempt: number
  readonly first: number
  /** Of a reservation that is to have another time. */
  readonly modification?: Modification
}

export interface Confirmed {
  /** Why one node did not confirm. */
  readonly reason: string | undefined
  /** The indexes of those that are bound, and of those that hold a lease of this length. */
  readonly units: readonly number[]
  readonly leased: ReadonlySet<number>
  readonly leaseMs: number | undefined
}

/** The end of an attempt that all its nodes were asked to confirm. */
export function decided(view: JobView, confirmed: Confirmed): JobEventPayload | undefined {
  if (view.placement !== 'matched') return undefined
  if (view.cancelling) return { type: 'ended', ...outcomeOf(view) }
  if (confirmed.reason !== undefined) return { type: 'queued', reason: shorten(confirmed.reason) }
  return { type: 'placed', attempt: view.attempt, ...leasesOf(confirmed) }
}

/** The same where units were to join a job that runs: who has confirmed does, if it is still wanted and others of the job still run. */
export function joined(view: JobView, { attempt }: PlacementGroup, confirmed: Confirmed): JobEventPayload | undefined {
  const units = confirmed.units.slice(0, isGrowing(view) ? view.growth!.count : 0)
  if (units.length > 0) return { type: 'joined', attempt, units, ...leasesOf({ ...confirmed, units }) }
  return { type: 'delayed', reason: shorten(confirmed.reason ?? 'no more units are needed') }
}

/** A reservation that cannot be had, or a job that was to run in one that is over. */
export function rejected(view: JobView, reason: string): JobEventPayload | undefined {
  if (view.placement !== 'none' || view.cancelling || isFinal(view.state)) return undefined
  return { type: 'ended', state: 'cancelled', exitCode: EXIT_CODES.neverStarted, reason }
}

/** A reservation has its new time once all of its nodes have confirmed that, and none was lost meanwhile. */
export function moved(
  view: JobView,
  { first, modification }: PlacementGroup,
  reason: string | undefined,
): JobEventPayload | undefined {
  const units = view.units.slice(first).filter(({ state }) => state === 'waiting')
  if (!isActive(view) || units.length === 0) return undefined
  if (reason !== undefined) return { type: 'delayed', reason: shorten(reason) }
  return { type: 'moved', units: units.map(({ index }) => index), ...modification! }
}

function leasesOf({ units, leased, leaseMs }: Confirmed): { leaseMs?: number; unleased?: readonly number[] } {
  const unleased = units.filter((index) => !leased.has(index))
  if (leaseMs === undefined || unleased.length === units.length) return {}
  return { leaseMs, ...(unleased.length > 0 && { unleased }) }
}
