import { asRoostError, BoundedMap, RoostError, type AbortSignalLike, type PeerId } from '../../../overlay/index.ts'
import type { DataHost } from './data-host.ts'
import { Distances } from './distances.ts'
import { LinkedAbort } from './linked-abort.ts'

/** A store counts as late after this multiple of the recent median response time. */
const LATE_FACTOR = 3
/** The minimum hedging delay. Users do not notice shorter waits. */
const LATE_MS_MIN = 20
/**
 * The hedging delay for the local store. Shorter delays mostly mean that this process is busy, and fetching from
 * another node would make it several times busier.
 */
const LOCAL_LATE_MS = 1_000
/** The hedging delay until enough response times have been measured. */
const LATE_MS_UNKNOWN = 500
/** The budget of hedged requests per ordinary request. Unused budget accumulates up to `HEDGE_BURST_MAX`. */
const HEDGE_SHARE = 0.05
const HEDGE_BURST_MAX = 10
/** How long a late store is tried last. */
const PROBATION_MS = 15_000
/** The maximum number of stores on probation. The oldest entry is evicted first. */
const PROBATION_COUNT_MAX = 1_000
/** The number of samples kept, which covers a few seconds of reading. */
const KNOWN_COUNT_MAX = 128
/** The number of samples between recomputations of the median. */
const SORT_EVERY = 16

export interface HedgingOptions {
  /** Disables hedging, so that a read waits for one store at a time. */
  readonly isOff?: boolean
  /** This node's own store, if its replies pass through the same event loop as the reader's work. */
  readonly local?: PeerId
}

interface Asked<Result> {
  readonly sinceMs: number
  readonly outcome: Promise<Outcome<Result>>
}

type Outcome<Result> =
  | { readonly store: PeerId; readonly result: Result }
  | { readonly store: PeerId; readonly thrown: unknown }

/**
 * Hedged reads with latency-induced probation (Dean and Barroso, "The Tail at Scale", CACM 2013). Among many machines
 * one is always slow, and a large read will hit it. If a store is late, the next is asked too and the first reply wins.
 * The late store is then tried last for a while.
 *
 * The paper hedges after the 95th percentile, which stops working if more than 5% of requests are slow. We derive the
 * delay from the median instead, and limit duplicate requests with a budget.
 */
export class Hedging {
  readonly #host: Pick<DataHost, 'runtime' | 'sleep'>
  readonly #isOff: boolean
  readonly #local: PeerId | undefined
  readonly #distances: Distances
  readonly #times = new RecentTimes()
  /** When each store was last late, oldest first. */
  readonly #lateAtMs = new BoundedMap<PeerId, number>(PROBATION_COUNT_MAX)
  #leftCount = HEDGE_BURST_MAX
  #hedgedCount = 0

  constructor(host: Pick<DataHost, 'runtime' | 'sleep'>, { isOff = false, local }: HedgingOptions = {}) {
    this.#host = host
    this.#isOff = isOff
    this.#local = local
    this.#distances = new Distances(host.runtime)
  }

  /** The number of hedged requests sent. */
  get hedgedCount(): number {
    return this.#hedgedCount
  }

  /** Sorts stores by distance, with those on probation last. */
  sortFastestFirst(stores: readonly PeerId[]): PeerId[] {
    const sinceMs = this.#host.runtime.nowMs - PROBATION_MS
    const lateAtMs = (store: PeerId): number => Math.max(sinceMs, this.#lateAtMs.get(store) ?? sinceMs)
    return this.#distances.nearFirst(stores).sort((one, other) => lateAtMs(one) - lateAtMs(other))
  }

  /**
   * Returns the first successful reply from any store, and aborts the other requests. Calls `onFailure` for each
   * failure, and rejects with the last one if all stores fail. A store that times out is retried once, after all the
   * others.
   */
  async first<Result>(
    stores: readonly PeerId[],
    ask: (store: PeerId, signal: AbortSignalLike) => Promise<Result>,
    { signal, onFailure }: { readonly signal: AbortSignalLike; onFailure(store: PeerId, thrown: unknown): void },
  ): Promise<Result> {
    const { runtime, sleep } = this.#host
    const left = [...stores]
    const failed = new Set<PeerId>()
    const ending = new LinkedAbort(signal)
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
    this.#leftCount = Math.min(this.#leftCount + HEDGE_SHARE, HEDGE_BURST_MAX)
    // Hedge only once: a third store is asked only after failures. If the node stops, the requests fail by themselves.
    const delayMs = stores[0] === this.#local ? LOCAL_LATE_MS : this.#lateMs
    let late = this.#isOff ? undefined : unlessAborted(sleep(delayMs), ending)
    let failure: unknown
    try {
      for (askNext(); asked.size > 0;) {
        const outcomes = Array.from(asked.values(), ({ outcome }) => outcome)
        const outcome = await Promise.race(late ? [...outcomes, late] : outcomes)
        if (outcome === undefined) {
          late = undefined
          for (const store of asked.keys()) this.#wasLate(store)
          if (left.length > 0 && this.#takeHedgeToken()) askNext()
          continue
        }
        if ('result' in outcome) {
          if (outcome.store === this.#local && late) {
            this.#distances.add(outcome.store, 0)
            return outcome.result
          }
          // Record aborted requests too, as a lower bound. Otherwise the median would only reflect fast replies.
          for (const { sinceMs } of asked.values()) this.#times.add(runtime.nowMs - sinceMs)
          const askedMs = asked.get(outcome.store)!.sinceMs
          // A request that started after the winner says nothing about its store's distance.
          for (const [store, { sinceMs }] of asked)
            if (sinceMs <= askedMs) this.#distances.add(store, runtime.nowMs - sinceMs)
          return outcome.result
        }
        asked.delete(outcome.store)
        failure = outcome.thrown
        if (signal.aborted) throw new RoostError('CANCELLED', 'the read was cancelled', { cause: failure })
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

  #takeHedgeToken(): boolean {
    if (this.#leftCount < 1) return false
    this.#leftCount--
    this.#hedgedCount++
    return true
  }

  #wasLate(store: PeerId): void {
    this.#lateAtMs.renew(store, this.#host.runtime.nowMs)
  }
}

/**
 * Resolves when a sleep ends, unless `signal` aborts first. A sleep cannot be cancelled, so from then on it must not
 * refer to those who waited for it. It would keep the data of every read in memory until that read would have been late.
 */
function unlessAborted(sleeping: Promise<void>, signal: AbortSignalLike): Promise<undefined> {
  let wake: ((nothing: undefined) => void) | undefined
  const end = (): void => wake?.(undefined)
  sleeping.then(end, end)
  signal.addEventListener('abort', () => (wake = undefined))
  return new Promise((resolve) => (wake = resolve))
}

/** A sliding window of response times. */
class RecentTimes {
  readonly #timesMs: number[] = []
  #count = 0
  #median: number | undefined

  add(timeMs: number): void {
    this.#timesMs[this.#count++ % KNOWN_COUNT_MAX] = timeMs
    if (this.#count % SORT_EVERY !== 0) return
    this.#median = this.#timesMs.toSorted((one, other) => one - other)[this.#timesMs.length >> 1]
  }

  /** The median, or undefined until there are enough samples. */
  get median(): number | undefined {
    return this.#median
  }
}
