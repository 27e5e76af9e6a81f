import { shuffle } from '../../../overlay/env/index.ts'
import type { Population } from '../../population/index.ts'
import { DiscoveryGrid } from '../grids/discovery-grid.ts'
import { SEEDS_ASSUMPTION } from '../assumptions.ts'
import type { Scenario, ScenarioContext } from '../scenario.ts'

/**
 * Runs the daemon's overlay (sampling, membership, selection and live attributes) while nodes join, half of them fail,
 * and those return. Measures how soon all nodes agree on the live set at each step, and whether a query finds all
 * matches.
 */
export const overlay: Scenario = {
  name: 'overlay',
  summary: 'nodes join, half of them fail, the rest answer a query, and the failed nodes return',
  // Small enough for one cell, so every node tracks all others.
  nodes: { min: 4, max: 500, default: 32 },
  settings: { latency: 'uniform:20-100', loss: '' },
  assumptions: [SEEDS_ASSUMPTION],

  async play(context) {
    const { simulation, nodesCount, progress } = context
    const grid = new DiscoveryGrid(simulation, { population: MACHINES, keepsDisks: true })
    for (let index = 0; index < nodesCount; index++) grid.add()
    const join = await agree(context, grid, 'joined')

    const doomed = shuffle([...grid.up], simulation.rng).slice(0, Math.floor(nodesCount / 2))
    for (const index of doomed) grid.crash(index)
    progress(`killed ${doomed.length} nodes`)
    const loss = await agree(context, grid, 'detected the failures')
    const query = await ask(context, grid)

    for (const index of doomed) grid.restart(index)
    const comeback = await agree(context, grid, 'saw the nodes return')
    const metrics = {
      joinMs: join.tookMs,
      joinAgreement: join.agreement,
      killedCount: doomed.length,
      detectMs: loss.tookMs,
      lossAgreement: loss.agreement,
      ...query,
      returnMs: comeback.tookMs,
      returnAgreement: comeback.agreement,
      refusedCount: [...grid.refusals.values()].reduce((sum, count) => sum + count, 0),
      messagesPerNodePerSecond: simulation.counts.sent / nodesCount / (simulation.nowMs / 1_000),
    }
    return { overlay: metrics }
  },
}

const CHECK_MS = 250
const WAIT_MS_MAX = 180_000
const FIND_MS_MAX = 10_000
const CORES = [1, 2, 4, 8, 16, 32]

const MACHINES: Population = {
  source: 'overlay',
  attributeNames: ['Cores'],
  machine: (index) => ({ name: `node${index}`, attributes: { Cores: coresOf(index) } }),
}

/** Returns the share of live nodes whose list of live nodes is exactly right. */
function agreementOf(grid: DiscoveryGrid): number {
  const up = new Set(grid.up.map((index) => grid.idAt(index)))
  const agreeing = grid.up.filter((index) => {
    const alive = grid
      .discoveryAt(index)
      .list()
      .filter((node) => node.state === 'alive')
    return alive.length === up.size && alive.every((node) => up.has(node.id))
  })
  return agreeing.length / up.size
}

/** Waits until all nodes agree on the live set. `tookMs` is -1 after a timeout. */
async function agree(
  { simulation, progress }: ScenarioContext,
  grid: DiscoveryGrid,
  what: string,
): Promise<{ readonly tookMs: number; readonly agreement: number }> {
  const startedMs = simulation.nowMs
  let agreement = agreementOf(grid)
  while (agreement < 1 && simulation.nowMs - startedMs < WAIT_MS_MAX) {
    await simulation.run(CHECK_MS)
    agreement = agreementOf(grid)
  }
  const tookMs = simulation.nowMs - startedMs
  progress(`${(agreement * 100).toFixed(1)}% ${what} after ${(tookMs / 1_000).toFixed(1)} s`)
  return { tookMs: agreement === 1 ? tookMs : -1, agreement }
}

/** Queries for all machines with at least 8 cores, and measures recall and wrong results. */
async function ask(
  { simulation }: ScenarioContext,
  grid: DiscoveryGrid,
): Promise<{ readonly recall: number | null; readonly wrongCount: number; readonly findMs: number }> {
  const matching = new Set(grid.up.filter((index) => coresOf(index) >= 8).map((index) => grid.idAt(index)))
  const asker = grid.discoveryAt(grid.up[0]!)
  const startedMs = simulation.nowMs
  const { candidates } = await simulation.runTask(
    () => asker.find({ where: 'Cores >= 8', count: grid.nodesCount }, { timeoutMs: FIND_MS_MAX }),
    2 * FIND_MS_MAX,
  )
  const rightCount = candidates.filter((candidate) => matching.has(candidate.id)).length
  return {
    recall: matching.size === 0 ? null : rightCount / matching.size,
    wrongCount: candidates.length - rightCount,
    findMs: simulation.nowMs - startedMs,
  }
}

function coresOf(index: number): number {
  return CORES[index % CORES.length]!
}
