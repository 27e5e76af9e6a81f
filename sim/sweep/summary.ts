import { type MeanInterval, meanInterval } from '../metrics/index.ts'
import { replayLine } from '../play.ts'
import { csvOf, declaredLabel, labelOf } from '../report/index.ts'
import { plainValue } from '../share.ts'
import type { Outcome, Result, Run } from './outcome.ts'
import type { Point, Sweep } from './plan.ts'

export interface PointSummary {
  readonly values: Point['values']
  /** The successful runs, by seed. */
  readonly results: ReadonlyMap<number, Result>
  /** The results that are numbers in at least one run, by path. */
  readonly metrics: Readonly<Partial<Record<string, MeanInterval>>>
}

export interface Failure {
  readonly values: Point['values']
  readonly seed: number
  readonly error: string
  readonly replay: string
}

export interface Summary extends Sweep {
  readonly points: readonly PointSummary[]
  /** The paths of all points' metrics. */
  readonly paths: readonly string[]
  readonly failures: readonly Failure[]
}

/** Averages each point's runs. The summary does not depend on the order in which they finished. */
export function summarise(sweep: Sweep, runs: readonly Run[], outcomes: ReadonlyMap<Run, Outcome>): Summary {
  const failures: Failure[] = []
  const points = [...Map.groupBy(runs, ({ point }) => point)].map(([{ values }, own]): PointSummary => {
    const results = new Map<number, Result>()
    for (const run of own) {
      const { scenario, nodes, seed, mode, given } = run.task
      const outcome = outcomes.get(run)!
      if ('values' in outcome) results.set(seed, outcome)
      else
        failures.push({
          values,
          seed,
          error: outcome.error,
          replay: replayLine(scenario, { nodesCount: nodes, seed, codecMode: mode, given }),
        })
    }
    const numbers = [...results.values()]
      .flatMap((result) => Object.entries(result.values))
      .filter(([, value]) => typeof value === 'number')
    const metrics = [...Map.groupBy(numbers, ([path]) => path)].map(([path, pairs]) => {
      const sample = pairs.map(([, value]) => Number(value))
      return [path, clippedInterval(sample, rangeOf(path, sweep))] as const
    })
    return { values, results, metrics: Object.fromEntries(metrics) }
  })
  return { ...sweep, points, failures, paths: [...new Set(points.flatMap(({ metrics }) => Object.keys(metrics)))] }
}

/** Returns the values that a result can take. No built-in result is negative, but a custom scenario's may be. */
function rangeOf(path: string, { scenario }: Sweep): readonly [min: number, max: number] {
  if (labelOf(path, scenario.report)[1] === 'share') return [0, 1]
  return [declaredLabel(path) ? 0 : -Infinity, Infinity]
}

/** Returns the mean's interval, clipped to a range unless a value itself lies outside it. */
function clippedInterval(values: readonly number[], [min, max]: readonly [number, number]): MeanInterval {
  const interval = meanInterval(values)
  const { low, high } = interval
  if (low === null || high === null || values.some((value) => value < min || value > max)) return interval
  return { ...interval, low: Math.max(min, low), high: Math.min(max, high) }
}

/** Returns one row for each point and metric. */
export function meansCsv({ axes, points, paths, scenario }: Summary): string {
  return csvOf([
    [...axes.map(({ name }) => name), 'metric', 'label', 'unit', 'n', 'mean', 'sd', 'ci95_low', 'ci95_high'],
    ...points.flatMap(({ values, metrics }) =>
      paths.map((path) => {
        const { n = 0, mean, sd, low, high } = metrics[path] ?? {}
        return [
          ...Object.values(values).map(plainValue),
          path,
          ...labelOf(path, scenario.report),
          n,
          mean,
          sd,
          low,
          high,
        ]
      }),
    ),
  ])
}

/** Returns one row for each run, with a column for each metric. */
export function runsCsv({ axes, points, paths, seeds }: Summary): string {
  return csvOf([
    [...axes.map(({ name }) => name), 'seed', 'status', 'trace_hash', ...paths],
    ...points.flatMap(({ values, results }) =>
      seeds.map((seed) => {
        const result = results.get(seed)
        const numbers = paths
          .map((path) => result?.values[path])
          .map((value) => (typeof value === 'number' ? value : null))
        return [...Object.values(values).map(plainValue), seed, result ? 'ok' : 'failed', result?.traceHash, ...numbers]
      }),
    ),
  ])
}
