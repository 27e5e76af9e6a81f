import { simulate } from '../../sim/library.ts'
import { type Figure, flagsOf, number, percent, type Row, table, valueAt } from './figure.ts'

const SESSION_MINUTES = [30, 60, 120, 240]
const COPIES = [3, 5]
const SETTINGS = { workload: 200 }

export const survival: Figure = {
  name: 'survival',
  jobs: SESSION_MINUTES.flatMap((minutes) =>
    COPIES.flatMap((copies) =>
      seedsOf(minutes, copies).map((seed) => ({
        label: `${minutes} min, ${copies} copies, seed ${seed}`,
        weight: 10_000 * copies,
        run: () => measure(minutes, copies, seed),
      })),
    ),
  ),
  render(rows) {
    const cell = (minutes: number, copies: number): string => {
      const { share, submitted, lost, stranded, unaccepted } = totalOf(rows, minutes, copies)
      return `${percent(share)} of ${number(submitted)} (${lost}, ${stranded}, ${unaccepted})`
    }
    const lines = SESSION_MINUTES.map((minutes) => ({
      'Mean session': `${minutes} min`,
      ...Object.fromEntries(COPIES.map((copies) => [`${copies} copies`, cell(minutes, copies)])),
      "On the submitter's machine (expected)": percent(totalOf(rows, minutes, 3).localShare),
    }))
    return [
      `Completed jobs (lost, stranded, never accepted). Each seed, counting from 1, adds ${SETTINGS.workload} jobs:`,
      `\`roost sim run job-survival ${flagsOf(SETTINGS)} --session TIME --copies N --seed SEED\``,
      table(lines),
    ].join('\n\n')
  },
  plot: (rows) => ({
    kind: 'means',
    title: 'Ten-minute jobs that complete',
    xTitle: 'Mean session (minutes)',
    axis: ['Completed jobs', 'share'],
    points: SESSION_MINUTES.flatMap((x) => [
      ...COPIES.map((copies) => ({ x, line: `${copies} log copies`, value: totalOf(rows, x, copies).share })),
      { x, line: "submitter's machine", value: totalOf(rows, x, 3).localShare },
    ]),
  }),
}

/** The target gets the most seeds. A run with five copies takes three times as long. */
function seedsOf(minutes: number, copies: number): number[] {
  if (copies === 5) return [1]
  return minutes === 120 ? [1, 2, 3, 4, 5, 6] : [1, 2]
}

const RESULTS = ['submitted', 'completed', 'lost', 'stranded', 'unaccepted', 'localShare']

async function measure(minutes: number, copies: number, seed: number): Promise<Row[]> {
  const report = await simulate('job-survival', { ...SETTINGS, session: `${minutes}m`, copies, seed })
  const results = RESULTS.map((name) => [name, String(valueAt(report, `survival.${name}`))])
  return [{ point: `${minutes} ${copies}`, ...Object.fromEntries(results) }]
}

function totalOf(
  rows: readonly Row[],
  minutes: number,
  copies: number,
): Record<'share' | 'submitted' | 'lost' | 'stranded' | 'unaccepted' | 'localShare', number> {
  const own = rows.filter(({ point }) => point === `${minutes} ${copies}`)
  const sum = (name: string): number => own.reduce((total, row) => total + Number(row[name]), 0)
  return {
    share: sum('completed') / sum('submitted'),
    submitted: sum('submitted'),
    lost: sum('lost'),
    stranded: sum('stranded'),
    unaccepted: sum('unaccepted'),
    localShare: sum('localShare') / own.length,
  }
}
