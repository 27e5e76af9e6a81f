/**
 * How much more a search has to ask, by the removal method of fisheries (DeLury 1947, "On the estimation of biological populations"): each node
 * that is asked holds a share of all matches, its *effort*, some of them found before. After efforts that sum to E a share of 1 - e^-E
 * is found. That tells how many there are, and so what effort those take that are missing.
 *
 * A handful of finds says little, and a guess from elsewhere steadies the count. It is dropped when the finds speak against it.
 */
export class Forecast {
  readonly #guessedCount: number
  #spentEffort: number
  #openEffort = 0

  /** `ownEffort` is the share that the asker holds itself; `guessedCount` how many are thought to match. */
  constructor({ guessedCount, ownEffort }: { readonly guessedCount: number; readonly ownEffort: number }) {
    this.#guessedCount = guessedCount
    this.#spentEffort = ownEffort
  }

  /** Somebody is asked, of whom so much is hoped. */
  open(effort: number): void {
    this.#openEffort += effort
  }

  /** That is over, and it was somebody with `spentEffort` who answered; 0 for nobody. */
  close({ effort, spentEffort }: { readonly effort: number; readonly spentEffort: number }): void {
    this.#openEffort -= effort
    this.#spentEffort += spentEffort
  }

  /**
   * The effort that is lacking beside what is under way, to find the missing and a reserve: infinite where there are not so many, and 0
   * where those who are being asked may well bring the missing. The more of all answers are still to come, the more luck is allowed for:
   * the count is made anew with each answer, and what was asked because of its lowest moment cannot be taken back.
   */
  lackingEffort({ foundCount, missingCount, reserveCount }: Progress): number {
    const leftCount = this.#matchCount(foundCount) * Math.exp(-this.#spentEffort)
    const effortFor = (count: number): number => (count < leftCount ? -Math.log1p(-count / leftCount) : Infinity)
    const luck = 1 + (LUCK * this.#openEffort) / (this.#openEffort + this.#spentEffort)
    if (effortFor(missingCount / luck) <= this.#openEffort) return 0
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

/** Of one search, in matches. */
export interface Progress {
  readonly foundCount: number
  readonly missingCount: number
  readonly reserveCount: number
}

/** The guess counts as so many finds. More steadies the first step, and holds on longer to a guess that is a little off. */
const GUESS_WEIGHT = 8
/** Finds that are further from the guess, in standard deviations, have it dropped. More, and a query that nothing matches begins too timidly. */
const DEVIATION_COUNT_MAX = 3
/** While all answers are still to come, they may bring so many times the forecast on top of it. More saves contacts, and begins the next step later. */
const LUCK = 2
