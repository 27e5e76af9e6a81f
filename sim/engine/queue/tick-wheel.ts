import { SlotBitmap } from './slot-bitmap.ts'
import * as layout from './rows.ts'

const { AT, NONE } = layout

/**
 * The finest timing wheel: one linked list of rows for each tick of the current millisecond. Rows stay in their bucket
 * and are identified by offset. Their time field is reused as the link.
 */
export class TickWheel {
  readonly #occupied = new SlotBitmap()
  /** Two integers per tick: its first and last row. */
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

  /** Returns the first non-empty slot at or after `from`, or -1. */
  seek(from: number): number {
    return this.#occupied.seek(from)
  }

  /** Removes and returns the first row of a non-empty slot. */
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
