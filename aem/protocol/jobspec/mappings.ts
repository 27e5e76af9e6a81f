/**
 * Translates the URIs and application names of another grid into local ones. This happens before a job is signed, so
 * policies, replicas and workers see only the result.
 */
import { RoostError, type Plain } from '../../../overlay/index.ts'
import { malformedJob } from './fields/index.ts'
import { isStagingUrl, urlBelow, volumePathOf } from './staging/index.ts'

/** Pairs of a URI prefix and its replacement. */
export type UriMap = readonly (readonly [from: string, to: string])[]

/** The settings `plugins.aem.uris` and `plugins.aem.applications`. */
export interface SiteMappings {
  readonly uris: Readonly<Record<string, string>>
  /** Programs with their first arguments, by `NAME` or `NAME/VERSION`. */
  readonly applications: Readonly<Record<string, string[]>>
}

export interface Mappings {
  /** The user's own mappings, which take precedence. */
  readonly uriMap?: UriMap
  /** Returns the site's mappings, if they are known. It is called only if the job could depend on them. */
  readonly site?: () => SiteMappings | undefined
}

/** Applies the mappings to the command, sources and destinations of jobs in the native format. */
export function mapJob(value: Plain, mappings: Mappings, path: readonly (string | number)[] = []): Plain {
  const field = path.join('/').replace(/^jobs(\/\d+)?(\/|$)/, '')
  if (field === 'run') return mapCommand(value, mappings, path)
  const isUri = /^stage\/(from|upload|to)(\/|$)/.test(field)
  if (typeof value === 'string') return isUri ? mapUri(value, mappings) : value
  const mayHoldUri = (isUri || field === '' || field === 'stage') && path.length < URI_DEPTH_MAX
  if (!mayHoldUri || typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map((item: Plain, at) => mapJob(item, mappings, [...path, at]))
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, mapJob(item, mappings, [...path, key])]))
}

/** The depth of `jobs.0.stage.from.NAME.url`. */
const URI_DEPTH_MAX = 6

/** Expands a command that starts with `app:NAME`. */
function mapCommand(run: Plain, mappings: Mappings, path: readonly (string | number)[]): Plain {
  const [first, ...rest]: readonly Plain[] = Array.isArray(run) ? run : [run]
  if (typeof first !== 'string') return run
  const [word = '', name] = (Array.isArray(run) ? /^app:(.+)$/ : /^app:([^\s;&|<>]+)/).exec(first) ?? []
  if (name === undefined) return run
  const words = findApplication(name, mappings)
  if (!words) throw malformedJob(path, describeUnknownApplication(name, mappings))
  if (Array.isArray(run)) return [...words, ...rest]
  return words.map(quote).join(' ') + first.slice(word.length)
}

/** Returns the command of an application. The case of its name does not matter. */
export function findApplication(name: string, { site }: Mappings): readonly string[] | undefined {
  return Object.entries(site?.()?.applications ?? {}).find(([key]) => key.toLowerCase() === name.toLowerCase())?.[1]
}

export function describeUnknownApplication(name: string, { site }: Mappings): string {
  const known = Object.keys(site?.()?.applications ?? {}).join(', ')
  return `unknown application; add \`${name}: PROGRAM\` to the setting \`plugins.aem.applications\`${known && `, which has ${known}`}`
}

/** Replaces the longest matching prefix. A prefix with a host also matches if the URI has a user and password. */
export function mapUri(uri: string, { uriMap = [], site }: Mappings): string {
  const own = replacePrefix(uri, uriMap)
  if (own !== undefined || !uri.includes(':')) return own ?? uri
  return replacePrefix(uri, Object.entries(site?.()?.uris ?? {})) ?? uri
}

function replacePrefix(uri: string, map: UriMap): string | undefined {
  const bare = uri.replace(/^([\w+.-]+:\/\/)[^/]*@/, '$1')
  for (const [from, to] of map.toSorted(([one], [other]) => other.length - one.length)) {
    const isScheme = !to.includes('/') || /^[^/]*\/\/$/.test(to)
    // Credentials must not become part of a path.
    const spellings = isScheme ? [uri, bare] : [bare, uri]
    const rest = spellings.find((spelling) => spelling.startsWith(from))?.slice(from.length)
    // `ftp://a` must not match `ftp://ab`.
    if (rest === undefined || !(/[:/]$/.test(from) || /^([:/]|$)/.test(rest))) continue
    if (isScheme || rest === '') return to + rest
    const path = volumePathOf(to) ? decoded(rest) : rest
    return `${to.replace(/\/$/, '')}/${path.replace(/^(:\d+)?\/*/, '')}`
  }
  return undefined
}

/** Completes a mapping. Both sides may be bare schemes, and `to` may be a directory, which `urlOf` converts. */
export function uriMapping(from: string, to: string, urlOf: (directory: string) => string): UriMap[number] {
  const prefix = /[:/]/.test(from) ? from : `${from}:`
  if (/^(https?|s?ftp)$/.test(to)) return [prefix, `${to}:`]
  return [prefix, /^[\w+.-]+:/.test(to) ? to : urlOf(to)]
}

/** Reads the mappings in the job plugin's settings. Throws `CONFIG_MALFORMED`. */
export function readSiteMappings({ uris, applications }: Readonly<Record<string, unknown>>): SiteMappings {
  return {
    uris: Object.fromEntries(entriesOf('uris', uris, 'gsiftp: sftp').map(readUriMapping)),
    applications: Object.fromEntries(entriesOf('applications', applications, 'Date: /bin/date').map(readApplication)),
  }
}

function entriesOf(setting: string, table: unknown, example: string): [string, unknown][] {
  if (typeof (table ?? {}) === 'object' && !Array.isArray(table)) return Object.entries(table ?? {})
  throw new RoostError('CONFIG_MALFORMED', `plugins.aem.${setting} must be a mapping such as { ${example} }`)
}

function readUriMapping([key, value]: [string, unknown]): UriMap[number] {
  const urlOf = (path: string): string => (path.startsWith('/') ? urlBelow('file:///', path.slice(1)) : '')
  const [from, to] = uriMapping(key, typeof value === 'string' ? value : '', urlOf)
  if (!/^[a-z][\w+.-]*:/i.test(from))
    throw new RoostError('CONFIG_MALFORMED', `plugins.aem.uris: ${key} must be a scheme or the start of a URI`)
  const isPlace = volumePathOf(to) !== undefined || (isStagingUrl(`${to}/`) && !/[?#]/.test(to))
  if (isPlace || /^(https?|s?ftp):(\/\/)?$/.test(to)) return [from, to]
  throw new RoostError(
    'CONFIG_MALFORMED',
    `plugins.aem.uris: ${key} must map to https, http, sftp or ftp, such a URL without a password or query, VOLUME:/path or an absolute path`,
  )
}

function readApplication([name, value]: [string, unknown]): [string, string[]] {
  const words = typeof value === 'string' && !/["'\\$|;&<>]/.test(value) ? value.trim().split(/\s+/) : value
  if (Array.isArray(words) && words[0] && words.every((word) => typeof word === 'string')) return [name, words]
  throw new RoostError(
    'CONFIG_MALFORMED',
    `plugins.aem.applications: ${name} must be a command without shell syntax, or a list of strings such as [sleep, "5"]`,
  )
}

/** Decodes percent escapes. Returns the text unchanged if they are invalid. */
export function decoded(uri: string): string {
  try {
    return decodeURIComponent(uri)
  } catch {
    return uri
  }
}

/** Quotes `text` as one literal shell word. */
export function quote(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`
}
