import type { Descriptor } from '../../../overlay/descriptor/index.ts'
import type { Rng } from '../../../overlay/env/index.ts'
import { KEY_BITS } from '../../../overlay/layout/index.ts'
import { SLOT_BITS, SLOT_SIZE } from '../../../overlay/selection/contacts.ts'
import { Cell, type KnownCell } from '../../../overlay/selection/index.ts'

/** A cell's members and, for each contact slot, the half-open range of candidate nodes in key order. */
interface Cut {
  readonly depth: number
  readonly members: Cell
  readonly slots: readonly (readonly [start: number, end: number])[]
}

/** Divides all nodes of one grouping into cells as the protocol would: by halving until no cell is too large. */
export class CellPartition {
  readonly #sorted: readonly Descriptor[]
  /** The nodes' keys, unsigned and ascending. */
  readonly #keys: Uint32Array
  /** Each node's cell, by input index. */
  readonly #cuts: Cut[] = []

  constructor(nodes: readonly Descriptor[], keyOf: (node: Descriptor) => number, countMax: number) {
    const keys = Uint32Array.from(nodes, keyOf)
    const order = Array.from(nodes.keys()).sort((one, other) => keys[one]! - keys[other]!)
    this.#sorted = order.map((index) => nodes[index]!)
    this.#keys = Uint32Array.from(order, (index) => keys[index]!)
    this.#cut(order, 0, order.length, 0, countMax)
  }

  get isOneCell(): boolean {
    return this.#cuts[0]!.depth === 0
  }

  /** Returns what the node at an input index should know: its whole cell, and random contacts for each slot. */
  knownTo(at: number, rng: Rng): KnownCell {
    const { depth, members, slots } = this.#cuts[at]!
    const contacts = slots.flatMap(([start, end]) =>
      Array.from({ length: Math.min(end - start, SLOT_SIZE) }, () => this.#sorted[start + rng.below(end - start)]!),
    )
    return { depth, members, contacts }
  }

  #cut(order: readonly number[], start: number, end: number, depth: number, countMax: number): void {
    const key = this.#keys[start]!
    if (end - start > countMax && depth < KEY_BITS) {
      const border = this.#placeOf(firstKey(key, depth) + sizeOf(depth + 1))
      this.#cut(order, start, border, depth + 1, countMax)
      this.#cut(order, border, end, depth + 1, countMax)
    } else if (end > start) {
      const members = new Cell()
      for (const descriptor of this.#sorted.slice(start, end)) members.put(descriptor)
      const cut = { depth, members, slots: this.#slotsAround(key, depth) }
      for (let index = start; index < end; index++) this.#cuts[order[index]!] = cut
    }
  }

  /**
   * Returns the ranges of nodes that share fewer than `depth` bits with a key, split at each level by the next bits.
   */
  #slotsAround(key: number, depth: number): Cut['slots'] {
    const slots: (readonly [number, number])[] = []
    for (let level = 0; level < depth; level++) {
      const otherHalf = firstKey((key ^ sizeOf(level + 1)) >>> 0, level + 1)
      const slotSize = sizeOf(Math.min(level + 1 + SLOT_BITS, KEY_BITS))
      for (let first = otherHalf; first < otherHalf + sizeOf(level + 1); first += slotSize) {
        const [start, end] = [this.#placeOf(first), this.#placeOf(first + slotSize)]
        if (end > start) slots.push([start, end])
      }
    }
    return slots
  }

  /** Returns the position of the first key that is at least `key`. */
  #placeOf(key: number): number {
    let low = 0
    let high = this.#keys.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#keys[middle]! < key) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** Returns the number of keys under a prefix of `depth` bits. */
function sizeOf(depth: number): number {
  return 2 ** (KEY_BITS - depth)
}

/** Returns the lowest key that shares `depth` bits with `key`. */
function firstKey(key: number, depth: number): number {
  return Math.floor(key / sizeOf(depth)) * sizeOf(depth)
}
