import { describeThrown, moduleFileOf, splitParameters } from '../modules.ts'
import type { Report } from '../play.ts'
import type { Scenario } from '../scenario/index.ts'
import { labelOf, sectionOf, styleOf } from './labels/index.ts'
import { type Outline, type Table, tellingFirst } from './outline.ts'
import { lowered, quantityText } from './quantity.ts'
import { plotsOf } from './run-plots.ts'
import type { Finding, ReportStyle, Values } from './style.ts'
import { headlinesOf, leadingSections, valuesOf } from './values.ts'

const FINDING_COUNT_MAX = 5
const PLACEHOLDER = /\{([\w.-]+)\}/g

/** Maps the results that are sampled in large grids to their margins of error. */
const ERRORS = new Map(
  [
    'sampling.clustering',
    'sampling.pathLength',
    'selection.bytesPerNodePerCycle',
    'membership.bytesPerNodePerSecond',
  ].map((path) => [path, `${path}Error`]),
)

/** Returns the `--json` document: the run's settings and cost, followed by each section. */
export function documentOf({ sections, ...run }: Report): object {
  return { ...run, ...sections }
}

/** Describes one run: what was found, then plots, then every result. */
export function outlineOf(report: Report, { name, summary, report: style = {} }: Scenario): Outline {
  const { protocol } = report.settings
  const values = valuesOf(report.sections)
  const paths = Object.keys(values).filter((path) => ![...ERRORS.values()].includes(path))
  const headlines = headlinesOf(
    paths.filter((path) => typeof values[path] === 'number'),
    style,
  )
  const rowOf = (path: string): string[] => [labelOf(path, style)[0], resultText(path, values, style)]
  const sections = [...Map.groupBy(paths, sectionOf)]
  const sectionNotes = sections.flatMap(([section]) => styleOf(section).notes ?? [])
  return {
    title: `${name}${protocol ? ` with ${protocol}` : ''}: ${quantityText(report.nodes, 'nodes')}, seed ${report.seed}`,
    summary,
    warnings: report.warnings ?? [],
    findings: findingsOf(values, headlines, style),
    headlines: { title: 'Headline numbers', rows: headlines.map(rowOf) },
    notes: [
      ...sectionNotes.flatMap((note) => fillIn(note, values, style)),
      ...notesOf(values),
      ...baselineNotes([protocol]),
    ],
    assumptions: report.assumptions ?? [],
    plots: tellingFirst(plotsOf(report, values, { ...style, headlines })),
    tables: [
      ...sections.map(([section, own]) => ({ title: styleOf(section).title, rows: own.map(rowOf) })),
      settingsTable(report.settings),
      costTable(report),
    ],
    replay: report.replay,
  }
}

/** Returns a note about the origin of the baselines, if any of these values of `--protocol` names one. */
export function baselineNotes(protocols: readonly (string | undefined)[]): string[] {
  const hasBaseline = protocols.some(
    (text) => text && splitParameters(text).name !== 'roost' && moduleFileOf(text) === undefined,
  )
  return hasBaseline ? ["The baseline protocols are roost's re-implementations, not their authors' code."] : []
}

export function settingsTable(settings: Readonly<Record<string, string>>): Table {
  return { title: 'Settings', rows: Object.entries(settings).map(([flag, text]) => [`--${flag}`, text]) }
}

function findingsOf(values: Values, headlines: readonly string[], style: ReportStyle): string[] {
  const fill = (finding: Finding): string[] => fillIn(finding, values, style)
  const describe = (paths: readonly string[]): string[] => {
    const parts = paths
      .slice(0, 3)
      .map((path) => `${lowered(labelOf(path, style)[0])}: ${resultText(path, values, style)}`)
    return parts.length === 0 ? [] : [`The run measured ${parts.join('; ')}.`]
  }
  const ofSection = (section: string): string[] =>
    styleOf(section).labels
      ? (styleOf(section).findings?.(values) ?? []).flatMap(fill)
      : describe(headlines.filter((path) => sectionOf(path) === section))
  const found =
    ownFindings(style, values)?.flatMap(fill) ??
    leadingSections(Object.keys(values)).flatMap(ofSection).slice(0, FINDING_COUNT_MAX)
  return found.length > 0 ? found : ['No invariant was violated.', ...describe(headlines)]
}

/** Returns the first of a finding's sentences whose results all have values, with those values. */
function fillIn(finding: Finding, values: Values, style: ReportStyle): string[] {
  const isComplete = (sentence: string): boolean =>
    [...sentence.matchAll(PLACEHOLDER)].every(([, path]) => (values[path!] ?? null) !== null)
  const sentence = [finding || []].flat().find(isComplete)
  return sentence ? [sentence.replaceAll(PLACEHOLDER, (_, path: string) => resultText(path, values, style))] : []
}

/** Returns a scenario's own findings. A mistake in them must not cost the results of a long run. */
function ownFindings(style: ReportStyle, values: Values): readonly Finding[] | undefined {
  try {
    return style.findings?.(values).map((finding) => finding && [finding].flat().map(String))
  } catch (thrown) {
    return [`The scenario's report.findings must return a list of sentences, but failed: ${describeThrown(thrown)}`]
  }
}

function resultText(path: string, values: Values, style: ReportStyle): string {
  return quantityText(values[path] ?? null, labelOf(path, style)[1], Number(values[ERRORS.get(path) ?? ''] ?? 0))
}

function notesOf(values: Values): string[] {
  const notes = ['This is one seed; `roost sim sweep` shows how much results vary between seeds.']
  if ([...ERRORS.values()].some((path) => values[path]))
    notes.push(
      'Values with ± or a shaded band come from a sample of nodes or messages; both show its 95% confidence interval.',
    )
  return notes
}

function costTable(report: Report): Table {
  return {
    title: 'Cost of the run',
    rows: [
      ['Simulated time', quantityText(report.virtualMs, 'ms')],
      ['Real time', quantityText(report.wallMs, 'ms')],
      ['CPU time', quantityText(report.cpuMs, 'ms')],
      ['Peak memory', quantityText(report.peakRssBytes, 'bytes')],
      ['Events', quantityText(report.events, 'count')],
      ['Trace hash', report.traceHash],
    ],
  }
}
