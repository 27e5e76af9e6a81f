// How many nodes does a query ask, as a grid grows, on tables that gossip has built?
//
// Machines with 16 uniform attributes; fifty are wanted of a box that constrains three of them and holds a share of all nodes. One grid
// grows from size to size, settles, at least until queries go by a layout, and is asked by as many nodes as there are queries, all at once.
// Baseline: DESIGN's static models at 100,000 nodes with cells in four groupings of four attributes: 1.5, 3.9 and 23 contacts for
// shares of 0.125, 0.0125 and 0.001. `--quick` runs a small grid, to see that the bench still runs; `--nodes 1000,10000` other sizes;
// `--settle CYCLES`, `--queries N` and `--seed S` set the rest: a size that is named twice settles again and is asked again. 10,000 nodes
// take ten minutes and 2 GiB. With `--established` there is a grid for each size, in which all begin with full tables: larger ones than
// can wait to grow.

import { parseArgs } from 'node:util'
import type { FindResult } from '../overlay/discovery/index.ts'
import { SELECTION_DEFAULTS } from '../overlay/selection/index.ts'
import { Simulation } from '../sim/engine/index.ts'
import { drawsFor, uniformPopulation } from '../sim/population/index.ts'
import { generateQuestions, type Question } from '../sim/queries/index.ts'
import { establish } from '../sim/scenario/established.ts'
import { DiscoveryGrid } from '../sim/scenario/grid.ts'
import { grow } from '../sim/scenario/growth.ts'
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

header('How many nodes does a query ask, as a grid grows?', { nodes: values.nodes, queries: queriesCount, seed })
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
    `${nodesCount} nodes, ${((user + system) / 1e6).toFixed(0)} s of CPU since the beginning, ` +
      `${(rssBytes / 2 ** 30).toFixed(2)} GiB, ${Math.round(rssBytes / nodesCount / 1024)} KiB a node`,
  )
  row('descriptors a node keeps', kept, '')
  for (const [share, contacts] of STATIC_MODEL) {
    const found = await ask(share)
    const contactCounts = found.map(({ explanation }) => explanation.contactCount)
    row(`contacts, share ${share}`, contactCounts, '')
    const mean = contactCounts.reduce((sum, count) => sum + count, 0) / found.length
    console.log(
      `    mean ${mean.toFixed(1)}, static model at 100,000 nodes ${contacts}, ratio ${(mean / contacts).toFixed(2)}`,
    )
    row(
      '  steps one after another',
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

/** Until then a figure would be that of home cells, which say nothing of what their members are. */
function isSettled(): boolean {
  return grid.up.every((index) => {
    const { nodeCount, isLayoutUsed } = grid.discoveryAt(index).selectionState
    return isLayoutUsed || nodeCount <= SELECTION_DEFAULTS.cellCountMax
  })
}

function ask(share: number): Promise<FindResult[]> {
  const questions = generateQuestions({
    population,
    nodesCount: grid.nodesCount,
    seed,
    queriesCount,
    constrainCount: CONSTRAINED,
    share,
    want: WANTED,
  })
  const askers = grid.draw(queriesCount).map((index) => grid.discoveryAt(index))
  const find = ({ where, count }: Question, index: number): Promise<FindResult> =>
    askers[index % askers.length]!.find({ where, count }, { timeoutMs: FIND_MS })
  return simulation.converse(() => Promise.all(questions.map(find)), 2 * FIND_MS)
}
