import assert from 'node:assert'
import { RoostError } from '../../../overlay/error/index.ts'
import { Buckets } from './buckets.ts'
import { PayloadPool } from './payload-pool.ts'
import { PrefetchList, type Prefetch } from './prefetch.ts'
import { TickWheel } from './tick-wheel.ts'
import { SlotBitmap } from './slot-bitmap.ts'
import * as layout from './rows.ts'

const { AT, CELL, INCARNATION, NONE, ORIGIN, ROW, TARGET, WHAT } = layout

/**
 * Pending events, ordered by time and then by insertion.
 *
 * This is a hierarchical timing wheel (Varghese and Lauck, "Hashed and Hierarchical Timing Wheels", 1987, scheme 7).
 * The lowest wheel has a slot per tick of the current millisecond (see clock.ts), the next has a slot per turn of the
 * lowest, and so on. An event goes into the finest wheel whose current turn contains it, and cascades down when time
 * reaches its slot. Adding and taking are O(1), whereas a heap pays a cache miss per level. Ties need no sequence
 * number: slots are FIFO, and a slot cascades before anything can be added directly to its destination.
 *
 * Slots of the coarse wheels are buckets that are read sequentially. The rows of the current millisecond are few enough
 * to be linked in place. An event takes 24 bytes, plus a cell if it has a payload.
 */
export class EventQueue {
  /** The time of the event last taken. */
  atTicks = 0
  /** The kind of the event last taken. */
  kind = 0
  /** The target node of the event last taken. */
  target = 0
  /** The target incarnation of the event last taken. */
  incarnation = 0
  /** The node that caused the event last taken. */
  origin = 0
  /** The channel of the event last taken. */
  channel = 0
  #cell = NONE
  #count = 0
  readonly #countMax: number

  /** The start of the top wheel's current turn. `#cursor` is the time within that turn. */
  #epochTicks = 0
  #cursor = 0
  readonly #tickWheel = new TickWheel(SLOTS)
  /** The slots of both coarse wheels, followed by overflow buckets for later turns of the top wheel. */
  readonly #buckets = new Buckets(2 * SLOTS)
  readonly #turns = new SlotBitmap()
  readonly #turnsOfTurns = new SlotBitmap()
  /** The overflow bucket of each future turn that has events. `#spare` lists unused ones. */
  readonly #later = new Map<number, number>()
  readonly #spare: number[] = []
  readonly #cells = new PayloadPool()

  readonly #upcoming: PrefetchList

  constructor(countMax: number, prefetch: Prefetch = () => 0) {
    this.#countMax = countMax
    this.#upcoming = new PrefetchList(prefetch)
  }

  get count(): number {
    return this.#count
  }

  /** The payload of the event last taken. It can be read only once. */
  get payload(): unknown {
    const cell = this.#cell
    this.#cell = NONE
    return this.#cells.take(cell)
  }

  /**
   * Adds an event, which must not be earlier than the last one taken. Throws `BUSY` if `countMax` events are pending,
   * which usually means that a protocol sends faster than the network delivers.
   */
  add(
    atTicks: number,
    kind: number,
    target: number,
    incarnation: number,
    origin: number,
    channel: number,
    payload: unknown,
  ): void {
    if (this.#count === this.#countMax) this.#refuse()
    this.#count++
    const what = kind | (channel << KIND_BITS)
    const cell = this.#cells.put(payload)
    const offset = atTicks - this.#epochTicks
    if (offset < TURN_TICKS) {
      assert(offset >= this.#cursor, 'an event was scheduled in the past')
      this.#drop(offset, what, target, incarnation, origin, cell)
    } else {
      const turn = Math.floor(atTicks / TURN_TICKS)
      this.#buckets.append(this.#bucketOf(turn), atTicks - turn * TURN_TICKS, what, target, incarnation, origin, cell)
    }
  }

  /** Loads the next event into the fields `atTicks` to `payload`. Returns false if none is due by `untilTicks`. */
  take(untilTicks: number): boolean {
    if (this.#count === 0) return false
    for (;;) {
      const slot = this.#tickWheel.seek(this.#cursor & SLOT_MASK)
      if (slot >= 0) {
        const offset = (this.#cursor & ~SLOT_MASK) | slot
        const atTicks = this.#epochTicks + offset
        if (atTicks > untilTicks) return false
        this.atTicks = atTicks
        this.#cursor = offset
        this.#read(this.#tickWheel.shift(slot, this.#buckets.rows))
        return true
      }
      if (!this.#turn(untilTicks)) return false
    }
  }

  #read(base: number): void {
    const { rows } = this.#buckets
    const what = rows[base + WHAT]!
    this.kind = what & KIND_MASK
    this.channel = what >>> KIND_BITS
    this.target = rows[base + TARGET]!
    this.incarnation = rows[base + INCARNATION]!
    this.origin = rows[base + ORIGIN]!
    this.#cell = rows[base + CELL]!
    this.#count--
  }

  #drop(offset: number, what: number, target: number, incarnation: number, origin: number, cell: number): void {
    const differing = offset ^ this.#cursor
    const isFar = differing >= SLOTS * SLOTS
    const slot = (offset >>> (isFar ? 2 * SLOT_BITS : SLOT_BITS)) & SLOT_MASK
    const base = this.#buckets.append(isFar ? SLOTS + slot : slot, offset, what, target, incarnation, origin, cell)
    if (isFar) this.#turnsOfTurns.add(slot)
    else if (differing >= SLOTS) this.#turns.add(slot)
    else this.#tickWheel.append(offset & SLOT_MASK, this.#buckets.rows, base)
  }

  /** Advances to the next non-empty slot of a coarser wheel and cascades it into the finer ones. */
  #turn(untilTicks: number): boolean {
    const cursor = this.#cursor
    const spent = (cursor >>> SLOT_BITS) & SLOT_MASK
    this.#buckets.clear(spent)
    let slot = this.#turns.seek(spent)
    if (slot >= 0) {
      const start = ((cursor >>> (2 * SLOT_BITS)) << (2 * SLOT_BITS)) | (slot << SLOT_BITS)
      if (this.#epochTicks + start > untilTicks) return false
      this.#cursor = start
      this.#turns.remove(slot)
      this.#enter(slot)
      return true
    }
    slot = this.#turnsOfTurns.seek(cursor >>> (2 * SLOT_BITS))
    if (slot < 0) return this.#nextTurn(untilTicks)
    const start = slot << (2 * SLOT_BITS)
    if (this.#epochTicks + start > untilTicks) return false
    this.#cursor = start
    this.#turnsOfTurns.remove(slot)
    this.#scatter(SLOTS + slot)
    return true
  }

  #nextTurn(untilTicks: number): boolean {
    let turn = Infinity
    for (const candidate of this.#later.keys()) if (candidate < turn) turn = candidate
    if (turn * TURN_TICKS > untilTicks) return false
    this.#epochTicks = turn * TURN_TICKS
    this.#cursor = 0
    const bucket = this.#later.get(turn)!
    this.#later.delete(turn)
    this.#scatter(bucket)
    this.#spare.push(bucket)
    return true
  }

  /** Makes a bucket the current millisecond and prefetches for its events. */
  #enter(bucket: number): void {
    const buckets = this.#buckets
    const upcoming = this.#upcoming
    const { rows } = buckets
    for (let block = buckets.firstOf(bucket); block !== NONE; block = buckets.after(block)) {
      const end = buckets.endOf(block)
      for (let base = buckets.startOf(block); base < end; base += ROW) {
        this.#tickWheel.append(rows[base + AT]! & SLOT_MASK, rows, base)
        upcoming.add(rows[base + TARGET]!, this.#cells.numberIn(rows[base + CELL]!))
      }
    }
    upcoming.flush()
  }

  #scatter(bucket: number): void {
    const buckets = this.#buckets
    for (let block = buckets.firstOf(bucket); block !== NONE; block = buckets.shift(bucket)) {
      const { rows } = buckets
      const end = buckets.endOf(block)
      for (let base = buckets.startOf(block); base < end; base += ROW)
        this.#drop(
          rows[base + AT]!,
          rows[base + WHAT]!,
          rows[base + TARGET]!,
          rows[base + INCARNATION]!,
          rows[base + ORIGIN]!,
          rows[base + CELL]!,
        )
    }
  }

  /** Returns the overflow bucket for a future turn of the top wheel. */
  #bucketOf(turn: number): number {
    let bucket = this.#later.get(turn)
    if (bucket === undefined) this.#later.set(turn, (bucket = this.#spare.pop() ?? this.#buckets.open()))
    return bucket
  }

  #refuse(): never {
    throw new RoostError('BUSY', `${this.#countMax} simulated events are pending at once`, {
      data: { countMax: this.#countMax },
      hint: 'check for a protocol that floods the network, or raise `eventsPendingMax`',
    })
  }
}

const SLOT_BITS = 10
const SLOTS = 1 << SLOT_BITS
const SLOT_MASK = SLOTS - 1
/** One turn of the top wheel: 2^30 ticks, about 17 minutes. */
const TURN_TICKS = 2 ** (3 * SLOT_BITS)

/** The number of bits for an event's kind, which is packed into one integer with its channel. */
const KIND_BITS = 4
const KIND_MASK = (1 << KIND_BITS) - 1
