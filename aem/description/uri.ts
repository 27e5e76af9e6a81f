import { posix } from 'node:path'
import type { Plain } from '../../overlay/index.ts'
import { volumePathOf } from '../protocol/index.ts'

/** Checks whether `uri` has a scheme such as `https:` or `gsiftp:`, and so is not a local path. */
export function hasScheme(uri: string): boolean {
  return /^[a-z][a-z0-9+.-]*:/i.test(uri)
}

/** Pairs of a URI prefix and its replacement, from `--map-uri`. */
export type UriMap = readonly (readonly [from: string, to: string])[]

/** Replaces the longest matching prefix. A prefix with a host also matches if the URI has a user and password. */
export function mapUri(uri: string, map: UriMap): string {
  const spellings = [uri, uri.replace(/^([\w+.-]+:\/\/)[^/]*@/, '$1')]
  for (const [from, to] of map.toSorted(([one], [other]) => other.length - one.length)) {
    const rest = spellings.find((spelling) => spelling.startsWith(from))?.slice(from.length)
    // `ftp://a` must not match `ftp://ab`.
    if (rest === undefined || !(/[:/]$/.test(from) || /^([:/]|$)/.test(rest))) continue
    if (!to.includes('/') || to.endsWith('//') || rest === '') return to + rest
    const path = volumePathOf(to) ? decoded(rest) : rest
    return `${to.replace(/\/$/, '')}/${path.replace(/^(:\d+)?\/*/, '')}`
  }
  return uri
}

/** Applies `map` to the sources and destinations of a job in the native format. */
export function mapStagingUris(value: Plain, map: UriMap, path = ''): Plain {
  if (map.length === 0) return value
  if (typeof value === 'string') return /^(\/jobs)?\/stage\/(from|upload|to)\b/.test(path) ? mapUri(value, map) : value
  if (Array.isArray(value)) return value.map((item: Plain) => mapStagingUris(item, map, path))
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, item]) => [key, mapStagingUris(item, map, `${path}/${key}`)]),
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

/** Returns the base name of a path or URL: `b c` for both `a/b c` and `https://lab.example/a/b%20c?v=2`. */
export function fileNameOf(uri: string): string {
  return uri.includes('://') ? decoded(posix.basename(uri.replace(/[?#].*$/, ''))) : posix.basename(uri)
}
