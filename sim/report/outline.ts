import { type Cell, csvOf } from './csv.ts'
import { titleOf } from './quantity.ts'
import type { Label } from './style.ts'

/** The content of a report about a run or a sweep, in reading order. It is rendered as text or as HTML. */
export interface Outline {
  readonly title: string
  readonly summary: string
  /** Why the results may mislead. */
  readonly warnings: readonly string[]
  /** The first `LEAD_COUNT` findings open the report, with the first plot. */
  readonly findings: readonly string[]
  readonly headlines: Table
  /** How to read the numbers. */
  readonly notes: readonly string[]
  /** The help that the simulated grid got. */
  readonly assumptions: readonly string[]
  readonly plots: readonly PlotData[]
  readonly tables: readonly Table[]
  readonly replay: string
  /** The text of the experiment file that reproduces the report. */
  readonly experiment?: string
}

/** Rows that start with their label. Without `columns`, each has one value. */
export interface Table {
  readonly title: string
  readonly columns?: readonly string[]
  readonly rows: readonly (readonly string[])[]
}

export interface PlotData {
  /** Lines over time, bars of single results, or a sweep's means with error bars. */
  readonly kind: 'series' | 'bars' | 'means'
  readonly title: string
  readonly xTitle: string
  readonly axis: Label
  readonly points: readonly PlotPoint[]
  /** The legend, if it must match that of other plots. */
  readonly lines?: readonly string[]
  readonly events?: readonly { readonly x: number; readonly name: string }[]
}

export interface PlotPoint {
  readonly x: number | string
  /** The name in the legend, which is empty if there is only one line. */
  readonly line: string
  readonly value: number
  /** The bounds of the 95% confidence interval. */
  readonly low?: number | null
  readonly high?: number | null
}

export const ASSUMPTIONS_TITLE = 'Help that a real grid would not get'
export const LEAD_COUNT = 3
/** Values that differ by less than this share of the largest look the same in a plot. */
const VISIBLE_SHARE = 0.02

/** Moves to the front the first plot whose values differ visibly, beyond their error bars. Pass important plots first. */
export function tellingFirst(plots: readonly PlotData[]): readonly PlotData[] {
  const lead = plots.find(({ points }) => {
    const top = points.reduce((most, { low, value }) => Math.max(most, low ?? value), -Infinity)
    return points.some(({ high, value }) => top - (high ?? value) > VISIBLE_SHARE * Math.abs(top))
  })
  return lead ? [lead, ...plots.filter((plot) => plot !== lead)] : plots
}

/** Returns the data of one plot as CSV, unrounded. */
export function plotCsv({ title, xTitle, axis, points }: PlotData): string {
  const hasIntervals = points.some(({ low }) => typeof low === 'number')
  const rows: Cell[][] = [
    ['Series', xTitle, titleOf(axis), 'Lower 95% bound', 'Upper 95% bound'],
    ...points.map(({ line, x, value, low, high }) => [line || title, x, value, low, high]),
  ]
  return csvOf(hasIntervals ? rows : rows.map((row) => row.slice(0, -2)))
}

/** Returns the data of several plots as one CSV table. */
export function plotsCsv(plots: readonly PlotData[]): string {
  return csvOf([
    ['plot', 'series', 'x_label', 'x', 'label', 'unit', 'value', 'ci95_low', 'ci95_high'],
    ...plots.flatMap(({ title, xTitle, axis, points }) =>
      points.map(({ line, x, value, low, high }) => [title, line, xTitle, x, ...axis, value, low, high]),
    ),
  ])
}
