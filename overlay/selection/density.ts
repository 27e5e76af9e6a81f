import { prefixMatches } from '../placement/index.ts'
import type { CellGossip } from './cell-gossip.ts'
import { SELECTION_DEFAULTS, type SelectionOptions } from './options.ts'
import type { Selection } from './selection.ts'

/**
 * Which parts of a grouping are likely to be more than one cell, judged by a sample of the grid: attributes that go together leave some parts
 * nearly empty and others so full that cells there are many times finer than one's own.
 */
export class Density {
  readonly #keys: readonly number[]
  readonly #nodeCount: number
  readonly #cellCountMax: number

  /** `keys` are those of nodes drawn from all, each as likely; with more members than `cellCountMax` a cell splits. */
  constructor(
    keys: readonly number[],
    { nodeCount, cellCountMax }: { readonly nodeCount: number; readonly cellCountMax: number },
  ) {
    this.#keys = keys
    this.#nodeCount = nodeCount
    this.#cellCountMax = cellCountMax
  }

  /** About how many cells there are, to who lies in one of this depth: where nodes crowd, its depth alone would make them far too many. */
  cellCount(depth: number): number {
    return Math.min(2 ** depth, this.#nodeCount / (this.#cellCountMax / 2))
  }

  /** Whether more nodes are to be expected with these leading bits than one cell holds. */
  exceedsCell(key: number, depth: number): boolean {
    let within = this.#keys
    let expected = this.#nodeCount
    // Each half is taken for one until it is seen to be more or less: that is all there is to go by where hardly anybody was sampled.
    for (let bits = 1; bits <= depth && expected > this.#cellCountMax; bits++) {
      const half = within.filter((other) => prefixMatches(other, key, bits))
      expected *= (half.length + 1) / (within.length + 2)
      within = half
    }
    return expected > this.#cellCountMax
  }
}

/** For each cell of a node what it knows of the others in that grouping. */
export function densitiesOf(
  selection: Selection,
  options: Partial<SelectionOptions> = {},
): (cell: CellGossip) => Density {
  const { cellCountMax, groupingCellShare } = { ...SELECTION_DEFAULTS, ...options }
  return ({ name, grouping }) =>
    new Density(selection.sampled().map(grouping.keyOf), {
      nodeCount: selection.estimatedNodeCount(),
      cellCountMax: cellCountMax * (name.grouping === 0 ? 1 : groupingCellShare),
    })
}
