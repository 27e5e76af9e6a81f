import { printable } from '../../lib/terminal/index.ts'
import { mean } from '../metrics/index.ts'
import { ASSUMPTIONS_TITLE, LEAD_COUNT, type Outline, type PlotData, type PlotPoint, type Table } from './outline.ts'
import { commonScale, numberText, rangeText, withUnit } from './quantity.ts'

const LINE_CHARS = 100
const PLOT_CHARS = 25
/** Bars take many lines, so the remaining plots appear only in HTML. */
const BAR_PLOT_COUNT_MAX = 4
const LEVELS = '▁▂▃▄▅▆▇█'

/** Renders a report for a terminal. */
export function textOf(outline: Outline): string {
  const { title, warnings, findings, headlines, notes, assumptions, plots, tables, replay, experiment } = outline
  const series = plots.filter(({ kind }) => kind === 'series')
  const bars = plots.filter(
    ({ kind, points }) =>
      kind === 'bars' || (kind === 'means' && points.some(({ value }) => value !== points[0]!.value)),
  )
  const blocks = [
    title,
    listText(findings.slice(0, LEAD_COUNT)),
    warnings.map((warning) => wrap(`Warning: ${warning}`)).join('\n'),
    tableText(headlines),
    listText(findings.slice(LEAD_COUNT)),
    ...bars.slice(0, BAR_PLOT_COUNT_MAX).map((plot) => tableText(barTable(plot))),
    tableText({ title: 'Over time, with the lowest and highest value', rows: series.flatMap(sparkRows) }),
    ...tables.map(tableText),
    assumptions.length > 0 ? `${ASSUMPTIONS_TITLE}\n${listText(assumptions)}` : '',
    wrap(notes.join(' ')),
    experiment
      ? `Experiment file, for \`roost sim sweep experiment.yaml\`\n${experiment.trimEnd().replaceAll(/^/gm, '  ')}`
      : '',
    `To repeat: ${replay}`,
  ]
  return `${printable(blocks.filter((block) => block !== '').join('\n\n'))}\n`
}

function listText(sentences: readonly string[]): string {
  return sentences.map((sentence) => `- ${wrap(sentence).replaceAll('\n', '\n  ')}`).join('\n')
}

/** Aligns a table. Columns that do not fit continue below, with the labels repeated. */
function tableText({ title, columns, rows }: Table): string {
  if (rows.length === 0) return ''
  const all = columns ? [columns, ...rows] : rows
  const widths = all[0]!.map((_, at) => 2 + Math.max(...all.map((row) => row[at]!.length)))
  const parts = [[0]]
  for (let at = 1; at < widths.length; at++) {
    const part = parts.at(-1)!
    const chars = [...part, at].reduce((sum, column) => sum + widths[column]!, 0)
    if (columns && part.length > 1 && chars > LINE_CHARS) parts.push([0, at])
    else part.push(at)
  }
  const linesOf = (part: readonly number[]): string[] =>
    all.map((row) => `  ${part.map((at) => row[at]!.padEnd(widths[at]!)).join('')}`.trimEnd())
  return `${title}\n${parts.map((part) => linesOf(part).join('\n')).join('\n\n')}`
}

function barTable({ kind, title, xTitle, axis: [, unit], points }: PlotData): Table {
  const most = Math.max(...points.map(({ value }) => value))
  const scale = commonScale(
    points.map(({ value }) => value),
    unit,
  )
  return {
    title: kind === 'means' ? `${title}, by ${xTitle.toLowerCase()}` : title,
    rows: points.map(({ x, line, value }) => [
      line === '' ? String(x) : `${x} (${line})`,
      '▇'.repeat(value > 0 ? Math.round((PLOT_CHARS * value) / most) : 0),
      withUnit(numberText(value, scale), scale),
    ]),
  }
}

function sparkRows({ title, axis: [, unit], points }: PlotData): string[][] {
  const [first, last] = extentOf(points.map(({ x }) => Number(x)))
  const length = Math.min(PLOT_CHARS, Math.floor(last - first) + 1)
  const columnOf = ({ x }: PlotPoint): number => Math.floor(((Number(x) - first) * length) / (last - first + 1))
  return [...Map.groupBy(points, ({ line }) => line)].map(([line, own]) => {
    const [least, most] = extentOf(own.map(({ value }) => value))
    // The scale includes 0, so that noise does not look like a trend.
    const floor = Math.min(0, least)
    const columns = Map.groupBy(own, columnOf)
    const spark = Array.from({ length }, (_, at) => {
      const values = columns.get(at)?.map(({ value }) => value)
      return values ? LEVELS[Math.round(((LEVELS.length - 1) * (mean(values) - floor)) / (most - floor || 1))] : ' '
    })
    return [line === '' ? title : `${title}, ${line}`, spark.join(''), rangeText(least, most, unit)]
  })
}

/** Returns the minimum and maximum of a list that may be too long to spread into arguments. */
export function extentOf(values: readonly number[]): [least: number, most: number] {
  return [values.reduce((one, other) => Math.min(one, other)), values.reduce((one, other) => Math.max(one, other))]
}

function wrap(text: string): string {
  return text.replaceAll(new RegExp(`(.{1,${LINE_CHARS - 2}})(?: |$)`, 'g'), '$1\n').trimEnd()
}
