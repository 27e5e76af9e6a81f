/**
 * Tracks recent usage per user, in core-seconds that decay with the half-life `USAGE_HALF_LIFE_MS` (Kay and Lauder, "A
 * fair share scheduler", CACM 1988; Jackson, Snell and Clement, "Core algorithms of the Maui scheduler", JSSPP 2001).
 * The priority factor is that of Slurm's multifactor plugin, `2^(-usage share / entitled share)`: 1 for no usage, and
 * 0.5 for exactly a fair share.
 *
 * There are two differences from Slurm:
 * - Slurm divides by total usage, so 1 s on an idle machine is a 100% share until another user runs something. Here the
 *   total includes `QUIET_CORE_SECONDS`, so the factor returns to 1 by itself.
 * - The table is bounded. When it is full, a new user replaces the lightest one and inherits that usage (Space-Saving:
 *   Metwally, Agrawal and El Abbadi, ICDT 2005). A listed user is never undercounted, and is overcounted by at most the
 *   total divided by `usersCountMax`. Flooding the table with identities gains nothing.
 *
 * Amounts are stored relative to a reference time, so decay needs no periodic updates (forward decay: Cormode,
 * Shkapenyuk, Srivastava and Xu, ICDE 2009).
 */
export class FairShare {
  readonly #halfLifeMs: number
  readonly #usersCountMax: number
  readonly #weights: ReadonlyMap<string, number>
  /** Usage by user, scaled to the reference time `#sinceMs`. Later charges weigh more. */
  readonly #amounts = new Map<string, number>()
  #total = 0
  #weightTotal = 0
  #sinceMs: number
  #latestMs: number

  constructor(nowMs: number, options: FairShareOptions = {}) {
    this.#halfLifeMs = options.halfLifeMs ?? USAGE_HALF_LIFE_MS
    this.#usersCountMax = options.usersCountMax ?? USERS_COUNT_MAX
    this.#weights = options.weights ?? new Map()
    this.#sinceMs = this.#latestMs = nowMs
  }

  /** Adds to a user's usage. A `nowMs` in the past is treated as the latest time seen. */
  charge(user: string, coreSeconds: number, nowMs: number): void {
    if (!(coreSeconds > 0)) return
    this.#advance(nowMs)
    const amount = coreSeconds * this.#worth()
    const before = this.#amounts.get(user) ?? this.#admit(user)
    this.#amounts.set(user, before + amount)
    this.#total += amount
  }

  /** Returns a user's decayed usage in core-seconds. */
  usage(user: string, nowMs: number): number {
    this.#advance(nowMs)
    return (this.#amounts.get(user) ?? 0) / this.#worth()
  }

  /** Returns a user's priority factor: 1 for no usage, 0.5 for a fair share, and approaching 0 beyond that. */
  factor(user: string, nowMs: number): number {
    this.#advance(nowMs)
    const amount = this.#amounts.get(user)
    if (amount === undefined) return 1
    const usedShare = amount / (this.#total + QUIET_CORE_SECONDS * this.#worth())
    const entitledShare = this.#weightOf(user) / this.#weightTotal
    return 2 ** -(usedShare / entitledShare)
  }

  get usersCount(): number {
    return this.#amounts.size
  }

  /** Adds a user and returns the initial usage: 0, or that of the user evicted from a full table. */
  #admit(user: string): number {
    let inherited = 0
    if (this.#amounts.size >= this.#usersCountMax) {
      let least: string | undefined
      inherited = Infinity
      for (const [other, amount] of this.#amounts) if (amount < inherited) [least, inherited] = [other, amount]
      this.#forget(least!)
    }
    this.#weightTotal += this.#weightOf(user)
    return inherited
  }

  #forget(user: string): void {
    this.#amounts.delete(user)
    this.#weightTotal -= this.#weightOf(user)
  }

  #weightOf(user: string): number {
    return this.#weights.get(user) ?? 1
  }

  /** Returns the weight of a core-second now, relative to one at `#sinceMs`. */
  #worth(): number {
    return 2 ** ((this.#latestMs - this.#sinceMs) / this.#halfLifeMs)
  }

  #advance(nowMs: number): void {
    if (nowMs <= this.#latestMs) return
    this.#latestMs = nowMs
    if (nowMs - this.#sinceMs > REBASE_HALF_LIVES * this.#halfLifeMs) this.#rebase()
  }

  /**
   * Moves the reference time to now and drops negligible users. Recomputes the total, so that rounding errors do not
   * accumulate.
   */
  #rebase(): void {
    const worth = this.#worth()
    this.#sinceMs = this.#latestMs
    this.#total = 0
    for (const [user, before] of this.#amounts) {
      const amount = before / worth
      if (amount < NEGLIGIBLE_CORE_SECONDS) this.#forget(user)
      else {
        this.#amounts.set(user, amount)
        this.#total += amount
      }
    }
  }
}

export interface FairShareOptions {
  readonly halfLifeMs?: number
  readonly usersCountMax?: number
  /** Each user's relative share, which must be positive. Default: 1. */
  readonly weights?: ReadonlyMap<string, number>
}

/**
 * One week, as in Slurm. A shorter half-life discounts a burst sooner, but lets a user with a weekly burst go first
 * every time.
 */
const USAGE_HALF_LIFE_MS = 7 * 24 * 3_600_000

/** The maximum number of users that a node tracks. */
const USERS_COUNT_MAX = 10_000

/** A baseline of one core-hour. Usage far below it has no effect on priority. */
export const QUIET_CORE_SECONDS = 3_600

const NEGLIGIBLE_CORE_SECONDS = 1

/**
 * The number of half-lives after which stored usage is rescaled to the current time. Weights grow by about 2^8 until
 * then.
 */
const REBASE_HALF_LIVES = 8
