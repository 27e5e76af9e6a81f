import { isSameNode, type Descriptor } from '../descriptor/index.ts'
import type { PeerId, Rng } from '../env/index.ts'
import { commonPrefix } from '../placement/index.ts'

/**
 * The `count` with the lowest ranks of all that are offered. Where a rank is a hash of a name and a secret, that is a random choice which
 * hardly changes while those to choose from do, and which nobody else can work out.
 */
export class Lowest {
  readonly #count: number
  readonly #ranks: number[] = []
  readonly #descriptors: Descriptor[] = []
  /** The highest rank among them, once they are `count`. */
  #bar = Number.POSITIVE_INFINITY

  constructor(count: number) {
    this.#count = count
  }

  /** The lowest rank first. */
  get descriptors(): readonly Descriptor[] {
    return this.#descriptors
  }

  /** Whether one of this rank would be among them. */
  wants(rank: number): boolean {
    return rank < this.#bar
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
    if (ranks.length === this.#count) this.#bar = ranks[this.#count - 1]!
  }
}

/**
 * The `count` of all that are offered who share most with a key, by chance among equals. Bits beyond those of a cell do not count: in it nobody is
 * nearer for having the better name.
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

  /** The nearest first. */
  get descriptors(): readonly Descriptor[] {
    return this.#lowest.descriptors
  }

  /** Whether one of this key could be among them. */
  wants(key: number): boolean {
    return this.#lowest.wants(this.#distanceTo(key))
  }

  /** Offers one whose key this is: who would not be among them is not even fetched from memory. */
  offer(key: number, descriptor: Descriptor, isOut: (peer: PeerId) => boolean): void {
    if (!this.wants(key)) return
    const rank = this.#distanceTo(key) + this.#rng.real()
    if (!this.#lowest.wants(rank)) return
    if (!isOut(descriptor.peer) && !this.#has(descriptor)) this.#lowest.add(rank, descriptor)
  }

  #has(descriptor: Descriptor): boolean {
    return this.descriptors.some((other) => isSameNode(other, descriptor))
  }

  /** In bits. */
  #distanceTo(key: number): number {
    return Math.max(this.#depth - commonPrefix(key, this.#key), 0)
  }
}
