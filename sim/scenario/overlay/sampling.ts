import { beginChurn, startCount } from '../phases/churn.ts'
import { runCycles } from '../phases/cycles.ts'
import { grow } from '../phases/growth.ts'
import { SamplingMetrics } from '../measurements/sampling-metrics.ts'
import { SEEDS_ASSUMPTION } from '../assumptions.ts'
import type { Scenario } from '../scenario.ts'
import { ViewGrid } from '../grids/view-grid.ts'

/** Runs peer sampling alone in a growing grid, and measures how random the views become and remain. */
export const sampling: Scenario = {
  name: 'sampling',
  summary: 'nodes join in waves and gossip; measures how random their views are',
  nodes: { min: 4, max: 1_000_000, default: 10_000 },
  settings: { cycles: '50', churn: '', speedup: '', latency: 'uniform:20-100', loss: '', protocol: '' },
  roostParameters: ['view', 'gossipMs'],
  assumptions: [SEEDS_ASSUMPTION],

  async play(context) {
    const { simulation, settings } = context
    const cycles = settings.cycles!
    const keepsDisks = settings.churn !== undefined && settings.churn.kind !== 'share'
    const grid = new ViewGrid(simulation, { keepsDisks, sampling: settings.tuning?.sampling })
    await grow(context, grid, startCount(context), GROWTH)
    const metrics = new SamplingMetrics(context, () => grid.views)
    const churnDriver = beginChurn(context, grid, cycles)
    await runCycles(context, {
      count: cycles,
      what: `${grid.upCount} nodes`,
      onStep: () => churnDriver.onStep(),
      onEnd: (cycle) => metrics.measure(cycle),
    })
    return { sampling: metrics.section }
  },
}

/**
 * The grid's growth parameters. Views converge fast enough for the grid to double every cycle. Settling covers the last
 * nodes' fast start-up cycles.
 */
const GROWTH = { growthShare: 1, settleCycles: 10 }
