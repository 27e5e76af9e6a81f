import { type Report, simulate, type SimulateOptions } from '../../sim/library.ts'
import type { PlotData } from '../../sim/report/index.ts'
import { quick } from '../support/report.ts'

/** A table row: its cells by column heading. */
export type Row = Readonly<Record<string, string>>

/** A generated part of docs/benchmarks.md. */
export interface Figure {
  readonly name: string
  /** Set if it reads third-party samples. */
  readonly needsCases?: boolean
  readonly jobs: readonly Job[]
  /** Returns Markdown for the rows of all jobs, in order. */
  readonly render: (rows: readonly Row[]) => string
  readonly plot?: (rows: readonly Row[]) => PlotData
  /** Returns several plots, by the suffix of their file names. */
  readonly plots?: (rows: readonly Row[]) => Readonly<Record<string, PlotData>>
}

export interface Job {
  readonly label: string
  /** The rough cost, as nodes times cycles of the full protocols. The heaviest jobs start first. */
  readonly weight: number
  /** Set if it measures real time, and so must run alone. */
  readonly isTimed?: boolean
  run(): Promise<Row[]>
}

/** Replaces the text between a figure's markers. Throws if they are missing. */
export function replaceFigure(page: string, name: string, text: string): string {
  const [open, close] = [`<!-- figure: ${name} -->`, `<!-- end: ${name} -->`]
  const [start, end] = [page.indexOf(open), page.indexOf(close)]
  if (start < 0 || end < start) throw new Error(`the page needs the lines ${open} and ${close}`)
  return `${page.slice(0, start)}${open}\n\n${text}\n\n${page.slice(end)}`
}

/** Returns a grid's size, which `--quick` reduces. */
export function sized(nodesCount: number): number {
  return quick ? 20 + nodesCount / 500 : nodesCount
}

export function table(rows: readonly Row[]): string {
  const headings = Object.keys(rows[0]!)
  return markdown([headings, ...rows.map((row) => Object.values(row))])
}

/** Returns a table with one column for each row. */
export function sideBySide(rows: readonly Row[]): string {
  return markdown(Object.keys(rows[0]!).map((heading) => [heading, ...rows.map((row) => row[heading]!)]))
}

function markdown([headings = [], ...rows]: readonly string[][]): string {
  return [headings, headings.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`).join('\n')
}

/** Returns a result such as `selection.findMs.p50`, or NaN if the run has no value for it. */
export function valueAt({ sections }: Report, path: string): number {
  const value = path.split('.').reduce<unknown>((group, name) => Reflect.get(group as object, name), sections)
  if (value !== null && typeof value !== 'number') throw new Error(`the report has no number at ${path}`)
  return value ?? Number.NaN
}

export const SEEDS_NOTE = 'Each row is the mean of seeds 1 to 3, except that 10,000 nodes have only seed 1.'

/** Runs a scenario with the seeds that `SEEDS_NOTE` names. */
export async function reportsOf(
  scenario: string,
  options: SimulateOptions & { readonly nodes: number },
): Promise<Report[]> {
  const reports: Report[] = []
  for (const seed of quick || options.nodes >= 10_000 ? [1] : [1, 2, 3])
    reports.push(await simulate(scenario, { ...options, seed }))
  return reports
}

export function meanAt(reports: readonly Report[], path: string): number {
  return reports.reduce((sum, report) => sum + valueAt(report, path), 0) / reports.length
}

/** Formats a number with three significant digits, or more if it is a large whole number. */
export function number(value: number): string {
  if (Number.isNaN(value)) return 'n/a'
  return value.toLocaleString('en-US', value >= 1_000 ? { maximumFractionDigits: 0 } : { maximumSignificantDigits: 3 })
}

/** Formats a share, rounding down so that 100% means all. */
export function percent(share: number): string {
  return Number.isNaN(share) ? 'n/a' : `${Math.floor(share * 1_000 + 1e-9) / 10}%`
}

export function flagsOf(options: SimulateOptions): string {
  return Object.entries(options)
    .map(([name, value]) => `--${name} ${value}`)
    .join(' ')
}
