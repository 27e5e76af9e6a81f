import type { PeerId } from '../env/index.ts'

/** Long enough to be of use, since few answers are audited; short enough for one whose cell had just changed. */
const DISTRUST_MS = 600_000
/** Beyond it the first is forgotten. */
const DISTRUSTED_COUNT_MAX = 256

/** Nodes that were found to leave others out of their answers: they are not asked for a while. */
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
