import type { Demand, Resources } from '../scheduling/index.ts'

/** The record through which the daemons on one machine, each in its own grid, divide it. Times are Unix milliseconds. */
export interface MachineLedger {
  /** The machine's cores and memory. */
  readonly hardware: Resources
  /** The other daemons' entries, as last read. */
  readonly others: readonly GridClaims[]
  /** Rereads `others` and runs `decide`, while no other daemon can. Returns its refusal, or why it could not run. */
  exclusively(decide: () => string | undefined): string | undefined
  /** Replaces this daemon's entry. Returns the reason if that fails. */
  publish(own: GridClaims): string | undefined
  /** Calls the listener when `others` changes, and about once a second otherwise. */
  watch(listener: (hasChanged: boolean) => void): void
}

/** What one daemon has taken of a shared machine. */
export interface GridClaims {
  /** The cores and memory that the machine lends to this grid. */
  readonly capacity: Resources
  /** Holds and allocations. */
  readonly units: readonly UnitClaim[]
  readonly reservations: readonly (Resources & { readonly fromMs: number; readonly untilMs: number })[]
  readonly waiting?: WaitingClaim | undefined
}

export interface UnitClaim extends Resources {
  readonly unitId: string
  readonly fromMs: number
  /** When the unit's time limit expires. */
  readonly untilMs?: number | undefined
  readonly isInReservation: boolean
}

/** The first unit in a daemon's queue. */
export interface WaitingClaim extends Demand {
  readonly limitMs?: number | undefined
  /** When the grid last had its turn, or began to wait. */
  readonly sinceMs: number
  /** When the claim lapses unless it is renewed, so that a hung daemon does not keep its turn. */
  readonly expiresMs: number
}
