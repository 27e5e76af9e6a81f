import { measureViews } from '../../metrics/index.ts'
import { AttackedGrid } from '../grids/attacked-grid.ts'
import { CYCLE_MS, runCycles } from '../phases/cycles.ts'
import { grow } from '../phases/growth.ts'
import { SamplingMetrics } from '../measurements/sampling-metrics.ts'
import { SEEDS_ASSUMPTION } from '../assumptions.ts'
import type { Scenario } from '../scenario.ts'
import { warnIfNone } from '../warnings.ts'
import { Series } from '../measurements/series.ts'

/**
 * Some nodes are hostile from the start, know all nodes and advertise only each other. Measures their share of honest
 * nodes' links, and whether any node is eclipsed. The section `sampling` covers the samples that other protocols use;
 * `shuffles` shows what plain peer sampling would give.
 */
export const attack: Scenario = {
  name: 'attack',
  summary: "attackers advertise only each other; measures their share of honest nodes' views",
  nodes: { min: 20, max: 200_000, default: 1_000 },
  settings: { cycles: '100', attackers: '0.1:push', latency: 'uniform:20-100', loss: '', protocol: '' },
  roostParameters: ['cellSize', 'exchangeMs', 'view', 'gossipMs'],
  assumptions: [SEEDS_ASSUMPTION, 'No node fails, and attackers cannot create further identities.'],

  async play(context) {
    const { simulation, nodesCount, settings } = context
    const { share, attack: name } = settings.attackers!
    const grid = new AttackedGrid(simulation, {
      attackersShare: share,
      attack: name,
      discovery: { ...settings.tuning, ...PROBED_SELDOM },
    })
    await grow(context, grid, nodesCount, GROWTH)
    if (share > 0) warnIfNone(context, '--attackers', grid.up.filter((index) => grid.isAttacker(index)).length)
    const sampling = new SamplingMetrics(context, () => grid.views)
    const shuffles = new Series()
    await runCycles(context, {
      count: settings.cycles!,
      what: `${nodesCount} nodes, ${Math.round(share * 100)}% of them attackers`,
      onEnd: (cycle) => {
        sampling.measure(cycle)
        const { attackerShare, eclipsed } = measureViews(grid.shuffledViews)
        shuffles.add(cycle, { attackerShare, eclipsed })
      },
    })
    return {
      attack: {
        attack: name,
        attackersShare: share,
        attackerShareMax: sampling.series.max('attackerShare') ?? 0,
        eclipsedMax: sampling.series.max('eclipsed') ?? 0,
        refusedCount: [...grid.refusals.values()].reduce((sum, count) => sum + count, 0),
      },
      sampling: sampling.section,
      shuffles: {
        attackerShare: shuffles.last('attackerShare') ?? null,
        eclipsed: shuffles.last('eclipsed') ?? null,
        series: shuffles.document,
      },
    }
  },
}

/**
 * Discovery options that probe once per cycle instead of once per second. No node fails in this scenario, so that only
 * speeds up the run.
 */
const PROBED_SELDOM = { membership: { probeMs: CYCLE_MS } }
/**
 * The growth parameters, which match those of the other scenarios. A new node trusts plain samples until it has found
 * its cell and its registrations.
 */
const GROWTH = { growthShare: 0.3, settleCycles: 12 }
