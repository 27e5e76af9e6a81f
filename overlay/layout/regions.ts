import { attributeAlias, type AttributeValue } from '../attributes/index.ts'
import { ALL, NONE, RANK_BITS, RANK_COUNT, SOME } from './borders.ts'
import type { Box } from './boxes.ts'
import { canonicalName, indexLayout, type LayoutIndex } from './layout-index.ts'
import type { Layout } from './layout.ts'
import { orderedOf, type Ordered } from './ordered.ts'

export type Overlap = 'none' | 'some' | 'all'

/** Which parts of one grouping the boxes of a query touch. */
export interface Regions {
  /** Returns whether none, some or all of the possible nodes under a key prefix lie in the query's boxes. */
  overlaps(prefix: number, depth: number): Overlap
  /** An upper bound of how many of the 2^depth prefixes overlap, from the boxes alone. */
  cellCount(depth: number): number
}

/**
 * Maps boxes to a grouping's key space. An undefined index is the home grouping, which is keyed by id, so any box
 * overlaps all of it.
 */
export function regionsOf(layout: Layout, groupingIndex: number | undefined, boxes: readonly Box[]): Regions {
  const layoutIndex = indexLayout(layout)
  const indexes = groupingIndex === undefined ? [] : (layoutIndex.groupings[groupingIndex] ?? [])
  return new BoxRegions(
    boxes.map((box) => productOf(box, indexes, layoutIndex, new Set(layout.unsure))),
    indexes.length,
  )
}

/**
 * A box's coverage of each attribute, as a binary tree over the 64 ranks. Entry `(1 << k) | bits` describes the ranks
 * with that k-bit prefix.
 */
interface Product {
  readonly trees: readonly Uint8Array[]
  /**
   * Whether the box has a constraint that the grouping cannot express, so that no region is known to be fully inside.
   */
  readonly isOpen: boolean
}

class BoxRegions implements Regions {
  readonly #products: readonly Product[]
  readonly #attributeCount: number
  /** Each attribute's tree entry for the prefix being tested. */
  readonly #entries: number[]

  constructor(products: readonly Product[], attributeCount: number) {
    this.#products = products
    this.#attributeCount = attributeCount
    this.#entries = Array.from({ length: attributeCount }, () => 1)
  }

  overlaps(prefix: number, depth: number): Overlap {
    this.#enter(prefix, depth)
    let most = NONE
    for (const product of this.#products) {
      most = Math.max(most, this.#coverOf(product))
      if (most === ALL) return 'all'
    }
    return most === NONE ? 'none' : 'some'
  }

  cellCount(depth: number): number {
    const rankBits = RANK_BITS * this.#attributeCount
    const restCount = 2 ** Math.max(0, depth - rankBits)
    const count = this.#products.reduce((sum, product) => sum + this.#countOf(product, Math.min(depth, rankBits)), 0)
    return Math.min(count * restCount, 2 ** depth)
  }

  #enter(prefix: number, depth: number): void {
    const count = this.#attributeCount
    const bits = Math.min(depth, RANK_BITS * count)
    this.#entries.fill(1)
    for (let bit = 0, at = 0; bit < bits; bit++) {
      this.#entries[at] = (this.#entries[at]! << 1) | ((prefix >>> (31 - bit)) & 1)
      at = at + 1 === count ? 0 : at + 1
    }
  }

  #coverOf({ trees, isOpen }: Product): number {
    let least = isOpen ? SOME : ALL
    for (let at = 0; at < trees.length; at++) {
      const cover = trees[at]![this.#entries[at]!]!
      if (cover === NONE) return NONE
      if (cover < least) least = cover
    }
    return least
  }

  /** Counts the prefixes that a box overlaps, as the product of the counts per attribute. */
  #countOf({ trees }: Product, depth: number): number {
    return trees.reduce((product, tree, at) => {
      const bits = Math.floor((depth - at + trees.length - 1) / trees.length)
      return product * tree.subarray(1 << bits, 2 << bits).reduce((sum, cover) => sum + Math.min(cover, 1), 0)
    }, 1)
  }
}

function productOf(
  box: Box,
  indexes: readonly number[],
  layoutIndex: LayoutIndex,
  unsure: ReadonlySet<string>,
): Product {
  const covers = indexes.map(() => new Uint8Array(RANK_COUNT).fill(ALL))
  let isOpen = false
  for (const [name, intervals] of box) {
    const index = layoutIndex.indexOf.get(canonicalName(name))
    const at = index === undefined || unsure.has(name) ? -1 : indexes.indexOf(index)
    if (at < 0) isOpen = true
    else narrow(covers[at]!, layoutIndex.tables[index!]!.cover(intervals, conversionOf(name)))
  }
  return { trees: covers.map(treeOver), isOpen }
}

/** Intersects two coverages, since a box can constrain both an attribute and its alias. */
function narrow(cover: Uint8Array, by: Uint8Array): void {
  for (const [rank, part] of by.entries()) cover[rank] = Math.min(cover[rank]!, part)
}

/** Returns the conversion from a stored value to an alias's unit, if there is one. */
function conversionOf(name: string): ((value: Ordered) => Ordered) | undefined {
  const convert = attributeAlias(name)?.convert
  return convert && ((value) => (value === null ? null : orderedOf(convert(value as AttributeValue))))
}

function treeOver(leaves: Uint8Array): Uint8Array {
  const tree = new Uint8Array(2 * RANK_COUNT)
  tree.set(leaves, RANK_COUNT)
  for (let entry = RANK_COUNT - 1; entry > 0; entry--) {
    const [left, right] = [tree[2 * entry]!, tree[2 * entry + 1]!]
    tree[entry] = left === right ? left : SOME
  }
  return tree
}
