import type { ReplicaEnv, ReplicaOptions } from '../model/index.ts'

/** An election comes to nothing: the next one is given half as much time again. */
const FAILED_FACTOR = 1.5
/** A pause that a leader came back from is borne twice as long the next time. */
const PAUSE_FACTOR = 2
/** In this time half of what was added is forgotten. */
const HALF_LIFE_MS = 60_000

/**
 * How long a replica waits before it believes that there is no leader, or a leader that there are no followers. Raft needs elections to
 * be much slower than messages (paper 5.6), and how fast those are nobody knows: daemons on a machine that has too much to do answer
 * after a second, or stand still for two. Who waits no longer than ever then chooses leaders all the time, none of whom gets to commit
 * anything. So the time grows with every pause and every election in vain, and shrinks when all is well: some length is enough (Dwork,
 * Lynch and Stockmeyer, "Consensus in the Presence of Partial Synchrony", 1988).
 */
export class Patience {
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
    return this.#now * this.#options.electionMsMin
  }

  get electionMsMax(): number {
    return this.#now * this.#options.electionMsMax
  }

  /** Nobody was heard for this long, and then somebody was. */
  bore(pauseMs: number): void {
    this.#grow((PAUSE_FACTOR * pauseMs) / this.#options.electionMsMin)
  }

  /** No leader came of an election, or none that was heard of again. */
  failed(): void {
    this.#grow(FAILED_FACTOR * this.#now)
  }

  #grow(factor: number): void {
    this.#factor = Math.min(Math.max(factor, this.#now), this.#options.patienceMax)
    this.#atMs = this.#env.nowMs
  }

  get #now(): number {
    return 1 + (this.#factor - 1) * 0.5 ** ((this.#env.nowMs - this.#atMs) / HALF_LIFE_MS)
  }
}
