import { asRoostError, RoostError, type AbortSignalLike, type PeerId } from '../../../overlay/index.ts'
import type { DataHost } from './data-host.ts'
import { Distances } from './distances.ts'
import { Ending } from './ending.ts'
import { RecentTimes } from './recent-times.ts'

/** A store is late when it takes so many times as long as half of all answers did lately; */
const LATE_FACTOR = 3
/** but never sooner than this, which nobody notices; */
const LATE_MS_MIN = 20
/** and after this while too few answers are known. */
const LATE_MS_UNKNOWN = 500
/** Requests to second stores, for each to a first one; and how many may come at once when there were none for long. */
const SECOND_SHARE = 0.05
const SECONDS_COUNT_MAX = 10
/** How long a store that was late comes after the others. */
const PROBATION_MS = 15_000
/** Stores on probation; beyond it the one that was late first is forgotten. */
const PROBATION_COUNT_MAX = 1_000

export interface HedgingOptions {
  /** Waits for one store at a time, however long it takes. */
  readonly isOff?: boolean
}

interface Asked<Result> {
  readonly sinceMs: number
  readonly outcome: Promise<Outcome<Result>>
}

type Outcome<Result> =
  | { readonly store: PeerId; readonly result: Result }
  | { readonly store: PeerId; readonly thrown: unknown }

/**
 * Asks one store after another for what all of them have. Where one is late the next is asked as well, and the first answer counts: among many machines one is always slow
 * just now, and whoever reads a large file meets it. Whoever was late comes last for a while. (Hedged requests, and latency-induced probation: Dean and Barroso, "The Tail
 * at Scale", CACM 2013. There the wait is what 95 of 100 answers take, so that few are sent twice. That learns nothing where more than five are slow; here few are sent twice since only so
 * many may be.)
 */
export class Hedging {
  readonly #host: Pick<DataHost, 'runtime' | 'sleep'>
  readonly #isOff: boolean
  readonly #distances: Distances
  readonly #times = new RecentTimes()
  /** When stores were late last, the last one last. */
  readonly #lateAtMs = new Map<PeerId, number>()
  #leftCount = SECONDS_COUNT_MAX
  #secondsCount = 0

  constructor(host: Pick<DataHost, 'runtime' | 'sleep'>, { isOff = false }: HedgingOptions = {}) {
    this.#host = host
    this.#isOff = isOff
    this.#distances = new Distances(host.runtime)
  }

  /** Requests that went to a second store because the first was late. */
  get secondsCount(): number {
    return this.#secondsCount
  }

  /** The same ones, near ones first, and those last that were late lately. */
  quickFirst(stores: readonly PeerId[]): PeerId[] {
    const sinceMs = this.#host.runtime.nowMs - PROBATION_MS
    const lateAtMs = (store: PeerId): number => Math.max(sinceMs, this.#lateAtMs.get(store) ?? sinceMs)
    return this.#distances.nearFirst(stores).sort((one, other) => lateAtMs(one) - lateAtMs(other))
  }

  /**
   * The first answer of any of them. What is still asked then is given up, which its signal says. `onFailure` hears of each that fails; where all do it rejects with
   * the last failure. One that did not answer in time is asked once more, after all others.
   */
  async first<Result>(
    stores: readonly PeerId[],
    ask: (store: PeerId, signal: AbortSignalLike) => Promise<Result>,
    { signal, onFailure }: { readonly signal: AbortSignalLike; onFailure(store: PeerId, thrown: unknown): void },
  ): Promise<Result> {
    const { runtime, sleep } = this.#host
    const left = [...stores]
    const failed = new Set<PeerId>()
    const ending = new Ending(signal)
    const asked = new Map<PeerId, Asked<Result>>()
    const askNext = (): void => {
      const store = left.shift()
      if (store === undefined) return
      const outcome = ask(store, ending).then(
        (result) => ({ store, result }),
        (thrown: unknown) => ({ store, thrown }),
      )
      asked.set(store, { sinceMs: runtime.nowMs, outcome })
    }
    this.#leftCount = Math.min(this.#leftCount + SECOND_SHARE, SECONDS_COUNT_MAX)
    // Once: a third store is asked only where others fail. When the node stops so do the requests.
    const nothing = (): undefined => undefined
    let late = this.#isOff ? undefined : sleep(this.#lateMs).then(nothing, nothing)
    let failure: unknown
    try {
      for (askNext(); asked.size > 0;) {
        const outcomes = Array.from(asked.values(), ({ outcome }) => outcome)
        const outcome = await Promise.race(late ? [...outcomes, late] : outcomes)
        if (outcome === undefined) {
          late = undefined
          for (const store of asked.keys()) this.#wasLate(store)
          if (left.length > 0 && this.#takeSecond()) askNext()
          continue
        }
        if ('result' in outcome) {
          // Those that are given up would have taken so long at least: without them only quick answers would be known.
          for (const { sinceMs } of asked.values()) this.#times.add(runtime.nowMs - sinceMs)
          const askedMs = asked.get(outcome.store)!.sinceMs
          // Of one that was asked later than who answered nothing is learned.
          for (const [store, { sinceMs }] of asked)
            if (sinceMs <= askedMs) this.#distances.add(store, runtime.nowMs - sinceMs)
          return outcome.result
        }
        asked.delete(outcome.store)
        failure = outcome.thrown
        if (signal.aborted) throw new RoostError('CANCELLED', 'nobody waits for it any more', { cause: failure })
        onFailure(outcome.store, failure)
        if (asRoostError(failure).code === 'CALL_TIMEOUT' && !failed.has(outcome.store)) left.push(outcome.store)
        failed.add(outcome.store)
        if (asked.size === 0) askNext()
      }
      throw failure
    } finally {
      ending.abort()
    }
  }

  get #lateMs(): number {
    const usualMs = this.#times.median
    return usualMs === undefined ? LATE_MS_UNKNOWN : Math.max(LATE_MS_MIN, LATE_FACTOR * usualMs)
  }

  #takeSecond(): boolean {
    if (this.#leftCount < 1) return false
    this.#leftCount--
    this.#secondsCount++
    return true
  }

  #wasLate(store: PeerId): void {
    this.#lateAtMs.delete(store)
    this.#lateAtMs.set(store, this.#host.runtime.nowMs)
    if (this.#lateAtMs.size > PROBATION_COUNT_MAX) this.#lateAtMs.delete(this.#lateAtMs.keys().next().value!)
  }
}
