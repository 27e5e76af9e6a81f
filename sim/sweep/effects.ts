/** Finds the results that a varied setting has changed, and ranks them by the size of the change. */
import { meanInterval } from '../metrics/index.ts'
import { labelOf, quantityText } from '../report/index.ts'
import { isNumeric, orderedValues } from './axes.ts'
import { type Axis, firstAffected, type Point } from './plan.ts'
import type { PointSummary, Summary } from './summary.ts'

/** The limit on the comparisons per axis. */
const COMPARISON_COUNT_MAX = 4

/** A significant difference in one result between two points. */
export interface Effect {
  readonly path: string
  readonly before: number
  readonly after: number
  /** The factor by which it has changed, in either direction; see `factorOf`. */
  readonly factor: number
}

/** Two points that differ in one setting. */
export interface Comparison {
  readonly axis: Axis
  /** The other varied settings, which are the same at both points. */
  readonly others: readonly Axis[]
  readonly first: PointSummary
  readonly second: PointSummary
  /** Largest first. */
  readonly effects: readonly Effect[]
}

/**
 * Compares the extremes of each numeric setting, and each value of another with its first. The remaining settings stay
 * at their largest or first value, because an average over them describes no run. The largest effect comes first.
 */
export function comparisonsOf(summary: Summary, paths: readonly string[]): Comparison[] {
  const varied = summary.axes.filter(({ values }) => values.length > 1)
  const largest = ({ effects }: Comparison): number => effects[0]?.factor ?? 0
  return varied
    .flatMap((axis) => compareAlong(axis, varied, summary, paths))
    .sort((one, other) => largest(other) - largest(one))
}

function compareAlong(axis: Axis, varied: readonly Axis[], summary: Summary, paths: readonly string[]): Comparison[] {
  const others = varied.filter((other) => other !== axis)
  const held: Point['values'] = Object.fromEntries(
    others.map((other) => [
      other.name,
      isNumeric(other) ? orderedValues(other).at(-1)! : firstAffected(other, axis, summary.scenario),
    ]),
  )
  const [first, ...rest] = orderedValues(axis).flatMap((value) =>
    summary.points.filter(
      ({ values, results }) =>
        results.size > 0 && values[axis.name] === value && others.every(({ name }) => values[name] === held[name]),
    ),
  )
  if (first === undefined) return []
  return (isNumeric(axis) ? rest.slice(-1) : rest.slice(0, COMPARISON_COUNT_MAX)).map((second) => {
    const effects = paths.flatMap((path) => effectOn(path, first, second, summary) ?? [])
    return { axis, others, first, second, effects: effects.sort((one, other) => other.factor - one.factor) }
  })
}

/** Returns how a result differs between two points, if a t-test on the differences by seed is significant. */
function effectOn(
  path: string,
  first: PointSummary,
  second: PointSummary,
  { seeds, scenario }: Summary,
): Effect | undefined {
  const pairs = seeds.flatMap((seed) => {
    const [before, after] = [first, second].map(({ results }) => results.get(seed)?.values[path])
    return typeof before === 'number' && typeof after === 'number' ? [{ before, after }] : []
  })
  const { mean, low, high } = meanInterval(pairs.map(({ before, after }) => after - before))
  if (seeds.length === 1 ? mean === 0 : (low ?? 0) <= 0 && (high ?? 0) >= 0) return undefined
  const [, unit] = labelOf(path, scenario.report)
  // Use only the paired seeds, or a failed run could reverse the direction.
  const before = meanInterval(pairs.map((pair) => pair.before)).mean
  const after = meanInterval(pairs.map((pair) => pair.after)).mean
  if (quantityText(before, unit) === quantityText(after, unit)) return undefined
  return { path, before, after, factor: factorOf(before, after, unit) }
}

/**
 * Returns the factor between two values. Both are first raised by one unit, or by 1% if they have none, so that a step
 * from 0 to 0.1 requests is small. A share also counts by its remainder: from 100% to 90%, the failures have multiplied.
 */
function factorOf(before: number, after: number, unit: string): number {
  const factor = (one: number, other: number, floor: number): number =>
    1 + Math.abs(one - other) / (Math.min(Math.abs(one), Math.abs(other)) + floor)
  if (unit === 'share') return Math.max(factor(before, after, 0.01), factor(1 - before, 1 - after, 0.01))
  const hasUnit = unit !== '' && unit !== 'ratio'
  return factor(before, after, hasUnit ? 1 : 0.01 * Math.max(Math.abs(before), Math.abs(after)))
}
