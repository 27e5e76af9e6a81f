import type { Report } from '../play.ts'
import type { Figure, Scenario, Section } from '../scenario/index.ts'

/** Returns the `--json` document: the run's settings and cost, followed by each section. */
export function documentOf({ sections, ...run }: Report): object {
  return { ...run, ...sections }
}

/** Formats a report as text, one metric per line. Per-cycle series appear only in JSON and HTML. */
export function linesOf({ sections, settings, ...run }: Report, { summary }: Scenario): string {
  const set = Object.entries(settings).map(([name, text]): [string, string] => [`--${name}`, text])
  const parts = Object.entries(sections).map(
    ([name, section]) => `${name}\n${lines(metricsOf(section).map(([metric, value]) => [metric, shown(value)]))}`,
  )
  const all = Object.entries(run).map(([name, value]): [string, string] => [name, shown(value)])
  return `${summary}\n${lines([...all, ...set])}${parts.join('')}`
}

/** Lists a section's scalar metrics, naming quantiles like `name p99`. Lists and series are omitted. */
export function metricsOf(section: Section): [name: string, value: number | string | null][] {
  return Object.entries(section).flatMap(([name, value]): [string, number | string | null][] => {
    if (name === SERIES || Array.isArray(value)) return []
    if (value === null || typeof value !== 'object') return [[name, value]]
    return Object.entries(value as Readonly<Record<string, Figure>>)
      .filter(([, part]) => part === null || typeof part !== 'object')
      .map(([part, metric]) => [`${name} ${part}`, metric as number | string | null])
  })
}

/** The field of a section that holds its per-cycle series. */
export const SERIES = 'series'

/** Formats a value, rounding fractions to four significant digits. */
export function shown(value: number | string | null): string {
  if (value === null) return '-'
  if (typeof value === 'string') return value
  return Number.isInteger(value) ? String(value) : String(Number(value.toPrecision(4)))
}

function lines(fields: readonly (readonly [name: string, value: string])[]): string {
  return fields.map(([name, value]) => `  ${name.padEnd(NAME_CHARS)}${value}\n`).join('')
}
const NAME_CHARS = 30
