/** The maximum number of elements in one array. */
export const ELEMENTS_COUNT_MAX = 1_000_000
/** The maximum number of elements whose values a job description lists one by one. */
export const LISTED_COUNT_MAX = 10_000
/** The maximum length of an index expression. */
const INDEXES_CHARS_MAX = 8_192

/** The elements of a job array. */
export interface ArrayDescription {
  /** Ascending, unique indexes, such as `1-100`, `0-99:2` or `1,5,9-12`. */
  readonly indexes: string
  /** The maximum number of elements that may be running or being placed at once. Default: no limit. */
  readonly atOnce?: number
}

/**
 * Parses `array`: a list, or an index expression with an optional `%limit`. Returns an error message if it is invalid.
 */
export function readArray(value: unknown): ArrayDescription | string {
  if (typeof value === 'number')
    return `write \`1-${value}\` for ${value} elements, or \`[${value}]\` for this one index`
  const text = Array.isArray(value) ? value.map(String).join(',') : value
  if (typeof text !== 'string' || text.length > INDEXES_CHARS_MAX) return EXPECTED
  const [, indexes, bound] = /^([^%]*)(?:%(\d{1,7}))?$/.exec(text.replaceAll(/\s+/g, '')) ?? []
  if (indexes === undefined) return EXPECTED
  if (bound !== undefined && Number(bound) === 0) return 'the limit after `%` must be at least 1'
  const ranges = parseRanges(indexes)
  if (typeof ranges === 'string') return ranges
  if (countIn(ranges) > ELEMENTS_COUNT_MAX) return `an array can have at most ${ELEMENTS_COUNT_MAX} elements`
  return { indexes, ...(bound !== undefined && { atOnce: Number(bound) }) }
}

/** Sorts an index expression and removes duplicates. Returns it unchanged if it is already in order or is invalid. */
export function sortIndexes(expression: string): string {
  const [list = '', ...limit] = expression.split('%')
  if (list.length > INDEXES_CHARS_MAX || typeof parseRanges(list) !== 'string') return expression
  const indexes = new Set<number>()
  let count = 0
  for (const part of list.split(',')) {
    const array = readArray(part)
    if (typeof array === 'string' || (count += elementCountOf(array)) > 2 * ELEMENTS_COUNT_MAX) return expression
    for (const index of indexesOf(array)) indexes.add(index)
  }
  return [indexesText(Uint32Array.from(indexes).toSorted()), ...limit].join('%')
}

/** Expands an array's indexes in ascending order. */
export function indexesOf(array: ArrayDescription): Uint32Array {
  const ranges = rangesOf(array)
  const indexes = new Uint32Array(countIn(ranges))
  let position = 0
  for (const { first, last, step } of ranges)
    for (let index = first; index <= last; index += step) indexes[position++] = index
  return indexes
}

/** Returns the number of elements. */
export function elementCountOf(array: ArrayDescription): number {
  return IndexSet.of(array).length
}

export function hasElement(array: ArrayDescription, index: number): boolean {
  return IndexSet.of(array).positionOf(index) !== undefined
}

/** Maps between an array's indexes and their positions, which count from 0, without expanding its ranges. */
export class IndexSet {
  static readonly #parsed = new WeakMap<ArrayDescription, IndexSet>()
  readonly length: number = 0
  readonly #ranges: (Range & { readonly position: number })[] = []

  private constructor(ranges: readonly Range[]) {
    for (const range of ranges) {
      this.#ranges.push({ ...range, position: this.length })
      this.length += countIn([range])
    }
  }

  static of(array: ArrayDescription): IndexSet {
    const set = IndexSet.#parsed.get(array) ?? new IndexSet(rangesOf(array))
    IndexSet.#parsed.set(array, set)
    return set
  }

  /** Returns the index at a position, which must be below `length`. */
  at(position: number): number {
    const range = this.#find('position', position)
    return range.first + (position - range.position) * range.step
  }

  positionOf(index: number): number | undefined {
    const { first, last, step, position } = this.#find('first', index)
    const steps = (index - first) / step
    return index >= first && index <= last && Number.isInteger(steps) ? position + steps : undefined
  }

  /** Formats the indexes from position `from` up to, but not including, `to` like `indexesText`. */
  text(from: number, to: number): string {
    const [first, last] = [this.at(from), this.at(to - 1)]
    if (last > first && last - first === to - 1 - from) return `${first}-${last}`
    return indexesText(Array.from({ length: to - from }, (_, offset) => this.at(from + offset)))
  }

  /** Returns the last range that starts at or before a value, or else the first range. */
  #find(key: 'first' | 'position', value: number): Range & { readonly position: number } {
    let [low, high] = [0, this.#ranges.length - 1]
    while (low < high) {
      const middle = (low + high + 1) >>> 1
      if (this.#ranges[middle]![key] <= value) low = middle
      else high = middle - 1
    }
    return this.#ranges[low]!
  }
}

/** Formats sorted indexes as ranges: `1-80,95`. */
export function indexesText(sorted: Iterable<number>): string {
  const ranges: { first: number; last: number }[] = []
  for (const index of sorted) {
    const range = ranges.at(-1)
    if (range?.last === index - 1) range.last = index
    else ranges.push({ first: index, last: index })
  }
  return ranges.map(({ first, last }) => (first === last ? String(first) : `${first}-${last}`)).join(',')
}

interface Range {
  readonly first: number
  readonly last: number
  readonly step: number
}

const EXPECTED = 'expected indexes such as `1-100`, `0-99:2`, `1,5,9-12` or `1-10000%50`'

function rangesOf({ indexes }: ArrayDescription): readonly Range[] {
  const ranges = parseRanges(indexes)
  if (typeof ranges === 'string') throw new TypeError(ranges)
  return ranges
}

function parseRanges(text: string): readonly Range[] | string {
  const ranges: Range[] = []
  for (const part of text.split(',')) {
    const match = /^(\d{1,7})(?:-(\d{1,7})(?::(\d{1,7}))?)?$/.exec(part)
    if (!match) return EXPECTED
    const first = Number(match[1])
    const last = Number(match[2] ?? first)
    const step = Number(match[3] ?? 1)
    if (last < first || step === 0) return `\`${part}\` is an empty range`
    if (first <= (ranges.at(-1)?.last ?? -1))
      return `\`${part}\`: indexes must be in ascending order, without duplicates`
    ranges.push({ first, last, step })
  }
  return ranges
}

function countIn(ranges: readonly Range[]): number {
  return ranges.reduce((sum, { first, last, step }) => sum + Math.floor((last - first) / step) + 1, 0)
}
