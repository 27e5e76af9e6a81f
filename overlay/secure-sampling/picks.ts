import { isSameNode, type Descriptor } from '../descriptor/index.ts'
import type { PeerId, Rng } from '../env/index.ts'
import { commonPrefix } from '../layout/index.ts'

/**
 * Keeps the `count` descriptors with the lowest ranks. If ranks are keyed hashes, the result is a random sample that is
 * stable under churn and that other nodes cannot predict.
 */
export class Lowest {
  readonly #count: number
  readonly #ranks: number[] = []
  readonly #descriptors: Descriptor[] = []
  /** The highest rank kept, once there are `count` entries. */
  #rankMax = Number.POSITIVE_INFINITY

  constructor(count: number) {
    this.#count = count
  }

  get capacity(): number {
    return this.#count
  }

  /** Returns the selected descriptors, lowest rank first. */
  get descriptors(): readonly Descriptor[] {
    return this.#descriptors
  }

  /** Returns whether an entry with this rank would be kept. */
  wants(rank: number): boolean {
    return rank < this.#rankMax
  }

  add(rank: number, descriptor: Descriptor): void {
    if (!this.wants(rank)) return
    const ranks = this.#ranks
    let place = Math.min(ranks.length, this.#count - 1)
    for (; place > 0 && ranks[place - 1]! > rank; place--) {
      ranks[place] = ranks[place - 1]!
      this.#descriptors[place] = this.#descriptors[place - 1]!
    }
    ranks[place] = rank
    this.#descriptors[place] = descriptor
    if (ranks.length === this.#count) this.#rankMax = ranks[this.#count - 1]!
  }
}

/**
 * Keeps the `count` descriptors that share the longest prefix with a key, breaking ties randomly. Bits beyond the
 * cell's depth are ignored, so a crafted id gains nothing within a cell.
 */
export class Nearest {
  readonly #key: number
  readonly #depth: number
  readonly #lowest: Lowest
  readonly #rng: Rng

  constructor(options: { readonly key: number; readonly depth: number; readonly count: number }, rng: Rng) {
    this.#key = options.key
    this.#depth = options.depth
    this.#lowest = new Lowest(options.count)
    this.#rng = rng
  }

  /** Returns the selected descriptors, nearest first. */
  get descriptors(): readonly Descriptor[] {
    return this.#lowest.descriptors
  }

  get isFull(): boolean {
    return this.descriptors.length === this.#lowest.capacity
  }

  /** Returns whether a node with this key could be kept. */
  wants(key: number): boolean {
    return this.#lowest.wants(this.#distanceTo(key))
  }

  /** Considers a node. The key is passed separately, so that a distant node's descriptor need not be loaded. */
  offer(key: number, descriptor: Descriptor, isOut: (peer: PeerId) => boolean): void {
    if (!this.wants(key)) return
    const rank = this.#distanceTo(key) + this.#rng.real()
    if (!this.#lowest.wants(rank)) return
    if (!isOut(descriptor.peer) && !this.#has(descriptor)) this.#lowest.add(rank, descriptor)
  }

  #has(descriptor: Descriptor): boolean {
    return this.descriptors.some((other) => isSameNode(other, descriptor))
  }

  /** Returns the number of prefix bits still to match. */
  #distanceTo(key: number): number {
    return Math.max(this.#depth - commonPrefix(key, this.#key), 0)
  }
}
