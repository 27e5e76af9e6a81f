import type { Sections } from '../scenario/index.ts'
import { sectionOf, styleOf } from './labels/index.ts'
import type { ReportStyle, Values } from './style.ts'

/** The field of a section that holds its per-cycle series. */
export const SERIES = 'series'
const HEADLINE_COUNT_MAX = 9
/** Pairs results with the one that is 0 if there was nothing to measure. */
const SAMPLE_SIZES: readonly (readonly [results: RegExp, size: string])[] = [
  [/^selection\.(contacts|roundTrips|findMs)/, 'selection.queries'],
  [/^replica\.takeoverMs\./, 'replica.takeovers'],
  [/^replica\.operationMs\./, 'replica.answered'],
  [/^jobs\.(waitMs|slowdown|fairness|utilisation|makespanMs)/, 'jobs.ran'],
  [/^survival\.delay\./, 'survival.completed'],
  [/^files\.replacedMs$/, 'files.replacedMs'],
]

/** Lists a run's scalar results by path. Lists and series are omitted. */
export function valuesOf(sections: Sections): Values {
  const values: Record<string, number | string | null> = {}
  for (const [path, value] of scalarsOf(sections))
    values[path] = typeof value === 'number' && !Number.isFinite(value) ? null : value
  for (const path of Object.keys(values)) if (isPlaceholder(path, values)) values[path] = null
  // Losing a job shortens the time to the last completion, so that time is a makespan only if all jobs completed.
  if (Number(values['jobs.completedShare'] ?? 1) < 1) values['jobs.makespanMs'] = null
  return values
}

/** Warns about each result that is NaN or infinite, since `valuesOf` treats it as missing. */
export function nonFiniteWarnings(sections: Sections): string[] {
  return scalarsOf(sections)
    .filter(([, value]) => typeof value === 'number' && !Number.isFinite(value))
    .map(([path, value]) => `The result ${path} is ${value}, so it counts as missing and is left out of any mean.`)
}

function scalarsOf(sections: Sections): (readonly [path: string, value: number | string | null])[] {
  const under = (path: string, value: unknown): ReturnType<typeof scalarsOf> => {
    if (typeof value === 'number') return [[path, value]]
    if (value === null || value === undefined) return [[path, null]]
    if (typeof value !== 'object') return [[path, String(value)]]
    if (Array.isArray(value)) return []
    return Object.entries(value).flatMap(([name, part]) => (name === SERIES ? [] : under(`${path}.${name}`, part)))
  }
  return Object.entries(sections).flatMap(([name, section]) => under(name, section))
}

/** Reports whether a released JSON field holds -1, 0 or 1 in place of a value. Averaging those would bias a sweep. */
function isPlaceholder(path: string, values: Values): boolean {
  if (path.startsWith('overlay.')) return values[path] === -1
  return SAMPLE_SIZES.some(([pattern, size]) => pattern.test(path) && values[size] === 0)
}

/** Returns the sections of these paths, most important first. Peer sampling is background to the other protocols. */
export function leadingSections(paths: readonly string[]): string[] {
  const sections = [...new Set(paths.map(sectionOf))]
  const background = sections.includes('membership') || sections.includes('attack') ? 'sampling' : ''
  const rank = (section: string): number => (section === 'membership' ? 1 : 0)
  return sections.filter((section) => section !== background).sort((one, other) => rank(one) - rank(other))
}

/** Chooses the headline results among the paths that have a number. */
export function headlinesOf(paths: readonly string[], style: ReportStyle = {}): string[] {
  return allHeadlinesOf(paths, style).slice(0, style.headlines?.length || HEADLINE_COUNT_MAX)
}

/** Lists the results among which a sweep looks for its largest effects. */
export function contendersOf(paths: readonly string[], style: ReportStyle = {}): string[] {
  // Only runs with `--protocol` measure their total traffic.
  const traffic = paths.includes('cost.sentBytesPerNodePerSecond') ? [] : ['selection.bytesPerNodePerCycle']
  const more = style.headlines ? [] : ['selection.findMs.p99', ...traffic].filter((path) => paths.includes(path))
  return [...new Set([...allHeadlinesOf(paths, style), ...more])]
}

function allHeadlinesOf(paths: readonly string[], style: ReportStyle): readonly string[] {
  const ofSection = (section: string): readonly string[] => {
    const { labels, headlines = [] } = styleOf(section)
    return labels ? headlines : paths.filter((path) => sectionOf(path) === section)
  }
  const wanted = style.headlines ?? leadingSections(paths).flatMap(ofSection)
  const present = [...new Set(wanted)].filter((path) => paths.includes(path))
  return present.length > 0 ? present : paths
}
