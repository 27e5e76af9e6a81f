import { RoostError } from '../../../overlay/error/index.ts'
import { ProtocolGrid } from '../grids/protocol-grid.ts'
import { startCount } from '../phases/churn.ts'
import { grow } from '../phases/growth.ts'
import { DiscoveryRun, GROWTH } from './discovery-run.ts'
import { QueryRun } from './query-run.ts'
import type { Scenario, Sections, ScenarioContext } from '../scenario.ts'

/** The default settings of all scenarios that run queries. */
export const SELECTION_SETTINGS = {
  population: 'uniform:16',
  queries: '200',
  constrain: '3',
  share: '0.0125',
  want: '50',
  latency: 'uniform:20-100',
  loss: '',
  connections: '',
  uplink: '',
  buffer: '',
  churn: '',
  speedup: '',
  kill: '',
  changes: '',
  attackers: '',
  protocol: '',
  reuse: '',
} as const

/** The settings that `startDiscovery` reads, with the defaults of the scenario `selection`. */
export const DISCOVERY_SETTINGS = { ...SELECTION_SETTINGS, cycles: '20', start: 'grown' } as const

/**
 * Runs the daemon's full discovery stack, and measures the cost and quality of queries on tables maintained by gossip.
 */
export const selection: Scenario = {
  name: 'selection',
  summary: 'users query the grid; measures cost and recall',
  nodes: { min: 4, max: 200_000, default: 1_000 },
  settings: DISCOVERY_SETTINGS,
  play: playSelection,
}

/** The selection scenario with nodes joining and leaving. */
export const churn: Scenario = {
  name: 'churn',
  summary: 'nodes join and leave continuously; measures recall and failure detection',
  nodes: { min: 4, max: 200_000, default: 500 },
  settings: { ...SELECTION_SETTINGS, cycles: '20', churn: '0.01', want: 'all', start: 'grown' },
  play: playSelection,
}

async function playSelection(context: ScenarioContext): Promise<Sections> {
  if ((context.settings.protocol ?? 'roost') === 'roost') context.simulation.assumeSynchronousListeners()
  const run = await startDiscovery(context)
  await run.play()
  return run.sections
}

/**
 * Builds a settled grid that runs the protocol chosen with `--protocol`. Its size defaults to the number of nodes that are
 * up when the run starts. Uplinks are limited only once it has settled, because hundreds of its nodes start at once.
 */
export async function startDiscovery(context: ScenarioContext, nodesCount = startCount(context)): Promise<QueryRun> {
  const { population, cycles } = context.settings
  if (population === undefined || cycles === undefined)
    throw new RoostError('USAGE', 'startDiscovery needs the settings population and cycles', {
      hint: "add ...DISCOVERY_SETTINGS to the scenario's settings",
    })
  const { network } = context.simulation
  const { uplinks } = network
  const { uplink: _limit, ...unlimited } = context.network ?? {}
  network.uplinks = undefined
  const run = await settle({ ...context, network: unlimited }, nodesCount)
  network.uplinks = uplinks
  return run
}

async function settle(context: ScenarioContext, nodesCount: number): Promise<QueryRun> {
  const { protocol = 'roost' } = context.settings
  if (protocol === 'roost') return await DiscoveryRun.begin(context, nodesCount)
  const grid = new ProtocolGrid(context, protocol)
  const { settleCycles = SETTLE_CYCLES } = protocol.definition
  await grow(context, grid, nodesCount, { ...GROWTH, settleCycles })
  return new QueryRun(context, grid)
}

/** The default time for another protocol to settle after the last join. */
const SETTLE_CYCLES = 12
