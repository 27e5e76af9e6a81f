import type { Descriptor } from '../descriptor/index.ts'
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

  constructor(count: number) {
    this.#count = count
  }

  /** The lowest rank first. */
  get descriptors(): readonly Descriptor[] {
    return this.#descriptors
  }

  /** Whether one of this rank would be among them. */
  wants(rank: number): boolean {
    return this.#ranks.length < this.#count || rank < this.#ranks.at(-1)!
  }

  add(rank: number, descriptor: Descriptor): void {
    if (!this.wants(rank)) return
    let place = this.#ranks.length
    while (place > 0 && this.#ranks[place - 1]! > rank) place--
    this.#ranks.splice(place, 0, rank)
    this.#descriptors.splice(place, 0, descriptor)
    if (this.#ranks.length <= this.#count) return
    this.#ranks.pop()
    this.#descriptors.pop()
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

  /** Offers the one at `index` of some, whose key this is: who would not be among them is not even fetched from memory. */
  offer(key: number, some: (index: number) => Descriptor, index: number, isOut: (peer: PeerId) => boolean): void {
    if (!this.wants(key)) return
    const rank = this.#distanceTo(key) + this.#rng.real()
    if (!this.#lowest.wants(rank)) return
    const descriptor = some(index)
    const { peer } = descriptor
    if (!isOut(peer) && !this.descriptors.some((other) => other.peer === peer)) this.#lowest.add(rank, descriptor)
  }

  /** In bits. */
  #distanceTo(key: number): number {
    return Math.max(this.#depth - commonPrefix(key, this.#key), 0)
  }
}
