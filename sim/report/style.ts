/** A metric's name in words, and its unit. `share`, `ms`, `bytes` and `bytes/s` are scaled for display. */
export type Label = readonly [words: string, unit: string]

/** A run's scalar results by path, such as `selection.findMs.p99`. Null means that there is no value. */
export type Values = Readonly<Record<string, number | string | null>>

/**
 * A sentence in which `{section.field}` stands for a result with its unit. It is left out if a result has no value. A
 * list holds alternatives, of which the first complete one is used.
 */
export type Finding = string | false | readonly string[]

/** How a scenario's results are presented. Without it, field names become words and every series is plotted. */
export interface ReportStyle {
  /** Labels by `section.field`. */
  readonly labels?: Readonly<Record<string, Label>>
  /** The paths of the results that lead the report, and that a sweep plots. */
  readonly headlines?: readonly string[]
  findings?(values: Values): readonly Finding[]
}

/** A plot of series over the cycles. `lines` maps the series to their names in the legend. */
export interface LineChart {
  readonly title: string
  readonly axis: Label
  readonly lines: Readonly<Record<string, string>>
  readonly xTitle?: string
}

/** A plot of scalar results. `bars` maps their paths to their names. */
export interface BarChart {
  readonly title: string
  readonly axis: Label
  readonly bars: Readonly<Record<string, string>>
}

/** The presentation of a built-in section. Its `labels` are keyed by field. */
export interface SectionStyle extends ReportStyle {
  readonly title: string
  /** What a reader must know to trust the results, written like findings. */
  readonly notes?: readonly string[]
  readonly charts?: readonly (LineChart | BarChart)[]
  /** Maps the fields that hold a cycle number to the name of its marker in all plots. */
  readonly events?: Readonly<Record<string, string>>
}
