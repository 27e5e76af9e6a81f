import { prefixMatches } from '../layout/index.ts'
import type { CellGossip } from './cell-gossip.ts'
import { SELECTION_DEFAULTS, type SelectionOptions } from './options.ts'
import type { Selection } from './selection.ts'

/**
 * Estimates from a sample which regions of a grouping contain several cells. Correlated attributes leave some regions
 * almost empty and make the cells in others much deeper than this node's.
 */
export class Density {
  readonly #keys: readonly number[]
  readonly #nodeCount: number
  readonly #cellCountMax: number

  /** `keys` is a uniform sample of the grid, and `cellCountMax` is the size above which a cell splits. */
  constructor(
    keys: readonly number[],
    { nodeCount, cellCountMax }: { readonly nodeCount: number; readonly cellCountMax: number },
  ) {
    this.#keys = keys
    this.#nodeCount = nodeCount
    this.#cellCountMax = cellCountMax
  }

  /** Estimates the number of cells. The grid's size caps it, because depth alone overestimates in a dense region. */
  cellCount(depth: number): number {
    return Math.min(2 ** depth, this.#nodeCount / (this.#cellCountMax / 2))
  }

  /** Returns whether a prefix is expected to contain more nodes than one cell holds. */
  exceedsCell(key: number, depth: number): boolean {
    let within = this.#keys
    let expected = this.#nodeCount
    // Laplace smoothing assumes an even split where the sample has few keys.
    for (let bits = 1; bits <= depth && expected > this.#cellCountMax; bits++) {
      const half = within.filter((other) => prefixMatches(other, key, bits))
      expected *= (half.length + 1) / (within.length + 2)
      within = half
    }
    return expected > this.#cellCountMax
  }
}

/** Returns a function that estimates the density of a cell's grouping. */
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
