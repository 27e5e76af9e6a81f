import { keyOf, type Column, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'

/**
 * The number of hash slots per row. It keeps the load factor at or below 2/3, so that a lookup inspects two or three
 * slots.
 */
const SLOTS_PER_ROW = 1.5

/**
 * A hash index from peer id to row, using open addressing with linear probing (Knuth, The Art of Computer Programming
 * 3, section 6.4, algorithms L and R). A slot takes two bytes because keys are read from the rows. The bits that
 * the row number leaves over hold part of the key, so that a lookup rarely reads another peer's row.
 */
export class PeerIndex {
  /** Each slot holds a row number plus one under `#rowMask`, and key bits above it. An empty slot is 0. */
  #slots = new Uint16Array(0)
  #rowMask = 0

  /** Reindexes the first `count` rows. The index is sized for `rows.length`, which must be 1 to `ROW_COUNT_MAX`. */
  rebuild(rows: Column, count: number): void {
    this.#slots = new Uint16Array(Math.ceil(rows.length * SLOTS_PER_ROW))
    this.#rowMask = -1 >>> Math.clz32(rows.length)
    for (let row = 0; row < count; row++) this.add(rows.at(row)!, row)
  }

  /** Returns the peer's row, or -1. `key` must be `peerKey(peer)`. Without a peer, any row with that key matches. */
  rowOf(peer: PeerId | undefined, key: number, rows: Column): number {
    const slots = this.#slots
    if (slots.length === 0) return -1
    for (let slot = this.#firstSlot(key); slots[slot] !== 0; slot = this.#after(slot)) {
      if (((slots[slot]! ^ key) & ~this.#rowMask & ROW_COUNT_MAX) !== 0) continue
      const row = this.#rowIn(slot)
      const held = rows.at(row)!
      if (keyOf(held) === key && (held.peer === peer || peer === undefined)) return row
    }
    return -1
  }

  add(descriptor: Descriptor, row: number): void {
    let slot = this.#firstSlot(keyOf(descriptor))
    while (this.#slots[slot] !== 0) slot = this.#after(slot)
    this.#slots[slot] = this.#entryOf(descriptor, row)
  }

  /** Records that two peers have exchanged rows. */
  swap(one: Descriptor, oneRow: number, other: Descriptor, otherRow: number): void {
    const oneSlot = this.#slotOf(one, oneRow)
    const otherSlot = this.#slotOf(other, otherRow)
    this.#slots[oneSlot] = this.#entryOf(one, otherRow)
    this.#slots[otherSlot] = this.#entryOf(other, oneRow)
  }

  /** Removes a row from the index. Call it before clearing the row. */
  remove(row: number, rows: Column): void {
    const slots = this.#slots
    let hole = this.#slotOf(rows.at(row)!, row)
    // Shift displaced entries back into the hole, because a lookup stops at the first empty slot.
    for (let slot = this.#after(hole); slots[slot] !== 0; slot = this.#after(slot)) {
      const home = this.#firstSlot(keyOf(rows.at(this.#rowIn(slot))!))
      if (this.#distance(home, slot) < this.#distance(hole, slot)) continue
      slots[hole] = slots[slot]!
      hole = slot
    }
    slots[hole] = 0
  }

  #entryOf(descriptor: Descriptor, row: number): number {
    return (keyOf(descriptor) & ~this.#rowMask) | (row + 1)
  }

  #rowIn(slot: number): number {
    return (this.#slots[slot]! & this.#rowMask) - 1
  }

  #slotOf(descriptor: Descriptor, row: number): number {
    let slot = this.#firstSlot(keyOf(descriptor))
    while (this.#rowIn(slot) !== row) slot = this.#after(slot)
    return slot
  }

  /** Returns the first slot to try. Keys in a cell share a prefix, so Fibonacci hashing spreads them out. */
  #firstSlot(key: number): number {
    return Math.floor(((Math.imul(key, 0x9e3779b1) >>> 0) / 0x1_0000_0000) * this.#slots.length)
  }

  #after(slot: number): number {
    return slot + 1 === this.#slots.length ? 0 : slot + 1
  }

  #distance(from: number, to: number): number {
    return from <= to ? to - from : to - from + this.#slots.length
  }
}

/** The maximum number of rows that a two-byte slot can address. */
export const ROW_COUNT_MAX = 0xffff
