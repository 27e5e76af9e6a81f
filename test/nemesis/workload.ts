import type { Rng } from '../../overlay/index.ts'
import type { Violation } from './checks.ts'
import type { Grid } from './grid.ts'
import type { History } from './history.ts'
import type { Member } from './member.ts'

export interface Context {
  readonly seed: number
  readonly grid: Grid
  readonly history: History
}

/** A user who repeats one step. */
export interface Client {
  readonly member: Member
  readonly pauseMs: number
  /** Whether a step may wait for one particular other machine, or for its locks or leases to expire. */
  readonly needsOthers?: boolean
  /** Takes the step with this number, from 1. Returns whether the grid served it. */
  step(turn: number, rng: Rng): Promise<boolean>
}

export interface Workload {
  readonly clients: readonly Client[]
  /** Compares the history with the state of the healed grid, once the clients have stopped. It can be repeated. */
  check(): AsyncIterable<Violation> | Iterable<Violation>
  /** Damages the real state without recording it, so that `check` must fail. */
  plant?(): Promise<unknown>
}
