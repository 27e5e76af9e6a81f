import {
  type Report,
  type Scenario,
  type ScenarioContext,
  simulate,
  type SimulateOptions,
  startDiscovery,
  WANT_ALL,
} from '../../sim/library.ts'
import { generateQueries, type SimulatedQuery } from '../../sim/queries/index.ts'
import { summariseQueries } from '../../sim/scenario/measurements/query-runner.ts'
import { selection } from '../../sim/scenario/overlay/selection.ts'
import { casePath } from '../../test/sim/cases.ts'
import { type Figure, number, percent, type Row, sized, table, valueAt } from './figure.ts'

const WANTED = 50
const QUERY_COUNT = 200
const SHARES = { common: 0.125, uncommon: 0.0125, rare: 0.001 }
const GRIDS = [
  { nodes: sized(1_000), start: 'grown' },
  { nodes: sized(3_000), start: 'grown' },
  { nodes: sized(10_000), start: 'established' },
]

export const queryCost: Figure = {
  name: 'query-cost',
  jobs: GRIDS.map((grid) => ({
    label: `${grid.nodes} nodes`,
    weight: grid.nodes * (grid.start === 'grown' ? 25 : 8),
    run: () => measureCost(grid),
  })),
  render: table,
}

async function measureCost(grid: (typeof GRIDS)[number]): Promise<Row[]> {
  const shares = Object.entries(SHARES)
  const report = await askInLastCycle(
    { ...grid, cycles: 1, queries: 1 },
    ({ settings, nodesCount, simulation: { seed } }) => {
      const options = {
        population: settings.population!,
        nodesCount,
        seed,
        queriesCount: QUERY_COUNT,
        constrainCount: 3,
        want: WANTED,
      }
      return shares.map(([name, share]) => [name, generateQueries({ ...options, share })])
    },
  )
  return [
    {
      Nodes: number(grid.nodes),
      Start: `\`${grid.start}\``,
      ...Object.fromEntries(
        shares.map(([name, share]) => [`${share * 100}% match`, number(valueAt(report, `${name}.contacts.mean`))]),
      ),
      'Self-reported entries per node': number(valueAt(report, 'selection.stateDescriptors.p50')),
    },
  ]
}

const CHURN = { nodes: sized(5_000), start: 'established', churn: 0.01, cycles: 5, want: WANTED }
const machines = casePath('machines/grid5000-2026.csv')
const POPULATIONS = [
  ...(machines === undefined ? [] : [{ label: "Grid'5000 inventory, resampled", population: machines }]),
  { label: '`synthetic`', population: 'synthetic' },
]

export const queriesUnderChurn: Figure = {
  name: 'churn',
  jobs: POPULATIONS.map(({ label, population }) => ({
    label,
    weight: CHURN.nodes * 12,
    run: () => measureChurn(label, population),
  })),
  render: (rows) =>
    `An established grid of ${number(CHURN.nodes)} nodes answers ${QUERY_COUNT} generated queries in cycle ${CHURN.cycles} of 1% churn, once for ${WANTED} machines and once\n` +
    `for all matches. Recall counts machines that have been up for two cycles.\n\n${table(rows)}`,
}

async function measureChurn(label: string, population: string): Promise<Row[]> {
  const report = await askInLastCycle(
    { ...CHURN, population, queries: QUERY_COUNT },
    ({ settings: { queries = [] } }) => [
      ['some', queries],
      ['all', queries.map((query) => ({ ...query, count: WANT_ALL }))],
    ],
  )
  return [
    {
      Population: label,
      [`Searches for ${WANTED} satisfied`]: percent(valueAt(report, 'some.satisfied')),
      'Mean nodes asked': number(valueAt(report, 'some.contacts.mean')),
      'Steps, p99': number(valueAt(report, 'some.roundTrips.p99')),
      'Recall of searches for all': percent(valueAt(report, 'all.recallSettled')),
    },
  ]
}

/** Runs several named sets of queries on one grid, which is slow to build, and reports each set as a section. */
function askInLastCycle(
  options: SimulateOptions,
  setsFor: (context: ScenarioContext) => [string, readonly SimulatedQuery[]][],
): Promise<Report> {
  const play: Scenario['play'] = async (context) => {
    const sets = setsFor(context)
    const run = await startDiscovery({ ...context, settings: { ...context.settings, queries: [] } })
    await run.play({
      onStart(cycle) {
        if (cycle === context.settings.cycles)
          for (const [, queries] of sets) for (const query of queries) run.queries.ask(query, cycle)
      },
    })
    const { outcomes } = run.queries
    const summaries = sets.map(
      ([name, queries]) =>
        [name, summariseQueries(outcomes.filter(({ question }) => queries.includes(question)))] as const,
    )
    return { ...run.sections, ...Object.fromEntries(summaries) }
  }
  return simulate({ ...selection, play }, options)
}
