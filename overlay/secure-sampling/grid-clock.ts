import type { PeerId, Runtime } from '../env/index.ts'

/**
 * The median wall clock of a few peers. Terms use it, so a node whose clock is hours off still registers at the right
 * time. The peers are home cell members that cannot select themselves, so few are attackers, and the median ignores
 * those.
 */
export class GridClock {
  /** The peers and their clock offsets, newest last. Parallel arrays save an object per sample in simulations. */
  readonly #peers: PeerId[] = []
  readonly #aheadsMs: number[] = []
  #aheadMs = 0

  /** Records the clock of a peer that this node chose to ask. */
  note(peer: PeerId, theirWallMs: number, { wallMs }: Runtime): void {
    const known = this.#peers.indexOf(peer)
    if (known >= 0) this.#forget(known)
    else if (this.#peers.length >= SAMPLE_COUNT_MAX) this.#forget(0)
    this.#peers.push(peer)
    this.#aheadsMs.push(theirWallMs - wallMs)
    const sorted = this.#aheadsMs.toSorted((one, other) => one - other)
    this.#aheadMs = sorted.length < SAMPLE_COUNT_MIN ? 0 : sorted[sorted.length >> 1]!
  }

  wallMs(runtime: Runtime): number {
    return runtime.wallMs + this.#aheadMs
  }

  #forget(index: number): void {
    this.#peers.splice(index, 1)
    this.#aheadsMs.splice(index, 1)
  }
}

/**
 * The maximum number of peer clocks in the median. If 10% of nodes lie, they are the majority in one of 30,000 samples
 * of this size.
 */
const SAMPLE_COUNT_MAX = 15
/** The minimum number of peer clocks for a median. With fewer, the local clock is used. */
const SAMPLE_COUNT_MIN = 5
