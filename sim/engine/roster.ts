import assert from 'node:assert'
import type { PeerId } from '../../overlay/env/index.ts'

/**
 * Maps node indexes to peer ids and back. Every message that is not a reply needs a lookup by id, and cache misses
 * dominate its cost. A `Map` touches the id's hash, a bucket and an entry. This table touches the id, one slot, and one
 * entry of `ids`, which is compared by pointer.
 */
export class Roster {
  readonly ids: PeerId[] = []
  /** An open-addressing table of node indexes, at most half full. */
  #slots = new Int32Array(SLOTS_START).fill(EMPTY)
  #mask = SLOTS_START - 1
  /** Replaces the table if too many ids collide in the characters that are hashed. */
  #map: Map<PeerId, number> | undefined

  /** Adds a new id and returns its index. */
  add(id: PeerId): number {
    assert(this.indexOf(id) < 0, `two nodes have the id ${id}`)
    const index = this.ids.length
    this.ids.push(id)
    if (this.#map !== undefined) this.#map.set(id, index)
    else {
      if (2 * this.ids.length > this.#slots.length) this.#grow()
      this.#place(id, index)
    }
    return index
  }

  /** Returns a node's index, or -1. */
  indexOf(id: PeerId): number {
    if (this.#map !== undefined) return this.#map.get(id) ?? EMPTY
    const slots = this.#slots
    const mask = this.#mask
    for (let slot = wordOf(id) & mask; ; slot = (slot + 1) & mask) {
      const index = slots[slot]!
      if (index < 0 || this.ids[index] === id) return index
    }
  }

  #place(id: PeerId, index: number): void {
    let slot = wordOf(id) & this.#mask
    let probesCount = 0
    while (this.#slots[slot]! >= 0) {
      slot = (slot + 1) & this.#mask
      if (++probesCount === PROBES_MAX) {
        this.#map = new Map(this.ids.map((each, at) => [each, at]))
        return
      }
    }
    this.#slots[slot] = index
  }

  #grow(): void {
    const count = 4 * this.#slots.length
    this.#slots = new Int32Array(count).fill(EMPTY)
    this.#mask = count - 1
    for (let index = 0; index < this.ids.length - 1 && this.#map === undefined; index++)
      this.#place(this.ids[index]!, index)
  }
}

/** Hashes the six characters after the common prefix. In random ids they carry 35 bits. */
function wordOf(id: PeerId): number {
  const low = (id.charCodeAt(8) << 12) ^ (id.charCodeAt(9) << 6) ^ id.charCodeAt(10)
  const high = (id.charCodeAt(11) << 12) ^ (id.charCodeAt(12) << 6) ^ id.charCodeAt(13)
  const word = Math.imul(low, 0x9e3779b1) ^ Math.imul(high, 0x85ebca6b)
  return word ^ (word >>> 15)
}

const EMPTY = -1
const SLOTS_START = 64
/**
 * The number of probes after which the table is replaced by a `Map`. At 50% load, so many mean that the ids differ only
 * outside the hashed characters.
 */
const PROBES_MAX = 256
