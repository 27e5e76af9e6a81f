import { simulate } from '../../sim/library.ts'
import { type Figure, number, percent, type Row, sideBySide, valueAt } from './figure.ts'

export const lab: Figure = {
  name: 'lab',
  jobs: [8, 3].map((nodes) => ({ label: `${nodes} machines`, weight: nodes * 20_000, run: () => measure(nodes) })),
  render: (rows) => `\`roost sim run lab --seed 1 --nodes N\`\n\n${sideBySide(rows)}`,
}

async function measure(nodes: number): Promise<Row[]> {
  const report = await simulate('lab', { nodes, seed: 1 })
  return Object.entries({ lab: `${nodes} machines`, oldPolicy: 'Old policy' }).map(([section, heading]) => {
    const at = (name: string): number => valueAt(report, `${section}.${name}`)
    return {
      Measure: heading,
      'Useful work, resumable jobs': percent(at('resumableUsefulShare')),
      'Useful work, other jobs': percent(at('otherUsefulShare')),
      'Long jobs that failed': number(at('failedJobs')),
      'Requests served on servers': percent(at('serverServedShare')),
      'Requests served on other machines': percent(at('otherServedShare')),
    }
  })
}
