import type { PeerId, Rng } from '../env/index.ts'
import type { MemberTable } from './member-table.ts'
import type { MembershipOptions } from './options.ts'

/**
 * Schedules reconnection attempts to dead members and the expiry of their tombstones.
 *
 * One dead member is pinged at a time, with exponential backoff. If one comes back, a partition has probably healed, so
 * the next is pinged on the following tick. Delays are jittered; otherwise nodes that were cut off together would all
 * retry at the same moments.
 */
export class Tombstones {
  readonly #table: MemberTable
  readonly #options: MembershipOptions
  #reconnectDelayMs: number
  #nextReconnectMs = Number.POSITIVE_INFINITY
  /** No tombstone expires before this time. */
  #nextExpiryMs = Number.POSITIVE_INFINITY

  constructor(table: MemberTable, options: MembershipOptions) {
    this.#table = table
    this.#options = options
    this.#reconnectDelayMs = options.reviveMsMin
  }

  /** Records that a member died or left. */
  recordGone(state: 'dead' | 'left', nowMs: number): void {
    this.#nextExpiryMs = Math.min(this.#nextExpiryMs, nowMs + this.#options.rememberMs)
    if (state === 'left') return
    this.#reconnectDelayMs = this.#options.reviveMsMin
    this.#nextReconnectMs = Math.min(this.#nextReconnectMs, nowMs + this.#reconnectDelayMs)
  }

  /** Records that a dead member came back, and resets the backoff. */
  recordRevival(nowMs: number): void {
    this.#reconnectDelayMs = this.#options.reviveMsMin
    this.#nextReconnectMs = nowMs
  }

  /** Returns a dead member to ping, if an attempt is due. */
  nextToReconnect(nowMs: number, rng: Rng): PeerId | undefined {
    if (nowMs < this.#nextReconnectMs) return undefined
    const peer = this.#table.drawDead(rng)
    const delayMs = this.#reconnectDelayMs * (1 - JITTER_SHARE * rng.real())
    this.#nextReconnectMs = peer === undefined ? Number.POSITIVE_INFINITY : nowMs + delayMs
    this.#reconnectDelayMs = Math.min(this.#reconnectDelayMs * 1.5, this.#options.reviveMsMax)
    return peer
  }

  /** Returns the members whose tombstones have expired. */
  expired(nowMs: number): readonly PeerId[] {
    if (nowMs < this.#nextExpiryMs) return []
    const { peers, nextSinceMs } = this.#table.goneUntil(nowMs - this.#options.rememberMs)
    this.#nextExpiryMs = nextSinceMs + this.#options.rememberMs
    return peers
  }
}

/** The largest fraction by which jitter shortens a delay. */
const JITTER_SHARE = 0.5
