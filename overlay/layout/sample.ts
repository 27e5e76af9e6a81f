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

/** The maximum number of nodes in a sample. It is enough to estimate 64 quantiles roughly, at 2 KiB per sample. */
export const SAMPLE_COUNT_MAX = 256

/**
 * A rolling sample of nodes, from which layouts are built. A peer's id determines its slot, and it stays until another
 * peer maps there. Each peer thus appears at most once however often it is gossiped, and dead nodes are soon replaced.
 */
export class Sample {
  /** The sampled descriptors, by slot. The rows are allocated on first use. */
  readonly #slots: Column
  #count = 0

  constructor(columns = plainColumns) {
    this.#slots = columns(0)
  }

  get count(): number {
    return this.#count
  }

  add(descriptor: Descriptor): void {
    const place = placeOf(keyOf(descriptor))
    const held = this.#slots.at(place)
    if (held !== undefined && isSameNode(held, descriptor) && isNewer(held, descriptor)) return
    if (held === undefined) this.#count++
    if (this.#slots.length === 0) this.#slots.resize(SAMPLE_COUNT_MAX)
    this.#slots.set(place, descriptor)
  }

  forget(peer: PeerId): void {
    const place = placeOf(peerKey(peer))
    if (this.#slots.at(place)?.peer !== peer) return
    this.#slots.set(place, undefined)
    this.#count--
  }

  /** Returns the sample in slot order, which is independent of arrival order. */
  descriptors(): readonly Descriptor[] {
    return descriptorsIn(this.#slots)
  }
}

/** Returns a node's slot in the sample. Uses the key's low bits, which are still uniform within a home cell. */
function placeOf(key: number): number {
  return key & (SAMPLE_COUNT_MAX - 1)
}
