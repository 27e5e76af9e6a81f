import { simulate } from '../../sim/library.ts'
import { quick } from '../support/report.ts'
import { type Figure, flagsOf, number, percent, type Row, sized, table, valueAt } from './figure.ts'

/** Five minutes replace about half of the nodes. A shorter run hides the costs that build up among newcomers. */
const COMMON = { churn: 0.01, cycles: quick ? 10 : 60, queries: 100, seed: 1 }
/** The grid of 500 has just split, which is roost's worst case. */
const SIZES = [30, 100, 300, 500].map((nodes) => Math.ceil(sized(nodes)))
const PARTS = {
  selection: 'Cells',
  secureSampling: 'Secure sampling',
  sampling: 'Shuffles',
  membership: 'Failure detection',
}

/** Compares roost's traffic under lasting churn with that of full membership, and divides it among its protocols. */
export const traffic: Figure = {
  name: 'traffic',
  jobs: SIZES.map((nodes) => ({ label: `${nodes} nodes`, weight: nodes * 70, run: () => measure(nodes) })),
  render: (rows) =>
    `\`roost sim run churn ${flagsOf(COMMON)} --nodes N --protocol NAME\`, with \`--start established\` for roost. Traffic is in bytes per node and second.\n\n${table(rows)}`,
}

async function measure(nodes: number): Promise<Row[]> {
  const roost = await simulate('churn', { ...COMMON, nodes, protocol: 'roost', start: 'established' })
  const full = await simulate('churn', { ...COMMON, nodes, protocol: 'full' })
  const sent = 'cost.sentBytesPerNodePerSecond'
  const seconds = (path: string): string => number(valueAt(roost, `membership.detectMs.${path}`) / 1_000)
  const parts = Object.entries(PARTS).map(([name, title]) => [title, number(valueAt(roost, `cost.byProtocol.${name}`))])
  return [
    {
      Nodes: number(nodes),
      '`full`': number(valueAt(full, sent)),
      '`roost`': number(valueAt(roost, sent)),
      Ratio: number(valueAt(roost, sent) / valueAt(full, sent)),
      ...Object.fromEntries(parts),
      'Detection, median / p99 (s)': `${seconds('p50')} / ${seconds('p99')}`,
      'Searches satisfied': percent(valueAt(roost, 'selection.satisfied')),
    },
  ]
}
