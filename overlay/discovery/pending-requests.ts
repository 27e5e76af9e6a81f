import type { PeerId } from '../env/index.ts'

/** A node that was asked and has not answered. */
export interface PendingRequest {
  readonly peer: PeerId
  readonly sinceMs: number
  /** How long the reply should take at most, or Infinity if that is unknown. */
  readonly expectedMs: number
  readonly isSlow: boolean
}

/** Tracks a search's pending requests in order, and which of them are slow. */
export class PendingRequests {
  readonly #slowMs: number
  readonly #open = new Set<{ -readonly [Key in keyof PendingRequest]: PendingRequest[Key] }>()
  #slowCount = 0

  constructor(options: { readonly slowMs: number }) {
    this.#slowMs = options.slowMs
  }

  get count(): number {
    return this.#open.size
  }

  /** The number of pending requests that are not slow yet. */
  get promptCount(): number {
    return this.#open.size - this.#slowCount
  }

  all(): readonly PendingRequest[] {
    return [...this.#open]
  }

  add(peer: PeerId, nowMs: number, expectedMs = Infinity): PendingRequest {
    const question = { peer, sinceMs: nowMs, expectedMs, isSlow: false }
    this.#open.add(question)
    return question
  }

  close(question: PendingRequest): void {
    if (this.#open.delete(question) && question.isSlow) this.#slowCount--
  }

  markSlow(nowMs: number): void {
    for (const question of this.#open) {
      if (question.sinceMs + this.#slowMs > nowMs) return
      if (question.isSlow) continue
      question.isSlow = true
      this.#slowCount++
    }
  }

  /** Returns the time until the next request becomes slow. Later requests cannot shorten it. */
  untilSlowMs(nowMs: number): number {
    for (const { isSlow, sinceMs } of this.#open) if (!isSlow) return sinceMs + this.#slowMs - nowMs
    return this.#slowMs
  }
}
