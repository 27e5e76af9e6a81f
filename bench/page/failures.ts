import { simulate, type SimulateOptions } from '../../sim/library.ts'
import { quick, summary } from '../support/report.ts'
import {
  type Figure,
  flagsOf,
  type Job,
  meanAt,
  number,
  percent,
  reportsOf,
  type Row,
  sized,
  table,
  valueAt,
} from './figure.ts'
import { type Conditions, MembershipGrid } from './membership-grid.ts'

const SIZE = { nodesCount: sized(4_000), groupSize: quick ? 14 : 500 }
const PHASE_MS = 60_000
const FAULTS = [
  { name: '1% message loss', lossShare: 0.01 },
  { name: '5% loss', lossShare: 0.05 },
  { name: '1% loss; 5% of nodes delay messages by up to 1 s', lossShare: 0.01, slowShare: 0.05 },
  { name: '1% loss; 5% of nodes pause a third of the time', lossShare: 0.01, stallingShare: 0.05 },
]

export const detection: Figure = {
  name: 'detection',
  jobs: FAULTS.map((fault) => ({
    label: fault.name,
    weight: SIZE.nodesCount * 5,
    run: () => detect({ ...SIZE, ...fault }),
  })),
  render: (rows) =>
    `1% of ${number(SIZE.nodesCount)} nodes are killed, in cells of ${SIZE.groupSize}. The table shows the time until 99% of a cell knows, and the live nodes that\n` +
    `were declared dead from a minute before the first kill until a minute after the last.\n\n${table(rows)}`,
}

async function detect(conditions: Conditions): Promise<Row[]> {
  const grid = new MembershipGrid(conditions, 1)
  grid.degradeNodes(conditions)
  await grid.simulation.run(PHASE_MS)
  await grid.killSome()
  await grid.simulation.run(PHASE_MS)
  const { median, p99 } = summary([...grid.deaths.values()].map(({ knownMs }) => knownMs / 1_000))
  return [
    {
      Conditions: conditions.name,
      Median: `${number(median)} s`,
      p99: `${number(p99)} s`,
      'False positives': number(grid.falseDeaths.size),
    },
  ]
}

export const massFailure: Figure = {
  name: 'mass-failure',
  jobs: [
    commandJob(
      'massacre',
      { nodes: sized(2_000), cycles: 40, seed: 1 },
      (at) =>
        `After half the nodes die, the rest stay connected. Dead links fall below 1% in ${number(at('massacre.deadUnderPercentAfterCycles'))} cycles.`,
    ),
    commandJob(
      'attack',
      { nodes: sized(2_000), cycles: 70, seed: 1 },
      (at) =>
        `10% attackers hold at most ${number(100 * at('attack.attackerShareMax'))}% of honest views, and eclipse ${at('attack.eclipsedMax')} nodes.`,
    ),
  ],
  render: table,
}

const ATTACKED = { attackers: 0.1, cycles: 4, queries: 200, share: 0.05, want: 'all' }
/** Attackers do most harm while nodes join, but growing the larger grids takes too long. */
const ATTACKED_GRIDS = [
  { nodes: sized(300), start: 'grown' },
  { nodes: sized(700), start: 'grown' },
  { nodes: sized(1_500), start: 'grown' },
  { nodes: sized(3_000), start: 'established' },
]

/** Reports recall and satisfied searches together: one hidden machine barely changes the first, but fails a search. */
export const attackedSearches: Figure = {
  name: 'attacked-searches',
  jobs: ATTACKED_GRIDS.map((grid) => ({
    label: `${grid.nodes} nodes`,
    weight: grid.nodes * 100,
    async run() {
      const reports = await reportsOf('selection', { ...ATTACKED, ...grid, nodes: Math.ceil(grid.nodes) })
      const bySeed = (path: string, format: (value: number) => string): string =>
        reports.map((report) => format(valueAt(report, path))).join(' / ')
      return [
        {
          Nodes: number(grid.nodes),
          Start: `\`${grid.start}\``,
          Recall: bySeed('selection.recall', percent),
          'Searches satisfied': bySeed('selection.satisfied', percent),
          'Eclipsed nodes': bySeed('sampling.eclipsed', number),
          'Nodes cut off': bySeed('selection.cutOff', number),
          'Recall without them': bySeed('selection.recallUnlessCutOff', percent),
          'Satisfied without them': bySeed('selection.satisfiedUnlessCutOff', percent),
          'Mean nodes asked': number(meanAt(reports, 'selection.contacts.mean')),
        },
      ]
    },
  })),
  render: (rows) =>
    `\`roost sim run selection ${flagsOf(ATTACKED)} --nodes N --start START\`, with seeds 1 / 2 / 3:\n\n${table(rows)}`,
}

function commandJob(
  scenario: string,
  options: SimulateOptions & { readonly nodes: number; readonly cycles: number },
  describe: (at: (path: string) => number) => string,
): Job {
  return {
    label: scenario,
    weight: options.nodes * (20 + options.cycles),
    async run() {
      const report = await simulate(scenario, options)
      return [
        {
          '`roost sim run ...`': `\`${scenario} ${flagsOf(options)}\``,
          Result: describe((path) => valueAt(report, path)),
        },
      ]
    },
  }
}
