/**
 * Estimates how much more a search must query, using the removal method (DeLury 1947, "On the estimation of biological
 * populations"). A node's *effort* is the fraction of all matches that it holds, some of them already found. A total
 * effort of E finds a fraction 1 - e^-E of the matches. This gives the total number of matches, and hence the effort
 * needed for the missing ones.
 *
 * A prior stabilises the estimate while there are few results. It is dropped if the results contradict it.
 */
export class Forecast {
  readonly #guessedCount: number
  #spentEffort: number
  #openEffort = 0

  /** `ownEffort` is the fraction of matches held locally, and `guessedCount` is the prior for their total. */
  constructor({ guessedCount, ownEffort }: { readonly guessedCount: number; readonly ownEffort: number }) {
    this.#guessedCount = guessedCount
    this.#spentEffort = ownEffort
  }

  /** Records a request in flight, with its expected effort. */
  open(effort: number): void {
    this.#openEffort += effort
  }

  /** Records a finished request. `spentEffort` is that of the node that replied, or 0 if none did. */
  close({ effort, spentEffort }: { readonly effort: number; readonly spentEffort: number }): void {
    this.#openEffort -= effort
    this.#spentEffort += spentEffort
  }

  /**
   * Returns the additional effort needed to find the missing matches and a reserve: Infinity if there are too few, and
   * 0 if the requests in flight may be enough. It is more optimistic while many replies are pending, because the
   * estimate fluctuates and requests sent at a low point cannot be recalled.
   */
  remainingEffort({ foundCount, missingCount, reserveCount }: Progress): number {
    const leftCount = this.#matchCount(foundCount) * Math.exp(-this.#spentEffort)
    const effortFor = (count: number): number => (count < leftCount ? -Math.log1p(-count / leftCount) : Infinity)
    const optimism = 1 + (OPTIMISM * this.#openEffort) / (this.#openEffort + this.#spentEffort)
    if (effortFor(missingCount / optimism) <= this.#openEffort) return 0
    return effortFor(missingCount + reserveCount) - this.#openEffort
  }

  #matchCount(foundCount: number): number {
    const seenShare = -Math.expm1(-this.#spentEffort)
    const guessedFinds = this.#guessedCount * seenShare
    const isPlausible = Math.abs(foundCount - guessedFinds) <= DEVIATION_COUNT_MAX * Math.sqrt(guessedFinds)
    if (!isPlausible) return (foundCount + 0.5) / seenShare
    return (foundCount + GUESS_WEIGHT) / (seenShare + GUESS_WEIGHT / this.#guessedCount)
  }
}

/** A search's progress, in matches. */
export interface Progress {
  readonly foundCount: number
  readonly missingCount: number
  readonly reserveCount: number
}

/** The prior's weight, in matches. A higher one stabilises the first round but corrects a poor prior more slowly. */
const GUESS_WEIGHT = 8
/** The prior is dropped beyond this many standard deviations. A higher limit slows queries that match nothing. */
const DEVIATION_COUNT_MAX = 3
/**
 * How far pending replies are assumed to exceed the forecast, as a multiple of it. A higher value contacts fewer nodes
 * but starts the next round later.
 */
const OPTIMISM = 2
