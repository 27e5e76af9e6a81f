import { simulate } from '../../sim/library.ts'
import { LAB_SHAPE_NAMES, LAB_SHAPES, type LabShape } from '../../sim/scenario/lab/shapes.ts'
import { type Figure, number, percent, type Row, sideBySide, valueAt } from './figure.ts'

export const lab: Figure = {
  name: 'lab',
  jobs: LAB_SHAPE_NAMES.map((shape) => ({
    label: shape,
    weight: LAB_SHAPES[shape].nodesCount * 20_000,
    run: () => measure(shape),
  })),
  render: (rows) => `\`roost sim run lab --seed 1 --shape SHAPE\`\n\n${sideBySide(rows)}`,
}

async function measure(shape: LabShape): Promise<Row[]> {
  const report = await simulate('lab', { shape, seed: 1 })
  const compare = (name: string, format: (value: number) => string): string =>
    `${format(valueAt(report, `lab.${name}`))} (${format(valueAt(report, `fixedMajority.${name}`))})`
  const offlineShare = report.sections['offline'] ? valueAt(report, 'offline.servedTimeShare') : Number.NaN
  return [
    {
      'Measure (with fixed majorities)': shape,
      'Up time served': compare('servedTimeShare', percent),
      'Up time served in reach of the servers': compare('withServerTimeShare', percent),
      'Up time served on an offline volume': percent(offlineShare),
      'Worst time over nohup if the machine stays up': compare('steadyDelay.max', number),
      'Job time frozen': compare('frozenShare', percent),
      'Useful work, resumable jobs': compare('resumableUsefulShare', percent),
      'Long jobs that failed': compare('failedJobs', number),
    },
  ]
}
