import { Occupied } from './occupied.ts'
import * as layout from './rows.ts'

const { AT, NONE } = layout

/**
 * The order of the current millisecond: a chain of rows for each of its ticks. The rows stay in their bucket; one is told by where it begins
 * there, and has the next of its chain in place of its time.
 */
export class Instant {
  readonly #occupied = new Occupied()
  /** First and last row of each tick, side by side. */
  readonly #ends: Int32Array

  constructor(slotsCount: number) {
    this.#ends = new Int32Array(2 * slotsCount).fill(NONE)
  }

  append(slot: number, rows: Int32Array, base: number): void {
    const ends = this.#ends
    const last = ends[2 * slot + 1]!
    ends[2 * slot + 1] = base
    rows[base + NEXT] = NONE
    if (last !== NONE) rows[last + NEXT] = base
    else {
      ends[2 * slot] = base
      this.#occupied.add(slot)
    }
  }

  /** The first slot at or after `from` that has rows, or -1. */
  seek(from: number): number {
    return this.#occupied.seek(from)
  }

  /** Takes the first row of a slot that has one. */
  shift(slot: number, rows: Int32Array): number {
    const ends = this.#ends
    const base = ends[2 * slot]!
    const next = rows[base + NEXT]!
    ends[2 * slot] = next
    if (next === NONE) {
      ends[2 * slot + 1] = NONE
      this.#occupied.remove(slot)
    }
    return base
  }
}

const NEXT = AT
