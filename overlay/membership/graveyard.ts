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
export class Graveyard {
  readonly #table: MemberTable
  readonly #options: MembershipOptions
  #callDelayMs: number
  #nextCallMs = Number.POSITIVE_INFINITY
  /** No tombstone expires before this time. */
  #nextForgetMs = Number.POSITIVE_INFINITY

  constructor(table: MemberTable, options: MembershipOptions) {
    this.#table = table
    this.#options = options
    this.#callDelayMs = options.reviveMsMin
  }

  /** Records that a member died or left. */
  noteGone(state: 'dead' | 'left', nowMs: number): void {
    this.#nextForgetMs = Math.min(this.#nextForgetMs, nowMs + this.#options.rememberMs)
    if (state === 'left') return
    this.#callDelayMs = this.#options.reviveMsMin
    this.#nextCallMs = Math.min(this.#nextCallMs, nowMs + this.#callDelayMs)
  }

  /** Records that a dead member came back, and resets the backoff. */
  noteBack(nowMs: number): void {
    this.#callDelayMs = this.#options.reviveMsMin
    this.#nextCallMs = nowMs
  }

  /** Returns a dead member to ping, if an attempt is due. */
  whomToCall(nowMs: number, rng: Rng): PeerId | undefined {
    if (nowMs < this.#nextCallMs) return undefined
    const peer = this.#table.drawDead(rng)
    const delayMs = this.#callDelayMs * (1 - CHANCE_SHARE * rng.real())
    this.#nextCallMs = peer === undefined ? Number.POSITIVE_INFINITY : nowMs + delayMs
    this.#callDelayMs = Math.min(this.#callDelayMs * 1.5, this.#options.reviveMsMax)
    return peer
  }

  /** Returns the members whose tombstones have expired. */
  whomToForget(nowMs: number): readonly PeerId[] {
    if (nowMs < this.#nextForgetMs) return []
    const { peers, nextSinceMs } = this.#table.goneUntil(nowMs - this.#options.rememberMs)
    this.#nextForgetMs = nextSinceMs + this.#options.rememberMs
    return peers
  }
}

/** The largest fraction by which jitter shortens a delay. */
const CHANCE_SHARE = 0.5
