import { posix } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { below } from '../../protocol/index.ts'

/** The source or destination of a transfer: a volume path or a URL. */
export type TransferPlace = { readonly volume: string; readonly path: string } | { readonly url: string }

export type Scheme = 'volume' | 'web' | 'file' | 'sftp'

const SCHEMES: Readonly<Record<string, Scheme>> = { 'https:': 'web', 'http:': 'web', 'file:': 'file', 'sftp:': 'sftp' }

/** Returns the kind of a location. Throws `USAGE` if it is invalid or unsupported. */
export function schemeOf(place: TransferPlace): Scheme {
  if ('volume' in place) return 'volume'
  const { protocol, hostname, pathname } = parsed(place)
  const scheme = SCHEMES[protocol]
  if (scheme === undefined)
    throw new RoostError('USAGE', `${formatPlace(place)}: unsupported URL scheme ${protocol}`, {
      hint: 'use a volume path or an https:, http:, file: or sftp: URL',
    })
  if (scheme === 'file' && hostname !== '')
    throw new RoostError('USAGE', `${formatPlace(place)}: a file: URL cannot have a host`, {
      hint: "use three slashes for the daemon's machine (file:///data/a.csv), or sftp: for other machines",
    })
  if (scheme === 'sftp' && (hostname === '' || pathname === ''))
    throw new RoostError('USAGE', `${formatPlace(place)} is missing a host or path`, {
      hint: 'use the form sftp://USER@HOST/PATH',
    })
  if (scheme !== 'web' && isAlteredByParsing(place.url))
    throw new RoostError('USAGE', `${formatPlace(place)}: the path contains a character that must be percent-encoded`, {
      hint: 'write ? as %3F, # as %23, \\ as %5C, a tab as %09, a newline as %0A and a trailing space as %20',
    })
  return scheme
}

/** Reports whether URL parsing would drop or change part of the path, so that it would name a different file. */
function isAlteredByParsing(url: string): boolean {
  return /[?#\t\n\r]|^file:.*\\/is.test(url) || url.slice(-1) <= ' '
}

/** Returns the path to use on the location's site. For HTTP this is the whole URL. */
export function pathOf(place: TransferPlace): string {
  if ('volume' in place) return place.path
  return schemeOf(place) === 'web' ? place.url : decoded(place, parsed(place).pathname)
}

/** Returns the last path component, or an empty string for the root, `.` and `..`. */
export function nameOf(place: TransferPlace): string {
  const path = 'volume' in place ? place.path : decoded(place, parsed(place).pathname)
  return posix.basename(path).replace(/^\.\.?$/, '')
}

export function within(place: TransferPlace, name: string): TransferPlace {
  if ('volume' in place) return { ...place, path: below(place.path, name) }
  const url = parsed(place)
  url.pathname = posix.join(url.pathname, encodeURIComponent(name))
  return { url: url.href }
}

/** Reports whether a location ends in a slash, which marks it as a directory. */
export function hasTrailingSlash(place: TransferPlace): boolean {
  return ('volume' in place ? place.path : parsed(place).pathname).endsWith('/')
}

/** Formats a location for display. Omits the password and the query string, which often contains a secret. */
export function formatPlace(place: TransferPlace): string {
  if ('volume' in place) return `${place.volume}:${place.path}`
  if (!URL.canParse(place.url)) return JSON.stringify(place.url.replace(/[?#].*/s, ''))
  const url = new URL(place.url)
  url.password = ''
  url.search = ''
  url.hash = ''
  return url.href
}

function parsed(place: { readonly url: string }): URL {
  if (URL.canParse(place.url)) return new URL(place.url)
  throw new RoostError('USAGE', `invalid URL ${formatPlace(place)}`)
}

function decoded(place: { readonly url: string }, path: string): string {
  try {
    const text = decodeURIComponent(path)
    if (!text.includes('\0')) return text
  } catch {
    // Fall through to the error below.
  }
  throw new RoostError('USAGE', `${formatPlace(place)} is not percent-encoded as UTF-8`, { hint: 'write % as %25' })
}

/** Rejects a move whose source does not end in a name, or that is between two URLs, which might be the same file. */
export function requireMovable(from: TransferPlace, to: TransferPlace): void {
  if ('url' in from && 'url' in to)
    throw new RoostError('USAGE', 'the source or destination of a move must be in a volume')
  if (/(^|\/)\.{0,2}$/.test(pathOf(from)) || (schemeOf(from) === 'sftp' && pathOf(from) === '/~'))
    throw new RoostError('EINVAL', `${formatPlace(from)} cannot be moved`, {
      hint: 'the source must end in a name, without a trailing slash',
    })
}
