import { DiscoveryRun } from './discovery-run.ts'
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
  churn: '',
  kill: '',
  attackers: '',
} as const

/**
 * Runs the daemon's full discovery stack, and measures the cost and quality of queries on tables maintained by gossip.
 */
export const selection: Scenario = {
  name: 'selection',
  summary: 'users query the grid; measures cost and recall',
  nodes: { min: 4, max: 200_000, default: 1_000 },
  settings: { ...SELECTION_SETTINGS, cycles: '20', start: 'grown' },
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
  const run = await DiscoveryRun.begin(context)
  await run.play()
  return {
    selection: run.selectionSection,
    membership: run.membership.section,
    sampling: run.sampling.section,
  }
}
