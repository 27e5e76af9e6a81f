import type { PeerId } from '../env/index.ts'
import { BoundedMap } from '../util/index.ts'

/** The round trips that a new connection takes before its first request. */
export const HANDSHAKE_ROUND_TRIPS = 6
/** The number of peers with an estimate. The one measured least recently is evicted. */
const PEERS_COUNT_MAX = 4_096
/** The number of samples of which the shortest is the distance. More ride out longer bursts of load, but adapt later. */
const RECENT_COUNT = 32

export interface RoundTrip {
  readonly smoothedMs: number
  /** The smoothed difference between the samples and the estimate. */
  readonly deviationMs: number
}

/** Estimates the round trip to each peer as TCP does (RFC 6298, section 2). Samples include the peer's reaction time. */
export class RoundTrips {
  readonly #estimates = new BoundedMap<PeerId, RoundTrip>(PEERS_COUNT_MAX)
  readonly #recentMs = new BoundedMap<PeerId, readonly number[]>(PEERS_COUNT_MAX)

  get(peer: PeerId): RoundTrip | undefined {
    return this.#estimates.get(peer)
  }

  peers(): Iterable<PeerId> {
    return this.#estimates.keys()
  }

  /** Returns the shortest recent round trip, to 0.1 ms. Unlike the smoothed one, it leaves out queues and busy CPUs. */
  leastMs(peer: PeerId): number | undefined {
    const recentMs = this.#recentMs.get(peer)
    const leastMs = recentMs ? Math.min(...recentMs) : this.get(peer)?.smoothedMs
    return leastMs === undefined ? undefined : Math.ceil(10 * leastMs) / 10
  }

  /** Returns whether there is more than a guess for a peer. */
  isMeasured(peer: PeerId): boolean {
    return this.#recentMs.has(peer)
  }

  /** Records a rough value, unless there is an estimate already. */
  guess(peer: PeerId, roughMs: number): void {
    if (!this.get(peer)) this.#estimates.renew(peer, { smoothedMs: roughMs, deviationMs: roughMs / 2 })
  }

  /** Records a sample that replaces the recent ones. */
  restart(peer: PeerId, sampleMs: number): void {
    this.#recentMs.delete(peer)
    this.note(peer, sampleMs)
  }

  /** Records how long a cheap request took on an open connection. */
  note(peer: PeerId, sampleMs: number): void {
    this.#recentMs.renew(peer, [...(this.#recentMs.get(peer) ?? []), sampleMs].slice(-RECENT_COUNT))
    const before = this.get(peer)
    if (before === undefined) return this.guess(peer, sampleMs)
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
