import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { commonScale, numberText } from '../../sim/report/index.ts'
import { type Figure, number, type Row, table } from './figure.ts'
import { summary } from '../support/report.ts'
import { CASES } from '../../test/support/cases.ts'

const ROOT = join(import.meta.dirname, '../..')

/** A table row: its label, a pattern for the name of the benchmark's result, and the peer if the column names none. */
type Line = readonly [label: string, result: RegExp, peer?: string]

export interface BenchmarkTable {
  readonly name: string
  /** A script in bench/ and its arguments, as a shell reads them. */
  readonly command: string
  /** Commands that are run twice more, so that the results that the README repeats have three samples. */
  readonly repeats?: readonly string[]
  /** The heading of the baseline's column. Without one, there is no such column. */
  readonly peer?: string
  readonly lines: readonly Line[]
  /** The axis title for a plot of the ratios. */
  readonly plot?: string
  /** Set for a simulation, which can run beside others. */
  readonly weight?: number
}

/** Returns a figure that runs a benchmark and shows some of its results beside their baselines. */
export function benchmarkFigure({ name, command, repeats = [], peer, lines, plot, weight }: BenchmarkTable): Figure {
  const find = (results: readonly Row[], pattern: RegExp): Row => {
    const found = results.find((result) => pattern.test(String(result['name'])))
    if (!found) throw new Error(`${command} has no result that matches ${pattern}; check that it skipped nothing`)
    return combine(results.filter((result) => result['name'] === found['name']))
  }
  const rowOf = (results: readonly Row[], [label, pattern, ownPeer]: Line): Row => {
    const { median, baseline, unit = '', count = '' } = find(results, pattern)
    const scale = commonScale([Number(median), Number(baseline ?? median)], unit)
    const text = (value: string | undefined): string =>
      `${numberText(Number(value), scale)} ${scale[0]}`.replace(/ (?=[/%]|$)/, '')
    const compared = peer && {
      [peer]: baseline ? [ownPeer, text(baseline)].filter(Boolean).join(': ') : '',
      Ratio: baseline ? number(ratioOf(find(results, pattern))) : '',
    }
    return { Measure: label, roost: text(median), ...compared, Samples: count }
  }
  const commands = [`\`node bench/${command}\``, ...repeats.map((repeat) => `twice \`node bench/${repeat}\``)].join(
    ', and ',
  )
  return {
    name,
    needsCases: command.includes('$ROOST_CASES'),
    jobs: [command, ...repeats, ...repeats].map((label) => ({
      label,
      weight: weight ?? 0,
      isTimed: weight === undefined,
      run: () => runBenchmark(label),
    })),
    render: (results) => `${commands}\n\n${table(lines.map((line) => rowOf(results, line)))}`,
    ...(plot && {
      plot: (results) => ({
        kind: 'bars',
        title: plot,
        xTitle: '',
        axis: [plot, ''],
        points: lines.map(([label, pattern]) => ({
          x: label.replaceAll('`', ''),
          line: '',
          value: ratioOf(find(results, pattern)),
        })),
      }),
    }),
  }
}

/** Combines the results of several runs into their medians. */
function combine(runs: readonly Row[]): Row {
  const medianOf = (field: string): string => String(summary(runs.map((run) => Number(run[field]))).median)
  return {
    ...runs[0],
    median: medianOf('median'),
    ...(runs[0]!['baseline'] && { baseline: medianOf('baseline') }),
    count: String(runs.reduce((sum, run) => sum + Number(run['count']), 0)),
  }
}

function ratioOf({ median, baseline }: Row): number {
  return Number((Number(median) / Number(baseline)).toFixed(2))
}

async function runBenchmark(command: string): Promise<Row[]> {
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'roost-results-'))
  const file = join(scratch.path, 'results.jsonl')
  const env = {
    ROOST_CASES: CASES,
    ...process.env,
    ROOST_BUILT: '1',
    ROOST_BENCH_RESULTS: file,
  }
  const child = spawn('sh', ['-c', `exec "$0" bench/${command}`, process.execPath], {
    cwd: ROOT,
    env,
    stdio: 'inherit',
  })
  const [status] = await once(child, 'close')
  if (status !== 0) throw new Error(`${command} exited with status ${status}`)
  return readFileSync(file, 'utf8')
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line, (_, value: unknown) => (typeof value === 'number' ? String(value) : value)) as Row)
}
