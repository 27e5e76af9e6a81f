import {
  descriptorsIn,
  isNewer,
  isSameNode,
  keyOf,
  peerKey,
  plainColumns,
  type Column,
  type Descriptor,
} from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'

/** Nodes in a sample: enough to tell 64 ranks roughly apart, at 2 KiB a node that keeps one. */
export const SAMPLE_COUNT_MAX = 256

/**
 * Descriptors of random nodes, the ones met last: what layouts are made of. Each peer has its place by its id, and stays there until
 * another of that place is met. So a peer is in it once, with its newest descriptor; a node that is passed around much has no more
 * weight than its place; and who is gone is soon replaced.
 */
export class Sample {
  /** Empty until there is one. */
  readonly #places: Column
  #count = 0

  constructor(columns = plainColumns) {
    this.#places = columns(0)
  }

  get count(): number {
    return this.#count
  }

  add(descriptor: Descriptor): void {
    const place = placeOf(keyOf(descriptor))
    const held = this.#places.at(place)
    if (held !== undefined && isSameNode(held, descriptor) && isNewer(held, descriptor)) return
    if (held === undefined) this.#count++
    if (this.#places.length === 0) this.#places.resize(SAMPLE_COUNT_MAX)
    this.#places.set(place, descriptor)
  }

  forget(peer: PeerId): void {
    const place = placeOf(peerKey(peer))
    if (this.#places.at(place)?.peer !== peer) return
    this.#places.set(place, undefined)
    this.#count--
  }

  /** In the order of their places, whatever the order in which they were met. */
  descriptors(): readonly Descriptor[] {
    return descriptorsIn(this.#places)
  }
}

/** Home cells go by the high bits of a key, so that the low ones are still as random within one. */
function placeOf(key: number): number {
  return key & (SAMPLE_COUNT_MAX - 1)
}
