import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Report, simulate } from '../../sim/library.ts'
import { type Figure, flagsOf, number, percent, type Row, sideBySide, sized, valueAt } from './figure.ts'

/** `full` has a figure of its own. */
const PROTOCOL_NAMES = ['roost', 'xtreemos', 'random-walk', 'central']
const COMMON = { nodes: sized(2_000), churn: 0.01, cycles: 10, queries: 100, seed: 1 }
const WORKLOADS = [
  {
    title: '50 of many matches, with five uniform attributes',
    options: { ...COMMON, population: 'uniform:5', share: 0.125, want: 50 },
  },
  {
    title: 'All of few matches, with realistic machines',
    options: { ...COMMON, population: 'synthetic', share: 0.0125, want: 'all' },
  },
  {
    title: '50 of many matches, with realistic machines and handshakes',
    options: { ...COMMON, population: 'synthetic', share: 0.125, want: 50, connections: 'tcp' },
  },
]

export const comparison: Figure = {
  name: 'comparison',
  jobs: WORKLOADS.flatMap(({ options }, index) =>
    PROTOCOL_NAMES.map((protocol) => ({
      label: `${protocol} in table ${index + 1}`,
      weight: options.nodes * (protocol === 'roost' ? 30 : 5),
      run: async () => [{ Protocol: `\`${protocol}\``, ...costsOf(await simulate('churn', { ...options, protocol })) }],
    })),
  ),
  render: (rows) =>
    WORKLOADS.map(({ title, options }, index) => {
      const own = rows.slice(index * PROTOCOL_NAMES.length, (index + 1) * PROTOCOL_NAMES.length)
      return `**${title}:**\n\`roost sim run churn ${flagsOf(options)} --protocol NAME\`\n\n${sideBySide(own)}`
    }).join('\n\n'),
  plot: (rows) => ({
    kind: 'bars',
    title: 'Nodes contacted to find all of few matches',
    xTitle: '',
    axis: ['Nodes contacted to find all of few matches', ''],
    points: PROTOCOL_NAMES.map((x, index) => ({
      x,
      line: '',
      value: Number(rows[PROTOCOL_NAMES.length + index]?.['The same, with confirmations']?.replace(',', '')),
    })),
  }),
}

const REUSED = { nodes: sized(1_000), protocol: 'roost' }

export const reuse: Figure = {
  name: 'reuse',
  jobs: [1, 2].map((seed) => ({ label: `seed ${seed}`, weight: REUSED.nodes * 75, run: () => compareStarts(seed) })),
  render: (rows) =>
    `\`roost sim run churn ${flagsOf(REUSED)} --seed N\`, without and with \`--reuse\`:\n\n${sideBySide(rows)}`,
}

async function compareStarts(seed: number): Promise<Row[]> {
  const folder = mkdtempSync(join(tmpdir(), 'roost-grids-'))
  const rowOf = (start: string, report: Report): Row => ({
    Grid: `Seed ${seed}, ${start}`,
    ...costsOf(report),
    'Failure detection, median (s)': number(valueAt(report, 'membership.detectMs.p50') / 1_000),
    'Events simulated (millions)': number(report.events / 1e6),
  })
  try {
    return [
      rowOf('grown', await simulate('churn', { ...REUSED, seed })),
      rowOf('reused', await simulate('churn', { ...REUSED, seed, reuse: folder })),
    ]
  } finally {
    rmSync(folder, { recursive: true })
  }
}

function costsOf(report: Report): Row {
  const at = (path: string, unit = 1): string => number(valueAt(report, path) / unit)
  return {
    'Nodes asked per search': at('selection.contacts.mean'),
    'The same, with confirmations': at('selection.contactsWithChecks.mean'),
    'Latency, median / p99 (s)': `${at('selection.findMs.p50', 1_000)} / ${at('selection.findMs.p99', 1_000)}`,
    'Searches satisfied': percent(valueAt(report, 'selection.satisfied')),
    ...(report.settings.want === 'all' && {
      'Recall of machines up for 10 s': percent(valueAt(report, 'selection.recallSettled')),
    }),
    'Traffic per search (kB)': at('cost.bytesPerQuery', 1_000),
    'Sent per node, mean (kB/s)': at('cost.sentBytesPerNodePerSecond', 1_000),
    'Busiest node, in and out (kB/s)': at('cost.busiestNodeBytesPerSecond', 1_000),
    'Self-reported entries per node, median / most': `${at('selection.stateDescriptors.p50')} / ${at('selection.stateDescriptors.max')}`,
  }
}
