import { capitalised, lowered } from '../quantity.ts'
import type { Label, ReportStyle, SectionStyle } from '../style.ts'
import { DIRECTORY_SECTIONS } from './directory.ts'
import { DISCOVERY_SECTIONS } from './discovery.ts'
import { JOB_SECTIONS } from './jobs.ts'
import { LAB_SECTIONS } from './lab.ts'
import { SAMPLING_SECTIONS } from './sampling.ts'
import { STORAGE_SECTIONS } from './storage.ts'

export const SECTIONS: ReadonlyMap<string, SectionStyle> = new Map(
  Object.entries({
    ...DIRECTORY_SECTIONS,
    ...DISCOVERY_SECTIONS,
    ...SAMPLING_SECTIONS,
    ...JOB_SECTIONS,
    ...LAB_SECTIONS,
    ...STORAGE_SECTIONS,
  }),
)

const STATISTICS = new Map(
  Object.entries({
    mean: 'Mean',
    min: 'Minimum',
    p50: 'Median',
    p90: '90th percentile of',
    p95: '95th percentile of',
    p99: '99th percentile of',
    max: 'Maximum',
  }),
)

/** Returns the section to which a path belongs. */
export function sectionOf(path: string): string {
  return path.split('.', 1)[0]!
}

export function styleOf(section: string): SectionStyle {
  return SECTIONS.get(section) ?? { title: wordsOf(section) }
}

/** Returns the label that a scenario or a built-in section declares for a result. */
export function declaredLabel(path: string, style: ReportStyle = {}): Label | undefined {
  const [section = '', field, part] = path.split('.')
  const own = style.labels?.[path] ?? styleOf(section).labels?.[path.slice(section.length + 1)]
  if (own !== undefined || part === undefined || !STATISTICS.has(part)) return own
  const whole = declaredLabel(`${section}.${field}`, style)
  return whole && partLabel(whole, part)
}

/** Returns a result's label. If none is declared, derives words and a unit from its name, such as `lookupMs`. */
export function labelOf(path: string, style?: ReportStyle): Label {
  const declared = declaredLabel(path, style)
  if (declared !== undefined) return declared
  const [section, field = '', part] = path.split('.')
  if (part !== undefined) return partLabel(labelOf(`${section}.${field}`, style), part)
  const [suffix = ''] = /(?<=.)(Ms|Bytes|Share|Count)$/.exec(field) ?? []
  return [wordsOf(suffix === 'Ms' ? field.replace(/(Time)?Ms$/, 'Time') : field), suffix.toLowerCase()]
}

function partLabel([words, unit]: Label, part: string): Label {
  const statistic = STATISTICS.get(part)
  return [statistic ? `${statistic} ${lowered(words)}` : `${words}, ${lowered(wordsOf(part))}`, unit]
}

function wordsOf(name: string): string {
  return capitalised(name.replaceAll(/(?<=[a-z\d])(?=[A-Z])|[_-]+/g, ' ').toLowerCase())
}
