import type { Intervals } from './intervals.ts'
import { coverOf } from './intervals.ts'
import { after, compareOrdered, type Bound, type Ordered } from './ordered.ts'

/**
 * The number of bits in an attribute's rank (its quantile). Each attribute has 64 ranks, so a grouping of four
 * attributes uses 24 of a key's 32 bits.
 */
export const RANK_BITS = 6
export const RANK_COUNT = 1 << RANK_BITS
/** The maximum number of borders per attribute: one between each pair of adjacent ranks. */
export const BORDER_COUNT_MAX = RANK_COUNT - 1

/**
 * The quantile borders that divide an attribute into ranks with about equally many nodes, as ascending values with
 * multiplicities. Rank 0 is below the first border, and rank k starts at the k-th. A common value covers several
 * borders, and its nodes are spread over as many ranks.
 */
export interface Borders {
  readonly values: readonly Ordered[]
  readonly counts: readonly number[]
}

/** An inclusive range of an attribute's ranks (quantiles). */
export interface RankRange {
  readonly first: number
  readonly last: number
}

/** Maps values to ranks, using the cumulative border counts before and after each border value. */
export class RankTable {
  readonly #values: readonly Ordered[]
  readonly #before: readonly number[]
  readonly #until: readonly number[]
  /** Preallocated ranges shared by all nodes: for values between borders and, in `#spread`, on a border. */
  readonly #between: readonly RankRange[]
  readonly #spread: readonly RankRange[]
  readonly #texts = new Map<string, RankRange>()

  constructor({ values, counts }: Borders) {
    this.#values = values
    const until: number[] = []
    let sum = 0
    for (const count of counts) until.push((sum += count))
    this.#until = until
    this.#before = until.map((ends, index) => ends - counts[index]!)
    this.#between = [0, ...until].map((rank) => ({ first: rank, last: rank }))
    this.#spread = until.map((last, index) => ({ first: this.#before[index]! + 1, last }))
  }

  /** The ranks covered by each border value. */
  get spread(): readonly RankRange[] {
    return this.#spread
  }

  /** The ranks over which the nodes with this value are spread. */
  rangeOf(value: Ordered): RankRange {
    const values = this.#values
    let low = 0
    let high = values.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (compareOrdered(values[middle]!, value) <= 0) low = middle + 1
      else high = middle
    }
    const isBorder = low > 0 && compareOrdered(values[low - 1]!, value) === 0
    return isBorder ? this.#spread[low - 1]! : this.#between[low]!
  }

  /** Returns the ranks of a string in any case. Cached, because many nodes have the same strings. */
  rangeOfText(text: string): RankRange {
    let range = this.#texts.get(text)
    if (range === undefined) {
      range = this.rangeOf(text.toLowerCase())
      if (this.#texts.size >= TEXT_COUNT_MAX) this.#texts.clear()
      this.#texts.set(text, range)
    }
    return range
  }

  /**
   * Returns, for each rank, whether `intervals` contains `NONE`, `SOME` or `ALL` of its values. `convert` is applied to
   * the borders first. If it does not preserve their order, every rank is `SOME`.
   */
  cover(intervals: Intervals, convert?: (value: Ordered) => Ordered): Uint8Array {
    const cover = new Uint8Array(RANK_COUNT)
    const ends = convert === undefined ? this.#values : this.#values.map(convert)
    if (convert !== undefined && !isAscending(ends)) return cover.fill(SOME)
    const cut = (low: Ordered, high: Bound): number => COVERS[coverOf(intervals, low, high)]
    cover[0] = cut(null, ends.length === 0 ? undefined : highEnd(ends[0]!, convert !== undefined))
    for (const [index, low] of ends.entries()) {
      const until = this.#until[index]!
      cover.fill(cut(low, after(low)), this.#before[index]! + 1, until)
      const next = ends[index + 1]
      cover[until] = cut(low, next === undefined ? undefined : highEnd(next, convert !== undefined))
    }
    return cover
  }
}

/** The size of each attribute's string cache. */
const TEXT_COUNT_MAX = 512

export const NONE = 0
export const SOME = 1
export const ALL = 2
const COVERS = { none: NONE, some: SOME, all: ALL } as const

/** Returns a rank's exclusive upper bound. Conversion can round smaller values up to the border itself. */
function highEnd(border: Ordered, isConverted: boolean): Ordered {
  return isConverted ? after(border) : border
}

function isAscending(values: readonly Ordered[]): boolean {
  return values.every((value, index) => index === 0 || compareOrdered(values[index - 1]!, value) <= 0)
}
