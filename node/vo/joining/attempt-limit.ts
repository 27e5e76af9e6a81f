import { RoostError } from '../../../overlay/index.ts'
import type { PeerId } from '../../../overlay/index.ts'

const WINDOW_MS = 60_000

/** Join attempts per peer and minute. A peer needs one, or a few if replies are lost. */
export const ATTEMPTS_PER_PEER_MAX = 10

/**
 * Join attempts per minute from all peers together, since peer ids are free to create. It caps the work that
 * non-members can cause at about 1% of a core. Guessing is not a concern, because secrets have 128 bits.
 */
export const ATTEMPTS_MAX = 600

/** A rate limiter with fixed one-minute windows. The overall limit also bounds the number of peers tracked. */
export class AttemptLimit {
  #windowAtMs = Number.NEGATIVE_INFINITY
  #count = 0
  readonly #ofPeer = new Map<PeerId, number>()

  /** Counts an attempt at a monotonic time. Throws `BUSY` if a limit is exceeded. */
  take(peer: PeerId, nowMs: number): void {
    if (nowMs - this.#windowAtMs >= WINDOW_MS) {
      this.#windowAtMs = nowMs
      this.#count = 0
      this.#ofPeer.clear()
    }
    const ofPeer = this.#ofPeer.get(peer) ?? 0
    if (this.#count >= ATTEMPTS_MAX || ofPeer >= ATTEMPTS_PER_PEER_MAX)
      throw new RoostError('BUSY', 'too many join attempts in the last minute', { hint: 'try again in a minute' })
    this.#count++
    this.#ofPeer.set(peer, ofPeer + 1)
  }
}
