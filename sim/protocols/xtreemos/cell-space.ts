import { attributeOf, type Attributes } from '../../../overlay/attributes/index.ts'
import { parseExpression } from '../../../overlay/classad/index.ts'
import { type Box, planQuery } from '../../../overlay/layout/index.ts'
import { coverOf } from '../../../overlay/layout/intervals.ts'
import { compareBounds, compareOrdered, type Ordered, orderedOf } from '../../../overlay/layout/ordered.ts'
import type { GridSetup } from '../protocol.ts'

interface Dimension {
  readonly name: string
  /** The lower border of each of the 2^levels intervals. Equal borders leave an interval empty. */
  readonly borders: readonly Ordered[]
}

/** For each dimension, whether a box overlaps each interval. */
type Region = readonly (readonly boolean[])[]

/**
 * The nested cells. Each attribute is a dimension, and each level halves every dimension in turn. Each of these cuts
 * separates a node from one neighbouring cell, called a slot here: slot `level * dimensions + dimension`, with level 0
 * the coarsest. A node's slots and its own smallest cell cover the space without overlap.
 */
export class CellSpace {
  /** The slot number that stands for a node's own smallest cell. It is above all others. */
  readonly ownSlot: number
  readonly #levels: number
  readonly #dimensions: readonly Dimension[]
  readonly #coordinates = new WeakMap<Attributes, readonly number[]>()
  /** The regions of the run's queries, by expression. */
  readonly #regions = new Map<string, readonly Region[]>()

  /** Uses the attributes that queries constrain, the most frequent first, and cuts them at the sample's medians. */
  constructor({ sample, queries }: Pick<GridSetup, 'sample' | 'queries'>, levels: number) {
    const uses = new Map<string, number>()
    for (const box of queries.flatMap(boxesOf)) for (const name of box.keys()) uses.set(name, (uses.get(name) ?? 0) + 1)
    this.#levels = levels
    this.#dimensions = [...uses]
      .sort(([, one], [, other]) => other - one)
      .map(([name]) => {
        const values = sample.map((attributes) => orderedOf(attributeOf(attributes, name)))
        return { name, borders: bordersOf(values.sort(compareOrdered), null, levels) }
      })
    this.ownSlot = levels * this.#dimensions.length
  }

  /** Returns the slot in which each of two machines has the other: the first cut that separates them. */
  slotBetween(one: Attributes, other: Attributes): number {
    const ours = this.#coordinatesOf(one)
    const theirs = this.#coordinatesOf(other)
    let slot = this.ownSlot
    for (let dimension = 0; dimension < ours.length; dimension++) {
      const level = Math.clz32(ours[dimension]! ^ theirs[dimension]!) - (32 - this.#levels)
      slot = Math.min(slot, level * ours.length + dimension)
    }
    return slot
  }

  /** Reports whether a query overlaps the cell that contains `member` after all cuts up to and including `slot`. */
  overlaps(where: string, member: Attributes, slot: number): boolean {
    const coordinates = this.#coordinatesOf(member)
    return this.#regionsOf(where).some((region) =>
      coordinates.every((coordinate, dimension) => {
        const cutCount = Math.floor((slot - dimension) / coordinates.length) + 1
        const shift = Math.max(0, this.#levels - cutCount)
        return region[dimension]!.some((isWanted, interval) => isWanted && interval >> shift === coordinate >> shift)
      }),
    )
  }

  #coordinatesOf(attributes: Attributes): readonly number[] {
    let coordinates = this.#coordinates.get(attributes)
    if (coordinates === undefined) {
      coordinates = this.#dimensions.map(({ name, borders }) => {
        const value = orderedOf(attributeOf(attributes, name))
        return borders.findLastIndex((border) => compareOrdered(border, value) <= 0)
      })
      this.#coordinates.set(attributes, coordinates)
    }
    return coordinates
  }

  #regionsOf(where: string): readonly Region[] {
    let regions = this.#regions.get(where)
    if (regions === undefined) {
      regions = boxesOf(where).map((box) => this.#dimensions.map((dimension) => overlapsOf(box, dimension)))
      this.#regions.set(where, regions)
    }
    return regions
  }
}

function boxesOf(where: string): readonly Box[] {
  return planQuery(parseExpression(where)).boxes
}

function overlapsOf(box: Box, { name, borders }: Dimension): boolean[] {
  const wanted = box.get(name)
  return borders.map((low, interval) => {
    const high = borders[interval + 1]
    return compareBounds(low, high) < 0 && (wanted === undefined || coverOf(wanted, low, high) !== 'none')
  })
}

/** Halves sorted values `levels` times, as evenly as repeated values allow, and returns each part's lower border. */
function bordersOf(sorted: readonly Ordered[], low: Ordered, levels: number): Ordered[] {
  if (levels === 0) return [low]
  const imbalance = (at: number): number => Math.abs(sorted.length - 2 * at)
  let cut = 0
  for (let at = 1; at < sorted.length; at++)
    if (imbalance(at) < imbalance(cut) && compareOrdered(sorted[at - 1]!, sorted[at]!) < 0) cut = at
  return [
    ...bordersOf(sorted.slice(0, cut), low, levels - 1),
    ...bordersOf(sorted.slice(cut), cut === 0 ? low : sorted[cut]!, levels - 1),
  ]
}
