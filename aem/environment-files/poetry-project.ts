/**
 * Translates `[tool.poetry.dependencies]` into standard requirements. Poetry's build back end could do that too, but it
 * refuses a project that is not a package.
 */
import { shellWord } from '../../overlay/index.ts'
import { defaultSetting } from './build-settings.ts'
import { textsAt, valuesAt } from './documents.ts'

/** The translated requirements, beside pyproject.toml. */
export const POETRY_REQUIREMENTS = '.roost-requirements.txt'

type Comparison = readonly [operator: string, version: string]

/** Checks whether a parsed pyproject.toml states its dependencies only in Poetry's own table. */
export function hasPoetryDependencies(project: unknown): boolean {
  const table = valuesAt(project, 'project').length > 0 ? 'tool.poetry.dependencies' : 'tool.poetry'
  return valuesAt(project, table).length > 0 && valuesAt(project, 'project.dependencies').length === 0
}

/** Returns the files and directories that a project depends on. */
export function poetryPaths(project: unknown): string[] {
  return dependenciesOf(project).flatMap(([, details]) => textsAt(details, 'path', 'file'))
}

/** Returns the lines of a requirements file. Throws if a version constraint is malformed. */
export function poetryRequirements(project: unknown, { isLocked }: { readonly isLocked: boolean }): string[] {
  return dependenciesOf(project).map(([name, details]) => {
    const markers = markersOf(details).map((marker) => `(${marker})`)
    return targetOf(name, details, isLocked) + (markers.length > 0 ? ` ; ${markers.join(' and ')}` : '')
  })
}

/** Returns the build settings that make uv use a Python that the project allows, or fail. */
export function poetryPythonSettings(project: unknown): string[] {
  const ranges = textsAt(project, 'tool.poetry.dependencies.python').flatMap(pythonRangesOf).map(specifierOf)
  if (ranges.length === 0 || ranges.includes('')) return []
  // uv takes one range. If none is installed, it gets the last.
  const installed = ranges
    .slice(0, -1)
    .map(
      (range) => `! "$tool" python find ${shellWord(range)} >/dev/null 2>&1 || ${defaultSetting('UV_PYTHON', range)}`,
    )
  return [...installed, defaultSetting('UV_PYTHON', ranges.at(-1)!)]
}

/** Returns the dependencies that are installed without extras. One with several constraints appears once for each. */
function dependenciesOf(project: unknown): (readonly [name: string, details: unknown])[] {
  return valuesAt(project, 'tool.poetry.dependencies')
    .flatMap((table) => Object.entries(table ?? {}))
    .flatMap(([name, value]) =>
      [value].flat().map((one: unknown) => [name, typeof one === 'string' ? { version: one } : one] as const),
    )
    .filter(([name, details]) => name !== 'python' && !valuesAt(details, 'optional').includes(true))
}

function targetOf(name: string, details: unknown, isLocked: boolean): string {
  const text = (...keys: string[]): string | undefined => textsAt(details, ...keys)[0]
  const extras = text('extras') ? `[${textsAt(details, 'extras').join(',')}]` : ''
  const path = text('path', 'file')
  if (path !== undefined) {
    const flag = valuesAt(details, 'develop').includes(true) ? '-e ' : ''
    return `${flag}${path.startsWith('/') ? '' : './'}${path}${extras}`
  }
  const url = text('git') ? gitUrlOf(text('git')!, text('rev', 'tag', 'branch')) : text('url')
  const subdirectory = text('subdirectory') ? `#subdirectory=${text('subdirectory')}` : ''
  if (url !== undefined) return `${name}${extras} @ ${url}${subdirectory}`
  const ranges = rangesOf(text('version') ?? '*')
  // A requirement has one range. Of several, the lock file chooses, or else the last is taken.
  return name + extras + (isLocked && ranges.length > 1 ? '' : specifierOf(ranges.at(-1)!))
}

function gitUrlOf(address: string, revision: string | undefined): string {
  const url = address.includes('://') ? address.replace(/^git\+/, '') : `ssh://${address.replace(':', '/')}`
  return `git+${url}${revision ? `@${revision}` : ''}`
}

function markersOf(details: unknown): string[] {
  const markerOf = (range: readonly Comparison[]): string =>
    range.map(([operator, version]) => `python_full_version ${operator} "${version}"`).join(' and ')
  const pythons = textsAt(details, 'python').flatMap(pythonRangesOf).map(markerOf)
  return [
    ...textsAt(details, 'markers'),
    ...textsAt(details, 'platform').map((platform) => `sys_platform == "${platform}"`),
    ...(pythons.length === 0 || pythons.includes('') ? [] : [pythons.join(' or ')]),
  ]
}

/** Parses a constraint on Python, where `3.9` stands for all of its patch releases. */
function pythonRangesOf(constraint: string): Comparison[][] {
  const widened = ([operator, version]: Comparison): Comparison => {
    if (!/^\d+(\.\d+)?$/.test(version)) return [operator, version]
    if (operator === '==' || operator === '!=') return [operator, `${version}.*`]
    return operator === '<=' ? ['<', nextVersion(version, 1)] : [operator, version]
  }
  return rangesOf(constraint).map((range) => range.map(widened))
}

/** Parses a constraint such as `~2.7 || >=3.6 <4` into its alternatives, with only the operators of PEP 440. */
function rangesOf(constraint: string): Comparison[][] {
  return constraint.split(/\|\|?/).map((range) => {
    const terms = range.replaceAll(/([<>=~^])\s+/g, '$1').split(/[\s,]+/)
    return terms.filter((term) => term !== '' && term !== '*').flatMap(comparisonsOf)
  })
}

function comparisonsOf(term: string): Comparison[] {
  const [, operator = '=', written] = /^(\^|~=?|[<>]=?|!=|={1,3})?v?(\d[\w.*+!-]*)$/.exec(term) ?? []
  if (written === undefined) throw new Error(`tool.poetry.dependencies: \`${term}\` is not a version constraint`)
  if (/^(==?|!=)$/.test(operator)) return [[operator === '=' ? '==' : operator, written.replace(/(\.[*x])+$/, '.*')]]
  const version = written.replace(/(\.\*)+$/, '')
  if (operator !== '^' && operator !== '~') return [[operator, version]]
  // A caret keeps the first number that is not 0, and a tilde the first two.
  const keptIndex = operator === '~' ? 1 : numbersOf(version).findIndex((number) => number > 0)
  return [
    ['>=', version],
    ['<', nextVersion(version, keptIndex < 0 ? Infinity : keptIndex)],
  ]
}

/** Returns the version that follows when the number at `index`, or else the last one, is raised. */
function nextVersion(version: string, index: number): string {
  const numbers = numbersOf(version).slice(0, index + 1)
  return numbers.with(-1, numbers.at(-1)! + 1).join('.')
}

function numbersOf(version: string): number[] {
  return /^\d+(\.\d+)*/.exec(version)![0].split('.').map(Number)
}

function specifierOf(range: readonly Comparison[]): string {
  return range.map((comparison) => comparison.join('')).join(',')
}
