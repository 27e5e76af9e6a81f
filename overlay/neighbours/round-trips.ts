import type { PeerId } from '../env/index.ts'
import { BoundedMap } from '../util/index.ts'

/** The round trips that a new connection takes before its first request. */
export const HANDSHAKE_ROUND_TRIPS = 6
/** The number of peers with an estimate. The one measured least recently is evicted. */
const PEERS_COUNT_MAX = 4_096

export interface RoundTrip {
  readonly smoothedMs: number
  /** The smoothed difference between the samples and the estimate. */
  readonly deviationMs: number
}

/** Estimates the round trip to each peer as TCP does (RFC 6298, section 2). Samples include the peer's reaction time. */
export class RoundTrips {
  readonly #estimates = new BoundedMap<PeerId, RoundTrip>(PEERS_COUNT_MAX)

  get(peer: PeerId): RoundTrip | undefined {
    return this.#estimates.get(peer)
  }

  /** Records how long a cheap request took on an open connection. */
  note(peer: PeerId, sampleMs: number): void {
    const before = this.get(peer)
    if (before === undefined) return this.#estimates.renew(peer, { smoothedMs: sampleMs, deviationMs: sampleMs / 2 })
    const errorMs = sampleMs - before.smoothedMs
    this.#estimates.renew(peer, {
      smoothedMs: before.smoothedMs + errorMs / 8,
      deviationMs: before.deviationMs + (Math.abs(errorMs) - before.deviationMs) / 4,
    })
  }

  /** Returns the time within which the peer almost always replies, or undefined if it has not been measured. */
  timeoutMs(peer: PeerId): number | undefined {
    const estimate = this.get(peer)
    return estimate && estimate.smoothedMs + 4 * estimate.deviationMs
  }
}
