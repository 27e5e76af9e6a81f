import type { PeerId } from '../env/index.ts'

/**
 * How long a node that omitted matches is not queried. A longer penalty makes the rare audits more effective, but hurts
 * an honest node whose cell had just changed.
 */
const DISTRUST_MS = 600_000
/** The maximum number of distrusted nodes. The oldest is evicted first. */
const DISTRUSTED_COUNT_MAX = 256

/** Nodes that were caught omitting matches and are temporarily not queried. */
export class Distrust {
  readonly #untilMs = new Map<PeerId, number>()

  add(peer: PeerId, nowMs: number): void {
    this.#untilMs.delete(peer)
    this.#untilMs.set(peer, nowMs + DISTRUST_MS)
    if (this.#untilMs.size > DISTRUSTED_COUNT_MAX) this.#untilMs.delete(this.#untilMs.keys().next().value!)
  }

  at(nowMs: number): readonly PeerId[] {
    for (const [peer, untilMs] of this.#untilMs) if (untilMs <= nowMs) this.#untilMs.delete(peer)
    return [...this.#untilMs.keys()]
  }
}
