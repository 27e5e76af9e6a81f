import { marginOf } from '../metrics/index.ts'
import { moduleFileOf } from '../modules.ts'
import { shellWord } from '../../overlay/error/index.ts'
import {
  baselineNotes,
  commonScale,
  contendersOf,
  headlinesOf,
  labelOf,
  numberText,
  type Outline,
  type PlotData,
  quantityText,
  sectionOf,
  settingsTable,
  styleOf,
  type Table,
  tellingFirst,
  titleOf,
} from '../report/index.ts'
import { assumptionsOf } from '../scenario/assumptions.ts'
import { settingsInForce } from '../settings.ts'
import { axisLabel, axisNumber, isNumeric, pointName, valueText } from './axes.ts'
import { comparisonsOf } from './effects.ts'
import { findingsOf, namedEffects, warningsOf } from './findings.ts'
import { type Axis, axisText, pointText, sharedSettings } from './plan.ts'
import type { Summary } from './summary.ts'

/** A plot with more lines is split, so that each line has its own colour and marker. */
const LINE_COUNT_MAX = 6

/** Describes a sweep. `metrics` replaces the scenario's headlines, and `isFull` adds tables of all other results. */
export function sweepOutline(
  summary: Summary,
  { metrics, isFull }: { readonly metrics: readonly string[]; readonly isFull: boolean },
): Outline {
  const { scenario, points, seeds, paths, fixed, failures } = summary
  const isChosen = metrics.length > 0
  const style = isChosen ? { headlines: metrics } : scenario.report
  const comparisons = comparisonsOf(
    summary,
    isChosen ? headlinesOf(paths, style) : comparable(contendersOf(paths, style), summary),
  )
  const named = comparisons.flatMap((comparison) => namedEffects(comparison, summary).flat())
  const largest = named.sort((one, other) => other.factor - one.factor).map(({ path }) => path)
  const usual = isChosen ? headlinesOf(paths, style) : comparable(headlinesOf(paths, style), summary)
  const headlines = [...new Set([...usual, ...largest])]
  const plots = (isChosen ? usual : [...new Set([...largest, ...usual])]).flatMap((path) => plotsOf(path, summary))
  const sections = isFull ? [...Map.groupBy(paths, sectionOf)] : []
  return {
    title: `${scenario.name}: sweep of ${quantityText(points.length, 'points')}, ${quantityText(seeds.length, 'seeds')} each`,
    summary: scenario.summary,
    warnings: warningsOf(summary),
    findings: findingsOf(summary, comparisons, headlines),
    headlines: meansTable(
      seeds.length > 1 ? 'Means with 95% confidence intervals' : 'Headline numbers',
      headlines,
      summary,
    ),
    notes: [
      ...(seeds.length > 1 ? NOTES : []),
      ...baselineNotes(points.map(({ values }) => values['protocol'] ?? fixed['protocol'])),
    ],
    assumptions: [
      ...new Set(
        points.flatMap(({ values }) => assumptionsOf(scenario, settingsInForce(scenario, { ...fixed, ...values }))),
      ),
    ],
    plots: isChosen || largest.length > 0 ? plots : tellingFirst(plots),
    tables: [
      {
        title: 'Failed runs',
        rows: failures.flatMap(({ values, seed, error, replay }) => [
          [pointText({ ...values, seed }), error],
          ['to repeat', replay],
        ]),
      },
      ...sections.map(([section, own]) => meansTable(styleOf(section).title, own, summary)),
      settingsTable(sharedSettings(summary)),
    ],
    replay: replayOf(summary),
  }
}

/**
 * Keeps the results that are fair to all protocols of a sweep. Contacts alone omit confirmations, and so favour the
 * protocols that need them. The state of a module is its own claim.
 */
function comparable(paths: readonly string[], { axes, paths: all }: Summary): readonly string[] {
  const protocols = axes.find(({ name }) => name === 'protocol')?.values
  if (protocols === undefined) return paths
  const full = 'selection.contactsWithChecks.mean'
  const hasModule = protocols.some((protocol) => moduleFileOf(protocol) !== undefined)
  const measured = paths.filter((path) => !hasModule || !path.startsWith('selection.stateDescriptors'))
  return [...new Set(measured.map((path) => (path === 'selection.contacts.mean' && all.includes(full) ? full : path)))]
}

const NOTES = [
  "± and error bars are 95% confidence intervals over seeds (Student's t); without them, all seeds agreed.",
  'n counts the runs with a value, if some had none.',
  'Findings name the largest differences that pass a paired t-test at the 5% level, uncorrected for multiple comparisons.',
]

function meansTable(title: string, paths: readonly string[], summary: Summary): Table {
  const { axes, points } = summary
  return {
    title,
    columns: ['Result', ...points.map(({ values }) => pointName(axes, values) || 'Mean')],
    rows: paths.map((path) => meansRow(path, summary)),
  }
}

function meansRow(path: string, { points, scenario, seeds }: Summary): string[] {
  const [words, unit] = labelOf(path, scenario.report)
  const scale = commonScale(
    points.flatMap(({ metrics }) => metrics[path]?.mean ?? []),
    unit,
  )
  const cells = points.map(({ metrics: { [path]: metric } }) =>
    metric
      ? numberText(metric.mean, scale, marginOf(metric)) + (metric.n < seeds.length ? ` (n = ${metric.n})` : '')
      : 'n/a',
  )
  return [titleOf([words, scale[0]]), ...cells]
}

/** Plots a result against the first numeric setting, with a line for each combination of the others. */
function plotsOf(path: string, { axes, points, scenario }: Summary): PlotData[] {
  const axis = labelOf(path, scenario.report)
  const plot = { kind: 'means', title: axis[0], axis } as const
  const varied = axes.filter(({ values }) => values.length > 1)
  const across: Axis | undefined = varied.find(isNumeric) ?? varied[0]
  if (across === undefined) {
    const bySeed = [...points[0]!.results].filter(([, { values }]) => typeof values[path] === 'number')
    return [
      {
        ...plot,
        xTitle: 'Seed',
        points: bySeed.map(([seed, { values }]) => ({ x: String(seed), line: '', value: Number(values[path]) })),
      },
    ]
  }
  const others = varied.filter((other) => other !== across)
  const all = points.flatMap(({ values, metrics }) => {
    const metric = metrics[path]
    const x = (isNumeric(across) ? axisNumber : valueText)(across, values[across.name]!)
    return metric
      ? [{ x, line: pointName(others, values), value: metric.mean, low: metric.low, high: metric.high }]
      : []
  })
  const lines = [...new Set(points.map(({ values }) => pointName(others, values)))]
  const parts = Map.groupBy(all, ({ line }) => Math.floor(lines.indexOf(line) / LINE_COUNT_MAX))
  return [...parts].map(([part, own]) => ({
    ...plot,
    ...(parts.size > 1 && { title: `${plot.title}, part ${part + 1}` }),
    xTitle: titleOf(axisLabel(across)),
    lines: lines.slice(part * LINE_COUNT_MAX, (part + 1) * LINE_COUNT_MAX),
    points: own.sort((one, other) => lines.indexOf(one.line) - lines.indexOf(other.line)),
  }))
}

function replayOf({ scenario, axes, fixed, seeds, mode }: Summary): string {
  const words = [
    scenario.name,
    ...axes.flatMap((axis) => ['--vary', axisText(axis)]),
    ...Object.entries({ ...fixed, seed: seeds[0], seeds: seeds.length }).flatMap(([name, text]) => [
      `--${name}`,
      String(text),
    ]),
    ...(mode === 'plain' ? [] : [`--${mode}`]),
  ]
  return `roost sim sweep ${words.map(shellWord).join(' ')}`
}
