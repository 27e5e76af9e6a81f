import { setTimeout as sleep } from 'node:timers/promises'
import { READ_LEASE_MS } from '../../protocol/index.ts'
import type { ChangeQueue } from './change-queue.ts'
import { LeasedTree, type FetchPage } from './leased-tree.ts'

/** A lease costs commits and delays writers, so it is taken only after this many waits, this long in all, in a row. */
const WORTHWHILE = { countMin: 3, waitedMsMin: 100, gapMsMax: 500 } as const
/** How often a holder asks whether it may keep the lease, which is about how long a writer waits. */
const RENEW_MS = 400
const IDLE_MS = 1_000
/** Allows for clocks that run at different rates. */
const TRUSTED_MS = 0.9 * READ_LEASE_MS
const REFUSED_MS = 3_000

interface Held {
  readonly askedMs: number
  readonly askedWallMs: number
  tree: LeasedTree
}

/** The mount's side of a read lease; see protocol/catalog/read-leases.ts. */
export class ReadLease {
  readonly #queue: ChangeQueue
  readonly #fetchPage: FetchPage
  #held: Held | undefined
  #waits = { count: 0, totalMs: 0 }
  #usedMs = -Infinity
  /** When a lease may be requested. It is infinite while one is being acquired, held or returned. */
  #allowedMs = 0
  #isStopped = false

  constructor(queue: ChangeQueue, fetchPage: FetchPage) {
    this.#queue = queue
    this.#fetchPage = fetchPage
    queue.onAnswered = (changes, reply) => {
      if (reply) this.#held?.tree.noteChanges(changes, reply)
      else this.#held = undefined
    }
  }

  /** Returns what is known under the lease, if there is one. The result is valid only until the next `await`. */
  use(): LeasedTree | undefined {
    const held = this.#valid()
    if (!held) return undefined
    this.#usedMs = performance.now()
    if (held.tree.isSpent) held.tree = new LeasedTree(this.#fetchPage)
    return held.tree
  }

  /** Notes that a program has waited for the catalog since this time, and requests a lease if one would have helped. */
  noteWait(askedMs: number): void {
    const nowMs = performance.now()
    if (askedMs - this.#usedMs > WORTHWHILE.gapMsMax) this.#waits = { count: 0, totalMs: 0 }
    this.#waits = { count: this.#waits.count + 1, totalMs: this.#waits.totalMs + nowMs - askedMs }
    this.#usedMs = nowMs
    if (this.#waits.count < WORTHWHILE.countMin || this.#waits.totalMs < WORTHWHILE.waitedMsMin) return
    if (nowMs < this.#allowedMs) return
    this.#allowedMs = Infinity
    void this.#hold()
      .catch(() => REFUSED_MS)
      .then((pauseMs) => (this.#allowedMs = performance.now() + pauseMs))
  }

  /** Stops leasing for good. */
  stop(): void {
    this.#isStopped = true
    this.#held = undefined
  }

  #valid(): Held | undefined {
    const { askedMs = 0, askedWallMs = 0 } = this.#held ?? {}
    // Unlike the monotonic clock, the wall clock also counts the time for which this machine was suspended.
    if (Math.max(performance.now() - askedMs, Math.abs(Date.now() - askedWallMs)) > TRUSTED_MS) this.#held = undefined
    return this.#held
  }

  /** Keeps a lease while it is in use and no writer waits. Returns how long to do without one afterwards. */
  async #hold(): Promise<number> {
    let wasGranted = false
    try {
      for (; !this.#isStopped && performance.now() - this.#usedMs < IDLE_MS; await sleep(RENEW_MS)) {
        const asked = { askedMs: performance.now(), askedWallMs: Date.now() }
        if ((await this.#queue.add({ type: 'lease-reads' })) === 0) return REFUSED_MS
        wasGranted = true
        // If the last lease has run out meanwhile, anything may have changed.
        if (!this.#isStopped) this.#held = { ...asked, tree: this.#valid()?.tree ?? new LeasedTree(this.#fetchPage) }
      }
      return 0
    } finally {
      this.#held = undefined
      if (wasGranted && !this.#isStopped) await this.#queue.add({ type: 'return-reads' })
    }
  }
}
