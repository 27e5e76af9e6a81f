import type { Descriptor } from '../descriptor/index.ts'
import type { Runtime } from '../env/index.ts'
import { isWithin, KEY_BITS, rankGroupings, type Box, type Plan, type Regions } from '../layout/index.ts'
import { touchedRegions, type CellGossip, type Grouping, type Selection } from '../selection/index.ts'

/** How a query overlaps one grouping. */
export interface GroupingOverlap {
  /** This node's cell in the grouping. */
  readonly cell: CellGossip
  readonly attributes: readonly string[]
  readonly regions: Regions
  /** The fraction of cells that the query is expected to overlap. */
  readonly share: number
}

/**
 * Estimates from local knowledge how many of a query's matches each node holds.
 *
 * A search walks one grouping, but a node answers from all its cells. The best member of a cell is therefore one that
 * is close to the query in the other groupings too. Other cells are assumed to be as large as this node's.
 */
export class YieldEstimator {
  /** The grouping with the smallest overlap, or the home grouping if there is no other. */
  readonly overlap: GroupingOverlap
  readonly #selection: Selection
  readonly #plan: Plan
  readonly #runtime: Runtime
  readonly #overlaps: readonly GroupingOverlap[]
  readonly #nodeCount: number
  /** The number of descriptors that a node holds regardless of its attributes: its home cell and contacts. */
  readonly #anyCount: number

  constructor(selection: Selection, plan: Plan, runtime: Runtime) {
    const { home, all } = selection.cells
    this.#selection = selection
    this.#plan = plan
    this.#runtime = runtime
    this.#overlaps = overlapsOf(selection, plan, runtime)
    this.overlap = this.#overlaps[0] ?? {
      cell: home,
      attributes: [],
      regions: touchedRegions(undefined, 0, plan),
      share: 1,
    }
    this.#nodeCount = selection.estimatedNodeCount()
    this.#anyCount = all.reduce((sum, { grouping }) => sum + grouping.contacts.count, home.grouping.cell.count)
  }

  /** Returns the fraction of all matches that a node is expected to hold. Duplicates count, so it can exceed 1. */
  yieldOf(descriptor: Descriptor, isMatch = this.#plan.admits(descriptor, this.#runtime)): number {
    const factor = isMatch ? MATCH_FACTOR : 1
    return factor * this.#yieldAt((grouping) => grouping.keyOf(descriptor))
  }

  /** The fraction of all matches that this node is expected to hold. */
  get ownYield(): number {
    return this.#yieldAt(({ ownKey }) => ownKey)
  }

  /** Estimates the number of matches, assuming that attributes are independent. */
  guessedCount(): number {
    const drawn = [...this.#selection.sampled(), ...this.#selection.cells.home.grouping.cell.descriptors()]
    return this.#plan.boxes.reduce((sum, box) => sum + this.#nodeCount * independentShare(box, drawn), 0)
  }

  #yieldAt(keyIn: (grouping: Grouping) => number): number {
    const weight = this.#overlaps.reduce(
      (sum, overlap) => sum + weightIn(overlap, keyIn(overlap.cell.grouping)),
      this.#anyCount,
    )
    return weight / this.#nodeCount
  }
}

/** Returns the groupings, smallest overlap first. */
function overlapsOf(selection: Selection, { boxes }: Plan, runtime: Runtime): GroupingOverlap[] {
  const table = selection.queryTable(runtime)
  if (table === undefined) return []
  const { layout, cells } = table
  const known = { depths: cells.map(({ grouping }) => grouping.depth), sampled: selection.sampled() }
  return rankGroupings(layout, boxes, known).map(({ groupingIndex, regions, share }) => ({
    cell: cells[groupingIndex]!,
    attributes: layout.groupings[groupingIndex]!,
    regions,
    share,
  }))
}

/** Returns the size of a random sample that would contain as many matches as the cell around `key`. */
function weightIn({ cell: { grouping }, regions, share }: GroupingOverlap, key: number): number {
  if (regions.overlaps(key, grouping.depth) === 'none') return 0
  const factor = regions.overlaps(key, KEY_BITS) === 'none' ? EDGE_FACTOR : 1
  return (factor * grouping.cell.count) / share
}

/** Multiplies the fractions of nodes that satisfy each of a box's constraints. */
function independentShare(box: Box, drawn: readonly Descriptor[]): number {
  return [...box].reduce((share, side) => {
    const alone = new Map([side])
    return (share * drawn.filter(({ attributes }) => isWithin(alone, attributes)).length) / drawn.length
  }, 1)
}

/**
 * Scales up the matches expected from a node that itself matches. Attributes are correlated, even those in no grouping,
 * so a matching node's cell tends to hold more matches.
 */
const MATCH_FACTOR = 1.25
/**
 * Scales down the matches expected from a cell whose known member is outside the query, which then probably overlaps
 * only the cell's edge.
 */
const EDGE_FACTOR = 0.75
