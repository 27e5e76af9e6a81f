import { keyOf, type Descriptor } from '../descriptor/index.ts'
import { groupingKeys, layoutId, type Layout } from '../placement/index.ts'
import type { CellName } from './messages.ts'

/** What is the same of all cells of one grouping, at whichever node. */
export interface CellKind {
  readonly name: CellName
  /** Where a node stands in the grouping. */
  readonly keyOf: (descriptor: Descriptor) => number
}

export const HOME: CellKind = { name: { layout: 0, grouping: 0 }, keyOf }

const kinds = new WeakMap<Layout, readonly CellKind[]>()

/** One for each grouping of a layout, made once for all nodes of a process. */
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
    keyOf: (descriptor) => groupingKeys(layout, descriptor)[index]!,
  }
}
