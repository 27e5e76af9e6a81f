import type { Attributes, AttributeValue } from '../../overlay/attributes/index.ts'
import { shuffle, type Rng } from '../../overlay/env/index.ts'
import { drawsFor, type Population } from '../population/index.ts'
import type { SimulatedQuery } from './query.ts'
import { attributeText, quoted } from './translate.ts'

export interface GenerateOptions {
  readonly population: Population
  readonly nodesCount: number
  readonly seed: number
  readonly queriesCount: number
  /** The number of attributes that a query constrains. `share` is the share of nodes that should match. */
  readonly constrainCount: number
  readonly share: number
  /** The number of nodes that each query asks for. */
  readonly want: number
}

/** The largest sample of machines used to measure a query's selectivity. */
const SAMPLE_COUNT_MAX = 50_000
/** The candidate boxes drawn per query. The one closest to the target share wins. */
const DRAW_COUNT_MAX = 12
/** A box is accepted at once if its share is within this factor of the target. */
const NEAR_FACTOR = 1.1
/** The bisection steps used to fit a box's width. */
const STEP_COUNT = 20

/**
 * Generates random range queries (boxes) that each match about `share` of the nodes. A box is centred on a random
 * machine and constrains some of its attributes. Each attribute gets a window that covers the same share of nodes, and
 * the windows widen together until the target is reached. A window at the end of a range is shifted, not clipped. Text
 * must equal the centre's value. Discrete attributes cannot reach every share, so the best of 12 draws is used.
 */
export function generateQueries(options: GenerateOptions): SimulatedQuery[] {
  const space = new Space(options.population, Math.min(options.nodesCount, SAMPLE_COUNT_MAX))
  return Array.from({ length: options.queriesCount }, (_, index) => {
    const rng = drawsFor(options.seed, 'query', index)
    let best: Box | undefined
    for (let drawn = 0; drawn < DRAW_COUNT_MAX; drawn++) {
      const box = space.drawBox(options.constrainCount, options.share, rng)
      if (box === undefined) continue
      if (best === undefined || offBy(box, options.share) < offBy(best, options.share)) best = box
      if (offBy(best, options.share) <= NEAR_FACTOR) break
    }
    return boxQuery(best?.sides ?? [], options.want)
  })
}

type Side =
  | { readonly attribute: string; readonly low: number; readonly high: number }
  | { readonly attribute: string; readonly text: string | boolean }

interface Box {
  readonly sides: readonly Side[]
  readonly share: number
}

function offBy({ share }: Box, wanted: number): number {
  return share === 0 ? Infinity : Math.max(share / wanted, wanted / share)
}

/** One attribute of all sampled machines, in typed arrays because it is scanned about 10,000 times. */
interface Values {
  /** Each machine's numeric value, or NaN. `sorted` has the same numbers in order. */
  readonly numbers: Float64Array
  readonly sorted: Float64Array
  /** A numeric code for each machine's text or boolean value, or NaN. */
  readonly codes: Float64Array
  readonly codeOf: ReadonlyMap<AttributeValue, number>
}

/** The sample of machines used to measure selectivity. */
class Space {
  readonly #machines: readonly Attributes[]
  readonly #names: readonly string[]
  /** Attribute columns, built on first use. */
  readonly #values = new Map<string, Values>()

  constructor(population: Population, sampleCount: number) {
    this.#machines = Array.from({ length: sampleCount }, (_, index) => population.machine(index).attributes)
    this.#names = population.attributeNames
  }

  /** Fits a box around a random machine. Returns undefined if that machine has too few attributes. */
  drawBox(constrainCount: number, share: number, rng: Rng): Box | undefined {
    const centre = this.#machines[rng.below(this.#machines.length)]!
    const names = shuffle(
      this.#names.filter((name) => centre[name] !== undefined && typeof centre[name] !== 'object'),
      rng,
    )
    if (names.length < constrainCount) return undefined
    const chosen = names.slice(0, constrainCount)
    let [low, high] = [0, 1]
    for (let step = 0; step < STEP_COUNT; step++) {
      const width = (low + high) / 2
      if (this.#shareOf(this.#sides(chosen, centre, width)) < share) low = width
      else high = width
    }
    const boxes = [low, high].map((width) => {
      const sides = this.#sides(chosen, centre, width)
      return { sides, share: this.#shareOf(sides) }
    })
    return offBy(boxes[0]!, share) < offBy(boxes[1]!, share) ? boxes[0] : boxes[1]
  }

  #sides(names: readonly string[], centre: Attributes, width: number): Side[] {
    return names.map((attribute) => {
      const value = centre[attribute]!
      return typeof value === 'number'
        ? { attribute, ...window(this.#valuesOf(attribute).sorted, value, width) }
        : { attribute, text: value as string | boolean }
    })
  }

  #shareOf(sides: readonly Side[]): number {
    const ranges = sides.map((side) => {
      const { numbers, codes, codeOf } = this.#valuesOf(side.attribute)
      if ('low' in side) return { values: numbers, low: side.low, high: side.high }
      const code = codeOf.get(side.text)!
      return { values: codes, low: code, high: code }
    })
    let count = 0
    for (let machine = 0; machine < this.#machines.length; machine++) {
      let isIn = true
      for (const { values, low, high } of ranges) {
        const value = values[machine]!
        if (value >= low && value <= high) continue
        isIn = false
        break
      }
      if (isIn) count++
    }
    return count / this.#machines.length
  }

  #valuesOf(attribute: string): Values {
    let values = this.#values.get(attribute)
    if (values === undefined) this.#values.set(attribute, (values = readValues(this.#machines, attribute)))
    return values
  }
}

function readValues(machines: readonly Attributes[], attribute: string): Values {
  const numbers = new Float64Array(machines.length).fill(Number.NaN)
  const codes = new Float64Array(machines.length).fill(Number.NaN)
  const codeOf = new Map<AttributeValue, number>()
  for (const [index, machine] of machines.entries()) {
    const value = machine[attribute]
    if (value === undefined) continue
    if (typeof value === 'number') numbers[index] = value
    else {
      if (!codeOf.has(value)) codeOf.set(value, codeOf.size)
      codes[index] = codeOf.get(value)!
    }
  }
  return { numbers, sorted: numbers.filter((value) => !Number.isNaN(value)).sort(), codes, codeOf }
}

/** Returns the range around `value` that covers the share `width` of all values. */
function window(sorted: Float64Array, value: number, width: number): { readonly low: number; readonly high: number } {
  const count = Math.max(1, Math.round(width * sorted.length))
  const start = Math.max(0, Math.min(firstAtLeast(sorted, value) - (count >> 1), sorted.length - count))
  return { low: Math.min(sorted[start]!, value), high: Math.max(sorted[start + count - 1]!, value) }
}

function firstAtLeast(sorted: Float64Array, value: number): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (sorted[middle]! < value) low = middle + 1
    else high = middle
  }
  return low
}

function isWithin(side: Side, value: AttributeValue | undefined): boolean {
  return 'text' in side ? value === side.text : typeof value === 'number' && value >= side.low && value <= side.high
}

function boxQuery(sides: readonly Side[], count: number): SimulatedQuery {
  const conditions = sides.map((side) => {
    const attribute = attributeText(side.attribute)
    if ('low' in side) return `${attribute} >= ${side.low} && ${attribute} <= ${side.high}`
    return `${attribute} =?= ${typeof side.text === 'string' ? quoted(side.text) : side.text}`
  })
  return {
    where: conditions.length === 0 ? 'true' : conditions.join(' && '),
    count,
    isMatch: (attributes) => sides.every((side) => isWithin(side, attributes[side.attribute])),
  }
}
