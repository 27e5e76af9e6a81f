export interface BatchesOptions<Thing, Result> {
  /** Gives a result for each, in their order. What it throws is thrown for all of them. */
  readonly run: (things: readonly Thing[]) => Promise<readonly Result[]>
  /** Batches that run at once. */
  readonly atOnceCount: number
  /** How many things a batch has at most, and how much they weigh together. One that is heavier goes alone. */
  readonly countMax: number
  readonly weight?: { readonly of: (thing: Thing) => number; readonly max: number }
}

type Waiting<Thing, Result> = PromiseWithResolvers<Result> & { readonly thing: Thing }

/**
 * For what costs as much for one thing as for many: begins at once while little is to do, and what comes while all are busy goes together (group commit).
 * It is for callers to bound how many wait.
 */
export class Batches<Thing, Result> {
  readonly #options: BatchesOptions<Thing, Result>
  readonly #waiting: Waiting<Thing, Result>[] = []
  #runningCount = 0

  constructor(options: BatchesOptions<Thing, Result>) {
    this.#options = options
  }

  add(thing: Thing): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>()
    this.#waiting.push({ thing, promise, resolve, reject })
    if (this.#runningCount < this.#options.atOnceCount) void this.#runAll()
    return promise
  }

  async #runAll(): Promise<void> {
    this.#runningCount++
    // What is added in the same moment comes along.
    await Promise.resolve()
    while (this.#waiting.length > 0) {
      const batch = this.#waiting.splice(0, this.#nextCount())
      try {
        const results = await this.#options.run(batch.map(({ thing }) => thing))
        for (const [at, { resolve }] of batch.entries()) resolve(results[at]!)
      } catch (thrown) {
        for (const { reject } of batch) reject(thrown)
      }
    }
    this.#runningCount--
  }

  #nextCount(): number {
    const { countMax, weight } = this.#options
    if (weight === undefined) return countMax
    let sum = 0
    const beyond = this.#waiting.slice(0, countMax).findIndex(({ thing }) => (sum += weight.of(thing)) > weight.max)
    return beyond < 0 ? countMax : Math.max(beyond, 1)
  }
}
