import { marginOf, meanInterval } from '../metrics/index.ts'
import { capitalised, labelOf, lowered, quantityText, rangeText } from '../report/index.ts'
import { axisLabel, axisNumber, isNumeric, pointName, valueText } from './axes.ts'
import type { Axis, Point } from './plan.ts'
import type { PointSummary, Summary } from './summary.ts'

/** The limit on the comparisons per axis. */
const COMPARISON_COUNT_MAX = 4

interface Change {
  readonly isHigher: boolean
  readonly text: string
}

/**
 * Says what each varied setting changed. It compares the extremes of a numeric setting, or each other value with the
 * first. The remaining settings stay at their largest or first value, because an average over them describes no run.
 */
export function findingsOf(summary: Summary, headlines: readonly string[]): string[] {
  const { axes, points, seeds, failures } = summary
  const varied = axes.filter(({ values }) => values.length > 1)
  const compared = varied.flatMap((axis) => compareAlong(axis, varied, summary, headlines))
  const sentences = [
    failures.length > 0 &&
      `${failures.length} of ${points.length * seeds.length} runs failed and are left out, which may bias the means.`,
    ...(compared.length > 0 ? [...describeRange(summary, headlines), ...compared] : describePoint(summary, headlines)),
  ]
  return sentences.filter((sentence) => sentence !== false)
}

/** Lists the warnings of all runs. Those that differ only in their counts appear once, with the points that had them. */
export function warningsOf({ axes, points, seeds }: Summary): string[] {
  const all = points.flatMap(({ values, results }) =>
    [...results.values()].flatMap(({ warnings = [] }) =>
      warnings.map((text) => ({ text, point: pointName(axes, values) })),
    ),
  )
  const runCount = points.length * seeds.length
  const warnings = [...Map.groupBy(all, ({ text }) => text.replaceAll(/\d+ of \d+/g, '')).values()].map((own) => {
    const names = [...new Set(own.map(({ point }) => point))]
    const where = names.length < points.length ? ` (${names.join('; ')})` : ''
    const example = own.every(({ text }) => text === own[0]!.text) ? '' : ', for example'
    return `In ${own.length} of ${runCount} runs${where}${example}: ${own[0]!.text}`
  })
  if (seeds.length === 1)
    warnings.push('With one seed there are no confidence intervals, and any difference may be chance.')
  return warnings
}

function meanText({ scenario }: Summary, { metrics }: PointSummary, path: string): string {
  const metric = metrics[path]
  return quantityText(metric?.mean ?? null, labelOf(path, scenario.report)[1], metric && marginOf(metric))
}

/** States the range of the two leading results, which matters even if no setting changed them. */
function describeRange({ points, scenario }: Summary, headlines: readonly string[]): string[] {
  const ranges = headlines.slice(0, 2).map((path) => {
    const [words, unit] = labelOf(path, scenario.report)
    const means = points.flatMap(({ metrics }) => metrics[path]?.mean ?? [])
    const range = rangeText(Math.min(...means), Math.max(...means), unit)
    return `${lowered(words)} ${range.includes(' to ') ? 'ranged from' : 'stayed at'} ${range}`
  })
  return ranges.length === 0 ? [] : [`Across the points, ${ranges.join(', and ')}.`]
}

function describePoint(summary: Summary, headlines: readonly string[]): string[] {
  const point = summary.points.find(({ results }) => results.size > 0)
  if (point === undefined) return []
  const means = headlines.slice(0, 4).map((path) => {
    const { n = 0 } = point.metrics[path] ?? {}
    const only = n < point.results.size ? ` (n = ${n})` : ''
    return `${lowered(labelOf(path, summary.scenario.report)[0])} ${meanText(summary, point, path)}${only}`
  })
  const where = summary.axes.length > 0 ? ` with ${pointName(summary.axes, point.values)}` : ''
  return [`The means over ${quantityText(point.results.size, 'seeds')}${where} were: ${listOf(means) || 'none'}.`]
}

function compareAlong(axis: Axis, varied: readonly Axis[], summary: Summary, headlines: readonly string[]): string[] {
  const others = varied.filter((other) => other !== axis)
  const held: Point['values'] = Object.fromEntries(
    others.map((other) => [other.name, ordered(other).at(isNumeric(other) ? -1 : 0)!]),
  )
  const [first, ...rest] = ordered(axis).flatMap((value) =>
    summary.points.filter(
      ({ values, results }) =>
        results.size > 0 && values[axis.name] === value && others.every(({ name }) => values[name] === held[name]),
    ),
  )
  if (first === undefined) return []
  const context = others.length > 0 ? `with ${pointName(others, held)}, ` : ''
  return (isNumeric(axis) ? rest.slice(-1) : rest.slice(0, COMPARISON_COUNT_MAX)).map((second) => {
    const [from, to] = [first, second].map(({ values }) => valueText(axis, values[axis.name]!))
    const cause = `${isNumeric(axis) ? 'increasing' : 'changing'} the ${lowered(axisLabel(axis)[0])} from ${from} to ${to}`
    const changes = headlines.flatMap((path) => changeOf(path, first, second, summary) ?? [])
    // Naming the leading result in each direction keeps the sentence short, and still shows a trade-off.
    const effects = [...Map.groupBy(changes, ({ isHigher }) => isHigher)].map(
      ([isHigher, [leading]]) => `${isHigher ? 'raised' : 'lowered'} ${leading!.text}`,
    )
    return capitalised(
      `${context}${cause} ${effects.join(', and ') || 'changed no headline result significantly; more seeds may reveal a difference'}.`,
    )
  })
}

/** Describes how a result differs between two points, if a t-test on the differences by seed is significant. */
function changeOf(
  path: string,
  first: PointSummary,
  second: PointSummary,
  { seeds, scenario }: Summary,
): Change | undefined {
  const pairs = seeds.flatMap((seed) => {
    const [before, after] = [first, second].map(({ results }) => results.get(seed)?.values[path])
    return typeof before === 'number' && typeof after === 'number' ? [{ before, after }] : []
  })
  const { mean, low, high } = meanInterval(pairs.map(({ before, after }) => after - before))
  if (seeds.length === 1 ? mean === 0 : (low ?? 0) <= 0 && (high ?? 0) >= 0) return undefined
  const [words, unit] = labelOf(path, scenario.report)
  // Use only the paired seeds, or a failed run could reverse the direction.
  const before = meanInterval(pairs.map((pair) => pair.before)).mean
  const after = meanInterval(pairs.map((pair) => pair.after)).mean
  if (quantityText(before, unit) === quantityText(after, unit)) return undefined
  return { isHigher: after > before, text: `${lowered(words)} from ${rangeText(before, after, unit)}` }
}

function ordered(axis: Axis): readonly string[] {
  return isNumeric(axis)
    ? axis.values.toSorted((one, other) => axisNumber(axis, one) - axisNumber(axis, other))
    : axis.values
}

function listOf(items: readonly string[]): string {
  return new Intl.ListFormat('en-GB').format(items)
}
