import type { Grouping } from './grouping.ts'
import type { SelectionOptions } from './options.ts'
import { DIRECT_COUNT } from './relay.ts'

/**
 * Decides when a node next runs anti-entropy in a cell: soon while it is catching up, then at doubling intervals as in
 * Trickle (RFC 6206, section 4.2). The follow-ups matter because two nodes that join together miss each other's
 * announcements. While exchanges find nothing and the cell keeps its shape, the interval grows beyond the usual one.
 * The cell is then *resting*: it has no timer of its own, and is polled once per cycle.
 */
export class ExchangePace {
  readonly usualMs: number
  readonly #grouping: Grouping
  readonly #options: SelectionOptions
  #intervalMs: number
  /** The number of updates that exchanges have brought since the interval was chosen. */
  #gainedCount = 0
  /** The cell's depth when the interval was chosen, or `DISTURBED`. */
  #depth = 0
  #restsUntilMs: number | undefined
  #fillsUntilMs = 0

  constructor(grouping: Grouping, usualMs: number, options: SelectionOptions) {
    this.usualMs = usualMs
    this.#grouping = grouping
    this.#options = options
    this.#intervalMs = usualMs
  }

  /** Whether the cell is large enough, is fully known and has kept its depth since the last exchange. */
  get isSteady(): boolean {
    const { depth, completeDepth, isSmall, isAlone, cell } = this.#grouping
    if (depth === 0 && cell.count <= DIRECT_COUNT) return false
    return depth === this.#depth && completeDepth === depth && !isSmall && !isAlone
  }

  /** Catches up more slowly until this time, because all members are new and do the same. */
  fillUntil(untilMs: number): void {
    this.#fillsUntilMs = untilMs
  }

  isFilling(nowMs: number): boolean {
    return nowMs < this.#fillsUntilMs
  }

  noteGained(count: number): void {
    this.#gainedCount += count
  }

  /** Returns to the usual interval, for example because a member disagrees about the cell's depth. */
  disturb(): void {
    this.#depth = DISTURBED
  }

  /** Chooses the next interval. Returns the delay for a timer, or undefined if the cell rests. */
  next(nowMs: number, random: number): number | undefined {
    const { cell, depth } = this.#grouping
    const isBehind = this.#gainedCount > cell.count * BEHIND_SHARE
    const factor = this.#intervalMs < this.usualMs ? 2 : this.#gainedCount === 0 ? REST_FACTOR : 1
    const limitMs = this.usualMs * (this.#intervalMs >= this.usualMs && this.#mayRest ? this.#backoffMax : 1)
    const againMs = this.isFilling(nowMs) ? this.usualMs / 2 : this.#options.exchangeAgainMs
    this.#intervalMs = isBehind ? againMs : Math.min(factor * this.#intervalMs, limitMs)
    this.#gainedCount = 0
    this.#depth = depth
    const delayMs = this.#intervalMs * (1 + JITTER * (random - 0.5))
    this.#restsUntilMs = this.#intervalMs > this.usualMs ? nowMs + delayMs : undefined
    return this.#restsUntilMs === undefined ? delayMs : undefined
  }

  /** Ends the rest if it is over or the cell needs repair. Returns whether it did, and an exchange is thus due. */
  wake(nowMs: number): boolean {
    if (this.#restsUntilMs === undefined || (nowMs < this.#restsUntilMs && this.#mayRest)) return false
    this.#restsUntilMs = undefined
    return true
  }

  get #mayRest(): boolean {
    return this.isSteady && this.#gainedCount <= this.#grouping.cell.count * IN_FLIGHT_SHARE
  }

  /** Exchanges also refresh contacts, and a deep cell has more of them, so it rests less. */
  get #backoffMax(): number {
    return Math.min(this.#options.backoffMax, Math.max(2, LEVEL_REFRESH_COUNT / this.#grouping.depth))
  }
}

/** A node that learns more than this fraction of its cell in one exchange is still catching up. */
const BEHIND_SHARE = 1 / 8
/** Up to this fraction of a cell, the gains of an exchange are probably updates that relays were about to deliver. */
const IN_FLIGHT_SHARE = 1 / 40
/** The jitter of the exchange interval, so that nodes that caught up together do not stay in lockstep. */
const JITTER = 1 / 5
/** A resting node runs one exchange per level of contacts within this many usual intervals. */
const LEVEL_REFRESH_COUNT = 18
/** The factor by which each idle exchange lengthens the rest. */
const REST_FACTOR = 4
const DISTURBED = -1
