import { uniformPopulation } from '../../population/index.ts'
import { DiscoveryRun } from './discovery-run.ts'
import { SEEDS_ASSUMPTION } from '../assumptions.ts'
import type { Scenario } from '../scenario.ts'

/** Some nodes fail at once on a lossy network. Measures detection time and false positives. */
export const membership: Scenario = {
  name: 'membership',
  summary: 'some nodes fail; measures detection time and false positives',
  nodes: { min: 4, max: 50_000, default: 500 },
  settings: {
    start: 'grown',
    cycles: '20',
    kill: '0.05@5',
    churn: '',
    speedup: '',
    latency: 'uniform:20-100',
    loss: '0.01',
    protocol: '',
    reuse: '',
  },
  roostParameters: ['cellSize', 'groupings', 'view', 'gossipMs', 'exchangeMs', 'probeMs', 'suspicionMs'],
  assumptions: [SEEDS_ASSUMPTION],

  async play(context) {
    // There are no queries, but a few attributes give the nodes realistic cells.
    const population = uniformPopulation(ATTRIBUTE_COUNT, context.simulation.seed)
    const run = await DiscoveryRun.begin({ ...context, settings: { ...context.settings, population } })
    await run.play()
    return { membership: run.membership.section, sampling: run.sampling.section }
  },
}

const ATTRIBUTE_COUNT = 4
