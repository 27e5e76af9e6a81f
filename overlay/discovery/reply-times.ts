import type { PeerId, Runtime } from '../env/index.ts'
import { HANDSHAKE_ROUND_TRIPS } from '../neighbours/index.ts'
import type { Links } from './types.ts'

/** Measures and predicts how long peers take to reply, allowing for the handshake if there is no connection yet. */
export class ReplyTimes {
  readonly #links: Links
  readonly #runtime: Runtime

  constructor(links: Links, runtime: Runtime) {
    this.#links = links
    this.#runtime = runtime
  }

  /** Starts timing a request, and returns the function to call on its reply. A handshake gives only a first estimate. */
  start(peer: PeerId): () => void {
    const { roundTrips } = this.#links
    const tripCount = this.#tripCount(peer)
    const startMs = this.#runtime.nowMs
    return () => {
      const tookMs = this.#runtime.nowMs - startMs
      if (tripCount === 1) roundTrips.note(peer, tookMs)
      else roundTrips.guess(peer, tookMs / tripCount)
    }
  }

  /** Returns the time within which a request should be answered, or undefined if the peer has not been measured. */
  expectedMs(peer: PeerId): number | undefined {
    const timeoutMs = this.#links.roundTrips.timeoutMs(peer)
    return timeoutMs === undefined ? undefined : timeoutMs * this.#tripCount(peer)
  }

  #tripCount(peer: PeerId): number {
    return this.#links.isConnected(peer) ? 1 : 1 + HANDSHAKE_ROUND_TRIPS
  }
}
