import { simulate } from '../../sim/library.ts'
import { mean } from '../../sim/metrics/index.ts'
import { type Figure, flagsOf, number, percent, type Row, sized, table, valueAt } from './figure.ts'

const PROTOCOL_NAMES = ['roost', 'full', 'xtreemos', 'random-walk', 'central']
const UPLINKS = ['unlimited', '1Mbit', '128kbit']
/** By default, a seed would queue its table again each time that a waiting node repeats its request. */
const PATIENT_FULL = 'full:resendMs=10000'
const SEEDS = [1, 2]
const OPTIONS = { nodes: sized(600), churn: 0.01, cycles: 10, queries: 100, population: 'synthetic', want: 'all' }

const inThousands = (value: number): string => number(value / 1_000)
const COLUMNS: readonly (readonly [heading: string, path: string, format: (value: number) => string])[] = [
  ['Satisfied', 'selection.satisfied', percent],
  ['Recall', 'selection.recallSettled', percent],
  ['Median latency (s)', 'selection.findMs.p50', inThousands],
  ['p99 latency (s)', 'selection.findMs.p99', inThousands],
  ['Sent per node (kB/s)', 'cost.sentBytesPerNodePerSecond', inThousands],
  ['p99 time in the uplink (s)', 'uplink.delayMs.p99', inThousands],
]

export const uplinks: Figure = {
  name: 'uplinks',
  jobs: PROTOCOL_NAMES.flatMap((protocol) =>
    UPLINKS.flatMap((uplink) =>
      SEEDS.map((seed) => ({
        label: `${protocol}, ${uplink}, seed ${seed}`,
        weight: OPTIONS.nodes * (protocol === 'roost' ? 30 : 5),
        run: async () => [await measure(protocol, uplink, seed)],
      })),
    ),
  ),
  render(rows) {
    const points = [...Map.groupBy(rows, (row) => `${row['Protocol']} ${row['Uplink']}`).values()]
    const command = `roost sim run churn ${flagsOf(OPTIONS)} --protocol NAME --uplink RATE`
    return `\`${command}\`, with \`--start established\` for roost and \`${PATIENT_FULL}\` for \`full\`. Means of ${SEEDS.length} seeds:\n\n${table(points.map(meanRow))}`
  },
}

/** Returns one run's unrounded results. */
async function measure(protocol: string, uplink: string, seed: number): Promise<Row> {
  const start = protocol === 'roost' ? 'established' : 'grown'
  const report = await simulate('churn', {
    ...OPTIONS,
    protocol: protocol === 'full' ? PATIENT_FULL : protocol,
    uplink,
    seed,
    start,
  })
  const cells = COLUMNS.map(([heading, path]) => {
    const isAbsent = uplink === 'unlimited' && path.startsWith('uplink.')
    return [heading, String(isAbsent ? 0 : valueAt(report, path))]
  })
  return { Protocol: `\`${protocol}\``, Uplink: uplink, ...Object.fromEntries(cells) }
}

function meanRow(runs: readonly Row[]): Row {
  const means = COLUMNS.map(([heading, , format]) => [heading, format(mean(runs.map((run) => Number(run[heading]))))])
  return { ...runs[0], ...Object.fromEntries(means) }
}
