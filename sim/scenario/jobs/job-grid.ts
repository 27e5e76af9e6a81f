import { JOB_PLUGIN_ATTRIBUTES } from '../../../aem/protocol/index.ts'
import { availabilityAttributes, UNKNOWN_AVAILABILITY } from '../../../overlay/discovery/index.ts'
import type { NodeHost } from '../../engine/index.ts'
import type { JobNodes } from '../../jobs/index.ts'
import type { KnownNodes } from '../../oracle/index.ts'
import type { Population } from '../../population/index.ts'
import { DiscoveryGrid } from '../grids/discovery-grid.ts'
import { OracleGrid } from '../grids/oracle-grid.ts'
import { startCount } from '../phases/churn.ts'
import { CYCLE_MS } from '../phases/cycles.ts'
import { establish } from '../phases/established.ts'
import { grow } from '../phases/growth.ts'
import type { ScenarioContext } from '../scenario.ts'

export type JobGrid = DiscoveryGrid | OracleGrid

/** The core count of a machine without a `Cores` attribute. */
const CORES = 8
/** What a new daemon advertises on a machine that gives no sign of whether it stays up. */
const DAEMON_ATTRIBUTES = { ...JOB_PLUGIN_ATTRIBUTES, ...availabilityAttributes(UNKNOWN_AVAILABILITY) }

/** Builds a settled grid with no jobs. */
export async function buildJobGrid(context: ScenarioContext, jobNodes: JobNodes): Promise<JobGrid> {
  const { simulation, settings } = context
  const nodesCount = startCount(context)
  const population = withDaemons(settings.population!)
  const { copies: copiesCount = 3 } = settings
  const onStart = (index: number, nodes: KnownNodes, host: NodeHost): void =>
    void jobNodes.mount(host, { nodes, cores: coresOf(grid, index), copiesCount })
  const grid: JobGrid =
    settings.discovery === 'oracle'
      ? new OracleGrid(simulation, { population, nodesCount, onStart })
      : new DiscoveryGrid(simulation, { population, keepsDisks: true, onStart })
  if (grid instanceof OracleGrid) {
    while (grid.nodesCount < nodesCount) grid.add()
    await simulation.run(CYCLE_MS)
  } else if (settings.start === 'established') await establish(context, grid, nodesCount)
  else await grow(context, grid, nodesCount, { growthShare: 1, settleCycles: 12 })
  return grid
}

export function coresOf(grid: JobGrid, index: number): number {
  const { Cores: cores } = grid.attributesAt(index)
  return typeof cores === 'number' ? cores : CORES
}

function withDaemons(population: Population): Population {
  return {
    source: population.source,
    attributeNames: population.attributeNames,
    machine(index) {
      const { name, attributes } = population.machine(index)
      return { name, attributes: { ...DAEMON_ATTRIBUTES, ...attributes } }
    },
  }
}
