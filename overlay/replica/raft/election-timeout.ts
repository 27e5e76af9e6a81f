import type { ReplicaEnv, ReplicaOptions } from '../model/index.ts'

/** The factor by which the timeout grows after a failed election. */
const FAILED_FACTOR = 1.5
/** After a pause in communication, the timeout grows to this multiple of the pause. */
const PAUSE_FACTOR = 2
/** The half-life with which the timeout decays to its configured value. */
const HALF_LIFE_MS = 60_000

/**
 * An adaptive election timeout, also used for the leader's quorum check. Raft needs the timeout to be much longer than
 * a round trip (paper 5.6), but an overloaded daemon can take a second to reply or stall for two. With a fixed timeout,
 * such a group keeps electing leaders that never commit anything. The timeout therefore grows after pauses and failed
 * elections, until it is long enough, and decays while the group is healthy (Dwork, Lynch and Stockmeyer, "Consensus in
 * the Presence of Partial Synchrony", 1988).
 */
export class ElectionTimeout {
  readonly #env: Pick<ReplicaEnv, 'nowMs'>
  readonly #options: ReplicaOptions
  #factor = 1
  #atMs: number

  constructor(env: Pick<ReplicaEnv, 'nowMs'>, options: ReplicaOptions) {
    this.#env = env
    this.#options = options
    this.#atMs = env.nowMs
  }

  get electionMsMin(): number {
    return this.#currentFactor * this.#options.electionMsMin
  }

  get electionMsMax(): number {
    return this.#currentFactor * this.#options.electionMsMax
  }

  /** Records that communication resumed after a pause of `pauseMs`. */
  recordPause(pauseMs: number): void {
    this.#grow((PAUSE_FACTOR * pauseMs) / this.#options.electionMsMin)
  }

  /** Records an election that did not produce a working leader. */
  recordFailedElection(): void {
    this.#grow(FAILED_FACTOR * this.#currentFactor)
  }

  #grow(factor: number): void {
    this.#factor = Math.min(Math.max(factor, this.#currentFactor), this.#options.electionBackoffMax)
    this.#atMs = this.#env.nowMs
  }

  get #currentFactor(): number {
    return 1 + (this.#factor - 1) * 0.5 ** ((this.#env.nowMs - this.#atMs) / HALF_LIFE_MS)
  }
}
