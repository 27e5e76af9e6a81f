import { ATTRIBUTE_NAME_CHARS_MAX } from '../attributes/index.ts'
import { shape } from '../env/index.ts'

/** A sorted set of attribute names that queries constrain together, weighted by frequency. */
export interface AskedSet {
  readonly names: readonly string[]
  readonly weight: number
}

/** The query statistics that nodes exchange. */
export type PopularitySummary = readonly AskedSet[]

/** The limit on tracked attribute sets. The least popular is evicted. */
export const ASKED_SET_COUNT_MAX = 24
/** The limit on names per set. The alphabetically first ones are kept. */
export const ASKED_NAMES_MAX = 16
/**
 * The maximum total weight, in queries. Beyond it all weights are scaled down, so old queries decay. It also limits the
 * influence of a peer's summary.
 */
export const ASKED_WEIGHT_MAX = 64

const readSets = shape.list(
  shape.record({
    names: shape.list(shape.text(ATTRIBUTE_NAME_CHARS_MAX), ASKED_NAMES_MAX),
    weight: shape.real,
  }),
  ASKED_SET_COUNT_MAX,
)

/** Validates a peer's summary. */
export const readPopularity: shape.Shape<PopularitySummary> = (value, path) => {
  const sets = readSets(value, path)
  if (sets.some(({ weight }) => weight < 0 || weight > ASKED_WEIGHT_MAX))
    throw shape.malformed(path, `weights from 0 to ${ASKED_WEIGHT_MAX}`)
  return sets
}

/**
 * Tracks which attributes are queried together, so that groupings can follow. Each node counts the queries it sees.
 * Merging adds two summaries and scales the total down to the larger one's. Recirculated data is thus not counted
 * twice, while queries from across the grid still accumulate.
 */
export class Popularity {
  readonly #weights = new Map<string, number>()

  /** Records a query on these canonical attribute names. */
  add(names: readonly string[]): void {
    if (names.length === 0) return
    this.#raise(keyOf(names), 1)
    this.#trim()
  }

  merge(summary: PopularitySummary): void {
    const believed = scaleOf(summary.map(({ weight }) => weight))
    const ours = this.weight
    const theirs = believed * summary.reduce((sum, { weight }) => sum + weight, 0)
    if (theirs === 0) return
    for (const { names, weight } of summary) if (names.length > 0) this.#raise(keyOf(names), weight * believed)
    this.#scale(Math.max(ours, theirs) / (ours + theirs))
    this.#trim()
  }

  /** Returns the attribute sets, most popular first. */
  summary(): PopularitySummary {
    return [...this.#weights]
      .sort((one, other) => other[1] - one[1] || (one[0] < other[0] ? -1 : 1))
      .map(([key, weight]) => ({ names: key.split(SEPARATOR), weight }))
  }

  /** The total weight, in queries. */
  get weight(): number {
    return [...this.#weights.values()].reduce((sum, weight) => sum + weight, 0)
  }

  #trim(): void {
    const excess = this.#weights.size - ASKED_SET_COUNT_MAX
    if (excess > 0)
      for (const [key] of [...this.#weights].sort((one, other) => one[1] - other[1]).slice(0, excess))
        this.#weights.delete(key)
    this.#scale(scaleOf([...this.#weights.values()]))
  }

  #raise(key: string, weight: number): void {
    this.#weights.set(key, (this.#weights.get(key) ?? 0) + weight)
  }

  #scale(factor: number): void {
    if (factor < 1) for (const [key, weight] of this.#weights) this.#weights.set(key, weight * factor)
  }
}

/** A character that cannot occur in an attribute name. */
const SEPARATOR = ' '

function keyOf(names: readonly string[]): string {
  const isCanonical = names.length <= ASKED_NAMES_MAX && names.every((name, at) => at === 0 || names[at - 1]! < name)
  if (isCanonical) return names.join(SEPARATOR)
  return [...new Set(names)].sort().slice(0, ASKED_NAMES_MAX).join(SEPARATOR)
}

function scaleOf(weights: readonly number[]): number {
  return (
    ASKED_WEIGHT_MAX /
    Math.max(
      ASKED_WEIGHT_MAX,
      weights.reduce((sum, weight) => sum + weight, 0),
    )
  )
}
