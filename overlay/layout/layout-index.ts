import { resolvedName } from '../attributes/index.ts'
import { RankTable, type RankRange } from './borders.ts'
import type { Layout } from './layout.ts'

/** The rank tables that an attribute affects: its own, and those of its dotted prefixes. */
export interface AttributeTables {
  readonly own: number | undefined
  readonly above: readonly number[]
}

/** The lookup tables for ranking descriptors under a layout. */
export interface LayoutIndex {
  readonly tables: readonly RankTable[]
  /** The ranks of nodes that lack each attribute. */
  readonly absent: readonly RankRange[]
  /** For each grouping, the table indexes of its attributes. */
  readonly groupings: readonly (readonly number[])[]
  /** Table indexes by lower-case attribute name. */
  readonly indexOf: ReadonlyMap<string, number>
  /** Returns the tables for a name in any case, or undefined if the layout does not use it. */
  placeOf(spelling: string): AttributeTables | undefined
}

/** The size of the name cache, which includes misses. Peers' descriptors can use arbitrary names. */
const SPELLING_COUNT_MAX = 1_024

const made = new WeakMap<Layout, LayoutIndex>()

export function indexLayout(layout: Layout): LayoutIndex {
  let layoutIndex = made.get(layout)
  if (layoutIndex === undefined) made.set(layout, (layoutIndex = buildIndex(layout)))
  return layoutIndex
}

function buildIndex({ borders, groupings }: Layout): LayoutIndex {
  const names = [...new Set(groupings.flat())]
  const indexOf = new Map(names.map((name, index) => [name, index]))
  const tables = names.map((name) => new RankTable(borders[name]!))
  const spelled = new Map<string, AttributeTables | undefined>()
  return {
    tables,
    absent: tables.map((table) => table.rangeOf(null)),
    groupings: groupings.map((grouping) => grouping.map((name) => indexOf.get(name)!)),
    indexOf,
    placeOf(spelling) {
      if (spelled.has(spelling)) return spelled.get(spelling)
      const key = spelling.toLowerCase()
      const own = indexOf.get(key)
      const above = names.flatMap((name, index) => (key.startsWith(`${name}.`) ? [index] : []))
      const place = own === undefined && above.length === 0 ? undefined : { own, above }
      if (spelled.size >= SPELLING_COUNT_MAX) spelled.clear()
      spelled.set(spelling, place)
      return place
    },
  }
}

/** Returns the canonical name that a layout uses for an attribute in a query. */
export function canonicalName(name: string): string {
  return resolvedName(name).toLowerCase()
}
