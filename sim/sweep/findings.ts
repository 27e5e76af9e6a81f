import { marginOf } from '../metrics/index.ts'
import { capitalised, labelOf, lowered, quantityText, rangeText } from '../report/index.ts'
import { axisLabel, isNumeric, pointName, valueText } from './axes.ts'
import type { Comparison, Effect } from './effects.ts'
import type { PointSummary, Summary } from './summary.ts'

/** The limit on the results that a finding names as raised, and on those that it names as lowered. */
const NAMED_COUNT_MAX = 2

/** Says what each varied setting changed most, and then how the two leading headlines ranged. */
export function findingsOf(
  summary: Summary,
  comparisons: readonly Comparison[],
  headlines: readonly string[],
): string[] {
  const { points, seeds, failures } = summary
  const compared = comparisons.map((comparison) => describeComparison(comparison, summary))
  const sentences = [
    failures.length > 0 &&
      `${failures.length} of ${points.length * seeds.length} runs failed and are left out, which may bias the means.`,
    ...(compared.length > 0 ? [...compared, ...describeRange(summary, headlines)] : describePoint(summary, headlines)),
  ]
  return sentences.filter((sentence) => sentence !== false)
}

/**
 * Returns the effects that a finding names: the largest in each direction, which shows a trade-off. Results with the
 * same unit mostly tell the same story, so only the largest of them counts.
 */
export function namedEffects({ effects }: Comparison, { scenario }: Summary): Effect[][] {
  const unitOf = ({ path }: Effect): string => labelOf(path, scenario.report)[1]
  return [...Map.groupBy(effects, ({ before, after }) => after > before).values()].map((own) =>
    [...Map.groupBy(own, unitOf).values()].map(([largest]) => largest!).slice(0, NAMED_COUNT_MAX),
  )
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

function describeComparison(comparison: Comparison, summary: Summary): string {
  const { axis, others, first, second } = comparison
  const context = others.length > 0 ? `with ${pointName(others, first.values)}, ` : ''
  const [from, to] = [first, second].map(({ values }) => valueText(axis, values[axis.name]!))
  const cause = `${isNumeric(axis) ? 'increasing' : 'changing'} the ${lowered(axisLabel(axis)[0])} from ${from} to ${to}`
  const describe = ({ path, before, after }: Effect): string => {
    const [words, unit] = labelOf(path, summary.scenario.report)
    return `${lowered(words)} from ${rangeText(before, after, unit)}`
  }
  const effects = namedEffects(comparison, summary).map(
    (own) => `${own[0]!.after > own[0]!.before ? 'raised' : 'lowered'} ${listOf(own.map(describe))}`,
  )
  return capitalised(
    `${context}${cause} ${effects.join(', and ') || 'changed no headline result significantly; more seeds may reveal a difference'}.`,
  )
}

function listOf(items: readonly string[]): string {
  return new Intl.ListFormat('en-GB').format(items)
}
