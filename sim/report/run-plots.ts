import type { Report } from '../play.ts'
import { CYCLE_MS } from '../scenario/phases/cycles.ts'
import { labelOf, styleOf } from './labels/index.ts'
import type { PlotData, PlotPoint } from './outline.ts'
import type { BarChart, LineChart, ReportStyle, Values } from './style.ts'
import { SERIES } from './values.ts'

type SeriesLists = Readonly<Record<string, readonly (number | null)[]>>

const CYCLE_TITLE = `Time (cycles of ${CYCLE_MS / 1_000} s)`

/** Returns a run's plots, except those whose values are all 0. Without any, the headlines are plotted by unit. */
export function plotsOf(
  report: Report,
  values: Values,
  style: ReportStyle & { readonly headlines: readonly string[] },
): PlotData[] {
  const events = eventsOf(report, values)
  const plots = Object.entries(report.sections)
    .flatMap(([name, section]) => {
      const series = (section[SERIES] ?? {}) as SeriesLists
      return (styleOf(name).charts ?? chartsOf(name, series, style)).map((chart) =>
        'bars' in chart ? barsOf(chart, values) : { ...linesOf(chart, series), events },
      )
    })
    .filter(({ points }) => points.some(({ value }) => value !== 0))
  if (plots.length > 0) return plots
  return [...Map.groupBy(style.headlines, (path) => labelOf(path, style)[1])].map(([unit, paths]) => {
    const bars = Object.fromEntries(paths.map((path) => [path, labelOf(path, style)[0]]))
    return barsOf({ title: Object.values(bars).join('; '), axis: ['Value', unit], bars }, values)
  })
}

function chartsOf(section: string, series: SeriesLists, style: ReportStyle): LineChart[] {
  return Object.keys(series)
    .filter((field) => field !== 'cycle' && Array.isArray(series[field]))
    .map((field) => {
      const axis = labelOf(`${section}.${field}`, style)
      return { title: axis[0], axis, lines: { [field]: '' } }
    })
}

function linesOf({ title, axis, lines, xTitle = CYCLE_TITLE }: LineChart, series: SeriesLists): PlotData {
  const points = Object.entries(lines).flatMap(([field, line]) =>
    (series[field] ?? []).flatMap((value, at): PlotPoint[] => {
      if (value === null || !Number.isFinite(value)) return []
      const error = series[`${field}Error`]?.[at]
      return [
        {
          x: series['cycle']?.[at] ?? at + 1,
          line,
          value,
          ...(error ? { low: value - error, high: value + error } : {}),
        },
      ]
    }),
  )
  return { kind: 'series', title, xTitle, axis, points }
}

function barsOf({ title, axis, bars }: BarChart, values: Values): PlotData {
  const points = Object.entries(bars).flatMap(([path, x]) => {
    const value = values[path]
    return typeof value === 'number' ? [{ x, line: '', value }] : []
  })
  return { kind: 'bars', title, xTitle: 'Case', axis, points }
}

/** Lists the faults to mark. They happen when a cycle starts, whereas a cycle's values are plotted at its end. */
function eventsOf({ sections, settings }: Report, values: Values): NonNullable<PlotData['events']> {
  const cycles = Object.keys(sections).flatMap((section) =>
    Object.entries(styleOf(section).events ?? {}).map(
      ([field, name]) => [name, values[`${section}.${field}`]] as const,
    ),
  )
  return [...cycles, ['failure', settings.kill?.split('@')[1]] as const].flatMap(([name, cycle]) =>
    cycle ? [{ x: Number(cycle) - 1, name }] : [],
  )
}
