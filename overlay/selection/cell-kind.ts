import { derivedWord, keyOf, type Descriptor } from '../descriptor/index.ts'
import { groupingKeys, layoutId, type Layout } from '../layout/index.ts'
import type { CellName } from './messages.ts'

/** The properties shared by all cells of a grouping. */
export interface CellKind {
  readonly name: CellName
  /** Returns a node's key in the grouping. */
  readonly keyOf: (descriptor: Descriptor) => number
}

export const HOME: CellKind = { name: { layout: 0, grouping: 0 }, keyOf }

const kinds = new WeakMap<Layout, readonly CellKind[]>()

/** Returns the kinds of a layout's groupings, cached for all nodes in the process. */
export function cellKindsOf(layout: Layout): readonly CellKind[] {
  if (!kinds.has(layout))
    kinds.set(
      layout,
      layout.groupings.map((_attributes, index) => kindAt(layout, index)),
    )
  return kinds.get(layout)!
}

function kindAt(layout: Layout, index: number): CellKind {
  return {
    name: { layout: layoutId(layout), grouping: index + 1 },
    keyOf: (descriptor) => derivedWord(descriptor, layout, index, groupingKeys),
  }
}
