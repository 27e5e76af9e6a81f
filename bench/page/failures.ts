import { simulate, type SimulateOptions } from '../../sim/library.ts'
import { quick, summary } from '../support/report.ts'
import { type Figure, flagsOf, type Job, number, percent, type Row, sized, table, valueAt } from './figure.ts'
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
    commandJob(
      'selection',
      { nodes: sized(1_500), cycles: 10, share: 0.05, want: 'all', seed: 2, attackers: 0.1 },
      (at) => `Recall is ${percent(at('selection.recall'))}, with ${at('selection.wrong')} wrong results.`,
    ),
  ],
  render: table,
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
