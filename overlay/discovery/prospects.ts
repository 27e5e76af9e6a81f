import type { Descriptor } from '../descriptor/index.ts'
import type { Runtime } from '../env/index.ts'
import { isWithin, KEY_BITS, rankGroupings, type Box, type Plan, type Regions } from '../placement/index.ts'
import { touchedRegions, type CellGossip, type Grouping, type Selection } from '../selection/index.ts'

/** One grouping, as a query lies in it. */
export interface Way {
  /** This node's own cell there. */
  readonly cell: CellGossip
  readonly attributes: readonly string[]
  readonly regions: Regions
  /** Of all its cells, those that the query is expected to touch: 0 to 1. */
  readonly share: number
}

/**
 * Where the matches of a query are to be expected, by what this node knows before it asks anybody.
 *
 * A search walks one grouping, but whoever is asked answers from all its cells. So of two members of a cell that one has more to give who lies
 * near the query in the other groupings too. Others' cells are taken to be as large as this node's own.
 */
export class Prospects {
  /** The grouping in which the query touches least; the home grouping where there is no other. */
  readonly way: Way
  readonly #selection: Selection
  readonly #plan: Plan
  readonly #runtime: Runtime
  readonly #ways: readonly Way[]
  readonly #nodeCount: number
  /** Descriptors that a node holds whatever its attributes are: its home cell, and contacts. */
  readonly #anyCount: number

  constructor(selection: Selection, plan: Plan, runtime: Runtime) {
    const { home, all } = selection.cells
    this.#selection = selection
    this.#plan = plan
    this.#runtime = runtime
    this.#ways = waysOf(selection, plan, runtime)
    this.way = this.#ways[0] ?? { cell: home, attributes: [], regions: touchedRegions(undefined, 0, plan), share: 1 }
    this.#nodeCount = selection.estimatedNodeCount()
    this.#anyCount = all.reduce((sum, { grouping }) => sum + grouping.contacts.count, home.grouping.cell.count)
  }

  /** The share of all matches that a node is likely to hold. One that it holds in two cells counts twice, so this may be above 1. */
  promiseOf(descriptor: Descriptor): number {
    const factor = this.#plan.admits(descriptor, this.#runtime) ? MATCH_FACTOR : 1
    return factor * this.#promiseAt((grouping) => grouping.keyOf(descriptor))
  }

  /** The same of this node. */
  get ownPromise(): number {
    return this.#promiseAt(({ ownKey }) => ownKey)
  }

  /** How many nodes would match if their attributes had nothing to do with each other. */
  guessedCount(): number {
    const drawn = [...this.#selection.sampled(), ...this.#selection.cells.home.grouping.cell.descriptors()]
    return this.#plan.boxes.reduce((sum, box) => sum + this.#nodeCount * independentShare(box, drawn), 0)
  }

  #promiseAt(keyIn: (grouping: Grouping) => number): number {
    const weight = this.#ways.reduce((sum, way) => sum + weightIn(way, keyIn(way.cell.grouping)), this.#anyCount)
    return weight / this.#nodeCount
  }
}

/** The one in which the query touches least first. */
function waysOf(selection: Selection, { boxes }: Plan, runtime: Runtime): Way[] {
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

/** How many nodes drawn from all would have as many matches among them as the cell around a key. */
function weightIn({ cell: { grouping }, regions, share }: Way, key: number): number {
  if (regions.overlaps(key, grouping.depth) === 'none') return 0
  const factor = regions.overlaps(key, KEY_BITS) === 'none' ? EDGE_FACTOR : 1
  return (factor * grouping.cell.count) / share
}

/** The share of nodes that each side of a box holds, multiplied. */
function independentShare(box: Box, drawn: readonly Descriptor[]): number {
  return [...box].reduce((share, side) => {
    const alone = new Map([side])
    return (share * drawn.filter(({ attributes }) => isWithin(alone, attributes)).length) / drawn.length
  }, 1)
}

/** Attributes go together, those too that no grouping has: beside a match there are more. */
const MATCH_FACTOR = 1.25
/** A cell of which the known member lies outside the query is more likely to be touched only at its edge. */
const EDGE_FACTOR = 0.75
