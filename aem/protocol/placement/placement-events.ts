import type { Modification } from '../actions/index.ts'
import { shorten, type LeaseTerms } from '../base/index.ts'
import {
  EXIT_CODES,
  isFinal,
  isActive,
  isGrowing,
  outcomeOf,
  type JobEventPayload,
  type JobView,
} from '../model/index.ts'

/** The units placed together in one round: those of `attempt`, from index `first` on. */
export interface PlacementGroup {
  readonly attempt: number
  readonly first: number
  /** Set if the round moves a reservation to a new period. */
  readonly modification?: Modification
}

export interface Confirmed {
  /** Why a node did not confirm, if one did not. */
  readonly reason: string | undefined
  /** The indexes of the confirmed units. Those in `leased` hold a lease of `leaseMs`. */
  readonly units: readonly number[]
  readonly leased: ReadonlySet<number>
  readonly leaseMs: number | undefined
  /** What each confirming worker has promised. */
  readonly terms: readonly LeaseTerms[]
}

/** Returns the event that commits or aborts an attempt after the confirmation round. */
export function decided(view: JobView, confirmed: Confirmed): JobEventPayload | undefined {
  if (view.placement !== 'matched') return undefined
  if (view.cancelling) return { type: 'ended', ...outcomeOf(view) }
  if (confirmed.reason !== undefined) return { type: 'queued', reason: shorten(confirmed.reason) }
  return { type: 'placed', attempt: view.attempt, ...leasesOf(confirmed), ...termsOf(confirmed) }
}

/**
 * Returns the event that ends a round of growth. Confirmed units join if the job still needs them and is still running.
 */
export function joined(view: JobView, { attempt }: PlacementGroup, confirmed: Confirmed): JobEventPayload | undefined {
  const units = confirmed.units.slice(0, isGrowing(view) ? view.growth!.count : 0)
  if (units.length > 0) return { type: 'joined', attempt, units, ...leasesOf({ ...confirmed, units }) }
  return { type: 'delayed', reason: shorten(confirmed.reason ?? 'no more units are needed') }
}

/** Returns the final event for a reservation that cannot be made, or a job whose reservation cannot be used. */
export function rejected(view: JobView, reason: string): JobEventPayload | undefined {
  if (view.placement !== 'none' || view.cancelling || isFinal(view.state)) return undefined
  return { type: 'ended', state: 'cancelled', exitCode: EXIT_CODES.neverStarted, reason }
}

/** Returns the event that moves a reservation if all nodes confirmed, or that aborts the move. */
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

/** Combines the workers' terms. A gang can be waited for only as long as each of its workers keeps its unit. */
function termsOf({ terms }: Confirmed): { terms?: LeaseTerms } {
  const frozenMsMax = Math.min(...terms.map((one) => one.frozenMsMax ?? 0))
  const limit = terms.length > 0 && frozenMsMax > 0 && { frozenMsMax }
  if (terms.some(({ isAwaited }) => isAwaited)) return { terms: { isAwaited: true, ...limit } }
  return limit ? { terms: limit } : {}
}

/** Returns the fields with which `placed` and `joined` record leases. */
export function leasesOf({ units, leased, leaseMs }: Confirmed): { leaseMs?: number; unleased?: readonly number[] } {
  const unleased = units.filter((index) => !leased.has(index))
  if (leaseMs === undefined || unleased.length === units.length) return {}
  return { leaseMs, ...(unleased.length > 0 && { unleased }) }
}
