import type { PeerId, Runtime } from '../env/index.ts'

/**
 * Unix time as most of a few others have it. Terms go by it, so a node whose clock is hours off is guest and host at the right time;
 * that its home cell chose these others, and not they themselves, keeps liars few among them, and a median does not care for few.
 */
export class GridClock {
  /** The newest last: whose word, and how far from our own clock it was. In two lists, which spares each simulated node an object a word. */
  readonly #peers: PeerId[] = []
  readonly #aheadsMs: number[] = []
  #aheadMs = 0

  /** A peer that we chose to ask said what its clock shows. */
  note(peer: PeerId, theirWallMs: number, { wallMs }: Runtime): void {
    const known = this.#peers.indexOf(peer)
    if (known >= 0) this.#forget(known)
    else if (this.#peers.length >= WORD_COUNT_MAX) this.#forget(0)
    this.#peers.push(peer)
    this.#aheadsMs.push(theirWallMs - wallMs)
    const sorted = this.#aheadsMs.toSorted((one, other) => one - other)
    this.#aheadMs = sorted.length < WORD_COUNT_MIN ? 0 : sorted[sorted.length >> 1]!
  }

  wallMs(runtime: Runtime): number {
    return runtime.wallMs + this.#aheadMs
  }

  #forget(index: number): void {
    this.#peers.splice(index, 1)
    this.#aheadsMs.splice(index, 1)
  }
}

/** Where one in ten lies, eight of fifteen do once in 30,000 draws. */
const WORD_COUNT_MAX = 15
/** Fewer are not heard. */
const WORD_COUNT_MIN = 5
