import { derivedFrom, keyOf, type Descriptor } from '../descriptor/index.ts'
import type { AttributeValue } from '../attributes/index.ts'
import { RANK_BITS, type RankRange, type RankTable } from './borders.ts'
import { indexLayout, type AttributeTables } from './layout-index.ts'
import { GROUPING_ATTRIBUTES_MAX, type Layout } from './layout.ts'
import { OTHER } from './ordered.ts'

export const KEY_BITS = 32

/**
 * Returns a node's signed 32-bit key in each grouping. A key interleaves the bits of the attribute ranks (Morton
 * order), so each prefix is a box of ranks. The remaining bits come from the node's id and separate identical machines.
 * Other id bits spread nodes over the ranks of a common value.
 */
export function groupingKeys(layout: Layout, descriptor: Descriptor): readonly number[] {
  return coordinatesOf(layout, descriptor).keys
}

/** A node's coordinates in a layout. */
export interface Coordinates {
  readonly keys: readonly number[]
  /** The ranks of the node's value in each table of `indexLayout(layout)`. */
  readonly ranges: readonly RankRange[]
}

export function coordinatesOf(layout: Layout, descriptor: Descriptor): Coordinates {
  return derivedFrom(descriptor, layout, computeCoordinates)
}

function computeCoordinates(descriptor: Descriptor, layout: Layout): Coordinates {
  const layoutIndex = indexLayout(layout)
  const found = layoutIndex.tables.map((): RankRange | undefined => undefined)
  const { attributes } = descriptor
  for (const name in attributes) {
    const place = layoutIndex.placeOf(name)
    if (place !== undefined) take(found, place, layoutIndex.tables, attributes[name]!)
  }
  const ranges = found.map((range, index) => range ?? layoutIndex.absent[index]!)
  const id = keyOf(descriptor)
  const keys = layoutIndex.groupings.map((indexes, grouping) => {
    const ranks = indexes.map((index, at) => {
      const { first, last } = ranges[index]!
      return first === last ? first : first + spread(id, 1 + grouping * GROUPING_ATTRIBUTES_MAX + at, last - first + 1)
    })
    return interleave(ranks, mixed(id, 0))
  })
  return { keys, ranges }
}

/** Ranks an attribute. A dotted label also marks each of its prefixes as present. */
function take(
  ranges: (RankRange | undefined)[],
  { own, above }: AttributeTables,
  tables: readonly RankTable[],
  value: AttributeValue,
): void {
  for (const index of above) ranges[index] ??= tables[index]!.rangeOf(OTHER)
  if (own === undefined) return
  const table = tables[own]!
  ranges[own] =
    typeof value === 'string' ? table.rangeOfText(value) : table.rangeOf(typeof value === 'object' ? OTHER : value)
}

/** Interleaves ranks, most significant bits first, and pads the key with the high bits of `rest`. */
function interleave(ranks: readonly number[], rest: number): number {
  let key = 0
  for (let bit = RANK_BITS - 1; bit >= 0; bit--) for (const rank of ranks) key = (key << 1) | ((rank >>> bit) & 1)
  const restBits = KEY_BITS - RANK_BITS * ranks.length
  return restBits === KEY_BITS ? rest : (key << restBits) | (rest >>> (KEY_BITS - restBits))
}

/** Hashes an id to a uniform number below `count`, independently for each `purpose`. */
function spread(id: number, purpose: number, count: number): number {
  return Math.floor(((mixed(id, purpose) >>> 0) / 0x1_0000_0000) * count)
}

/** Rehashes an id for each purpose, using MurmurHash3's finaliser. */
function mixed(id: number, purpose: number): number {
  let hash = Math.imul(id ^ Math.imul(purpose + 1, 0x9e3779b9), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return hash ^ (hash >>> 16)
}

/** Leading bits that two keys share, 0 to 32. */
export function commonPrefix(one: number, other: number): number {
  return Math.clz32(one ^ other)
}

/** Whether the key begins with the first `depth` bits of `prefix`. */
export function prefixMatches(key: number, prefix: number, depth: number): boolean {
  return commonPrefix(key, prefix) >= depth
}
