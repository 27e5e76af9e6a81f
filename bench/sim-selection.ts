// Measures how many nodes a query contacts as the grid grows, using routing tables built by gossip.
//
// Nodes have 16 uniformly distributed attributes. Each query constrains three of them, matches a given fraction of the
// grid and asks for 50 nodes. At each size the grid settles, at least until queries use a layout. All queries then run
// concurrently, each from its own node.
//
// Baseline: a static model of 100,000 nodes with four groupings of four attributes, which needs 1.5, 3.9 and 23
// contacts for fractions of 0.125, 0.0125 and 0.001.
//
// Options: `--quick` (a smoke test on a small grid), `--nodes 1000,10000`, `--settle CYCLES`, `--queries N`, `--seed
// S`. A size that is listed twice settles and is measured again. 10,000 nodes take ten minutes and 2 GiB.
// `--established` builds a new grid with full tables for each size, for sizes that would take too long to grow.

import { parseArgs } from 'node:util'
import type { FindResult } from '../overlay/discovery/index.ts'
import { isWorthGrouping, SELECTION_DEFAULTS } from '../overlay/selection/index.ts'
import { Simulation } from '../sim/engine/index.ts'
import { drawsFor, uniformPopulation } from '../sim/population/index.ts'
import { generateQueries, type SimulatedQuery } from '../sim/queries/index.ts'
import { establish } from '../sim/scenario/phases/established.ts'
import { DiscoveryGrid } from '../sim/scenario/grids/discovery-grid.ts'
import { grow } from '../sim/scenario/phases/growth.ts'
import { header, quick, row } from './support/report.ts'

const STATIC_MODEL: readonly (readonly [share: number, contacts: number])[] = [
  [0.125, 1.5],
  [0.0125, 3.9],
  [0.001, 23],
]
const WANTED = 50
const CONSTRAINED = 3
const DIMENSIONS = 16
const FIND_MS = 20_000

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean' },
    nodes: { type: 'string', default: quick ? '520' : '1000,3000,10000' },
    settle: { type: 'string', default: quick ? '8' : '16' },
    queries: { type: 'string', default: quick ? '10' : '200' },
    seed: { type: 'string', default: '1' },
    established: { type: 'boolean', default: false },
  },
})
const seed = Number(values.seed)
const queriesCount = Number(values.queries)

header('Nodes contacted per query as the grid grows', { nodes: values.nodes, queries: queriesCount, seed })
const population = uniformPopulation(DIMENSIONS, seed)
let simulation = new Simulation({ seed })
let grid = new DiscoveryGrid(simulation, { population })
for (const nodesCount of values.nodes.split(',').map(Number)) await measure(nodesCount)

async function measure(nodesCount: number): Promise<void> {
  const progress = (line: string): void => void process.stderr.write(`${line}\n`)
  if (values.established) {
    simulation = new Simulation({ seed })
    grid = new DiscoveryGrid(simulation, { population })
  }
  const stage = { simulation, nodesCount, settings: {}, samples: drawsFor(seed, 'story'), progress }
  if (values.established) await establish(stage, grid, nodesCount)
  else await grow(stage, grid, nodesCount, { growthShare: 1, settleCycles: Number(values.settle), isSettled })
  const { user, system } = process.cpuUsage()
  const kept = grid.up.map((index) => grid.discoveryAt(index).selectionState.descriptorCount)
  const rssBytes = process.memoryUsage().rss
  console.log(
    `${nodesCount} nodes, ${((user + system) / 1e6).toFixed(0)} s of CPU so far, ` +
      `${(rssBytes / 2 ** 30).toFixed(2)} GiB, ${Math.round(rssBytes / nodesCount / 1024)} KiB per node`,
  )
  row('descriptors stored per node', kept, '')
  for (const [share, contacts] of STATIC_MODEL) {
    const found = await ask(share)
    const contactCounts = found.map(({ explanation }) => explanation.contactCount)
    row(`contacts, share ${share}`, contactCounts, '')
    const mean = contactCounts.reduce((sum, count) => sum + count, 0) / found.length
    console.log(
      `    mean ${mean.toFixed(1)}, static model at 100,000 nodes ${contacts}, ratio ${(mean / contacts).toFixed(2)}`,
    )
    row(
      '  sequential round trips',
      found.map(({ explanation }) => explanation.roundTripCount),
      '',
    )
    row(
      '  nodes found',
      found.map(({ candidates }) => candidates.length),
      '',
    )
  }
}

/** Checks that every node that needs a layout uses one. Until then queries use home cells, which ignore attributes. */
function isSettled(): boolean {
  return grid.up.every((index) => {
    const { nodeCount, isLayoutUsed } = grid.discoveryAt(index).selectionState
    return isLayoutUsed || !isWorthGrouping(nodeCount, SELECTION_DEFAULTS)
  })
}

function ask(share: number): Promise<FindResult[]> {
  const queries = generateQueries({
    population,
    nodesCount: grid.nodesCount,
    seed,
    queriesCount,
    constrainCount: CONSTRAINED,
    share,
    want: WANTED,
  })
  const askers = grid.draw(queriesCount).map((index) => grid.discoveryAt(index))
  const find = ({ where, count }: SimulatedQuery, index: number): Promise<FindResult> =>
    askers[index % askers.length]!.find({ where, count }, { timeoutMs: FIND_MS })
  return simulation.runTask(() => Promise.all(queries.map(find)), 2 * FIND_MS)
}
