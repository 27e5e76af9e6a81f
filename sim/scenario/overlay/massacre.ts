import { shuffle } from '../../../overlay/env/index.ts'
import type { Simulation } from '../../engine/index.ts'
import { SamplingGrid } from '../../grid/index.ts'
import type { AttackedViews } from '../../metrics/index.ts'
import { warnIfNone } from '../warnings.ts'
import { runCycles } from '../phases/cycles.ts'
import { SamplingMetrics } from '../measurements/sampling-metrics.ts'
import type { Scenario } from '../scenario.ts'
import { RECOVERY_CYCLES } from './discovery-run.ts'

/** A share of all nodes fails at once. The survivors must stay connected and drop their dead links. */
export const massacre: Scenario = {
  name: 'massacre',
  summary: 'many nodes fail at once; checks that the rest stay connected, and measures how fast dead links vanish',
  nodes: { min: 4, max: 1_000_000, default: 10_000 },
  settings: { cycles: '50', kill: '0.5@10', latency: 'uniform:20-100', loss: '', protocol: '' },
  roostParameters: ['view', 'gossipMs'],
  assumptions: ['Nodes start with full, random views.'],

  async play(context) {
    const { simulation, nodesCount, settings, progress } = context
    const { share, cycle: killCycle } = settings.kill!
    const cycles = settings.cycles!
    const killedCount = Math.floor(share * nodesCount)
    const grid = new SamplingGrid(simulation, { nodesCount, sampling: settings.tuning?.sampling ?? {} })
    warnIfNone(context, '--kill', killedCount)
    const metrics = new SamplingMetrics(context, () => viewsOf(grid, simulation))
    await runCycles(context, {
      count: cycles,
      what: `${nodesCount} nodes`,
      onStart(cycle) {
        if (cycle !== killCycle) return
        const doomed = shuffle([...Array.from({ length: nodesCount }).keys()], simulation.rng).slice(0, killedCount)
        for (const index of doomed) grid.crash(index)
        progress(`killed ${killedCount} nodes, ${nodesCount - killedCount} remain`)
      },
      onEnd: (cycle) => metrics.measure(cycle),
    })
    const { series } = metrics
    if (share <= 0.5 && cycles >= killCycle + RECOVERY_CYCLES) {
      const components = series.last('components')!
      simulation.require('the survivors stay connected', components === 1, `they form ${components} components`)
    }
    const cyclesUntil = (name: string, is: (value: number) => boolean): number | null => {
      const found = series.firstCycle(name, is, killCycle)
      return found === undefined ? null : found - killCycle + 1
    }
    return {
      massacre: {
        killedCount,
        connectedAfterCycles: cyclesUntil('components', (count) => count === 1),
        deadUnderPercentAfterCycles: cyclesUntil('deadLinkShare', (value) => value < 0.01),
      },
      sampling: metrics.section,
    }
  },
}

/** Returns the views of a sampling-only grid. The simulation must have no other nodes. */
export function viewsOf(grid: SamplingGrid, simulation: Simulation): AttackedViews {
  return {
    nodesCount: grid.nodesCount,
    isUp: (index) => simulation.isUpAt(index),
    viewOf: (index) => grid.viewOf(index).map((target: number | undefined) => target ?? -1),
    ...(grid.collusion ? { isAttacker: (index: number) => grid.isAttacker(index) } : { graph: () => grid.graph() }),
  }
}
