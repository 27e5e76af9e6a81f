import type { Report } from '../../sim/library.ts'
import type { PlotData } from '../../sim/report/index.ts'
import {
  type Figure,
  flagsOf,
  meanAt,
  number,
  percent,
  reportsOf,
  type Row,
  SEEDS_NOTE,
  sized,
  table,
} from './figure.ts'

const COMMON = { churn: 0.01, cycles: 10, queries: 100 }
const SIZES = [30, 100, 300, 600, 1_000, 10_000].map((nodes) => Math.ceil(sized(nodes)))
/** Growing the largest grid with roost's protocols would take several times as long as measuring it. */
const PROTOCOLS = [{ protocol: 'roost', start: 'established' }, { protocol: 'full' }]

const [TRAFFIC, STATE, LATENCY, RECALL] = [
  'Sent per node (kB/s)',
  'Self-reported entries',
  'Median latency (s)',
  'Recall',
]

/** Compares roost with full membership as the grid grows. The runs are short; `traffic` has the lasting cost. */
export const fullMembership: Figure = {
  name: 'full-membership',
  jobs: SIZES.flatMap((nodes) =>
    PROTOCOLS.map((options) => ({
      label: `${options.protocol} at ${nodes} nodes`,
      weight: nodes * (options.protocol === 'roost' ? 15 : 5),
      run: async () => [rowOf(nodes, options.protocol, await reportsOf('churn', { nodes, ...COMMON, ...options }))],
    })),
  ),
  render: (rows) =>
    [
      `\`roost sim run churn ${flagsOf(COMMON)} --nodes N --protocol NAME\`, with \`--start established\` for roost.\n${SEEDS_NOTE}`,
      table(rows),
    ].join('\n\n'),
  plots: (rows) => ({
    traffic: plotOf(rows, TRAFFIC, 1_000, ['Sent per node', 'bytes/s']),
    state: plotOf(rows, STATE, 1, ['Self-reported state per node', 'entries']),
    latency: plotOf(rows, LATENCY, 1_000, ['Median query latency', 'ms']),
    recall: plotOf(rows, RECALL, 0.01, ['Recall of all live matches', 'share']),
  }),
}

function rowOf(nodes: number, protocol: string, reports: readonly Report[]): Row {
  const thousands = (path: string): string => number(meanAt(reports, path) / 1_000)
  return {
    Nodes: number(nodes),
    Protocol: `\`${protocol}\``,
    [TRAFFIC]: thousands('cost.sentBytesPerNodePerSecond'),
    [STATE]: number(meanAt(reports, 'selection.stateDescriptors.p50')),
    [LATENCY]: thousands('selection.findMs.p50'),
    'p99 latency (s)': thousands('selection.findMs.p99'),
    [RECALL]: percent(meanAt(reports, 'selection.recall')),
  }
}

/** Plots a column against the grid's size. `factor` converts its cells to the unit of the axis. */
function plotOf(rows: readonly Row[], column: string, factor: number, axis: PlotData['axis']): PlotData {
  const numberIn = (cell: string): number => Number.parseFloat(cell.replaceAll(',', ''))
  return {
    kind: 'means',
    title: `${axis[0]}, for roost and full membership`,
    xTitle: 'Nodes',
    axis,
    points: rows.map((row) => ({
      x: numberIn(row['Nodes']!),
      line: row['Protocol']!.replaceAll('`', ''),
      value: factor * numberIn(row[column]!),
    })),
  }
}
