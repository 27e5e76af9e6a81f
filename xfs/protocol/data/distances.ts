import type { PeerId, Runtime } from '../../../overlay/index.ts'

/** How long a measure holds; then the store is tried again as if it were near. */
const MEASURED_MS = 300_000
/** Stores that take no more than this beside the nearest are as near: a file is read from all of them at once. */
const NEAR = { factor: 2, slackMs: 10 } as const
/** Answers after which a store is judged: the first may have waited for a connection. */
const ANSWERS_COUNT_MIN = 3
/** Beyond it the one that was measured first is forgotten. */
const MEASURED_COUNT_MAX = 1_000

/** How far stores are: the least that an answer took lately, which is what the way costs when nobody waits on it (as BBR's RTprop: Cardwell and others, 2016). */
export class Distances {
  readonly #runtime: Pick<Runtime, 'nowMs'>
  readonly #measures = new Map<PeerId, { leastMs: number; count: number; readonly sinceMs: number }>()

  constructor(runtime: Pick<Runtime, 'nowMs'>) {
    this.#runtime = runtime
  }

  add(store: PeerId, tookMs: number): void {
    const measure = this.#measureOf(store) ?? { leastMs: tookMs, count: 0, sinceMs: this.#runtime.nowMs }
    measure.leastMs = Math.min(measure.leastMs, tookMs)
    measure.count++
    this.#measures.set(store, measure)
    if (this.#measures.size > MEASURED_COUNT_MAX) this.#measures.delete(this.#measures.keys().next().value!)
  }

  /** The same ones: those that are near, or not measured yet, in their order, and then the others by distance. */
  nearFirst(stores: readonly PeerId[]): PeerId[] {
    const distancesMs = new Map<PeerId, number>()
    for (const store of stores) {
      const measure = this.#measureOf(store)
      if (measure && measure.count >= ANSWERS_COUNT_MIN) distancesMs.set(store, measure.leastMs)
    }
    const nearMs = NEAR.factor * Math.min(...distancesMs.values()) + NEAR.slackMs
    const beyondMs = (store: PeerId): number => Math.max(0, (distancesMs.get(store) ?? 0) - nearMs)
    return stores.toSorted((one, other) => beyondMs(one) - beyondMs(other))
  }

  #measureOf(store: PeerId) {
    const measure = this.#measures.get(store)
    return measure && this.#runtime.nowMs - measure.sinceMs < MEASURED_MS ? measure : undefined
  }
}
