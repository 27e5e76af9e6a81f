import { posix } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { below } from '../../protocol/index.ts'

/** The source or destination of a transfer: a volume path or a URL. */
export type TransferLocation = { readonly volume: string; readonly path: string } | { readonly url: string }

export type Scheme = 'volume' | 'web' | 'file' | 'sftp'

const SCHEMES: Readonly<Record<string, Scheme>> = { 'https:': 'web', 'http:': 'web', 'file:': 'file', 'sftp:': 'sftp' }

/** Returns the kind of a location. Throws `USAGE` if it is invalid or unsupported. */
export function schemeOf(location: TransferLocation): Scheme {
  if ('volume' in location) return 'volume'
  const { protocol, hostname, pathname } = parsed(location)
  const scheme = SCHEMES[protocol]
  if (scheme === undefined)
    throw new RoostError('USAGE', `${formatLocation(location)}: unsupported URL scheme ${protocol}`, {
      hint: 'use a volume path or an https:, http:, file: or sftp: URL',
    })
  if (scheme === 'file' && hostname !== '')
    throw new RoostError('USAGE', `${formatLocation(location)}: a file: URL cannot have a host`, {
      hint: "use three slashes for the daemon's machine (file:///data/a.csv), or sftp: for other machines",
    })
  if (scheme === 'sftp' && (hostname === '' || pathname === ''))
    throw new RoostError('USAGE', `${formatLocation(location)} is missing a host or path`, {
      hint: 'use the form sftp://USER@HOST/PATH',
    })
  if (scheme !== 'web' && isAlteredByParsing(location.url))
    throw new RoostError(
      'USAGE',
      `${formatLocation(location)}: the path contains a character that must be percent-encoded`,
      {
        hint: 'write ? as %3F, # as %23, \\ as %5C, a tab as %09, a newline as %0A and a trailing space as %20',
      },
    )
  return scheme
}

/** Reports whether URL parsing would drop or change part of the path, so that it would name a different file. */
function isAlteredByParsing(url: string): boolean {
  return /[?#\t\n\r]|^file:.*\\/is.test(url) || url.slice(-1) <= ' '
}

/** Returns the path to use on the location's site. For HTTP this is the whole URL. */
export function pathOf(location: TransferLocation): string {
  if ('volume' in location) return location.path
  return schemeOf(location) === 'web' ? location.url : decoded(location, parsed(location).pathname)
}

/** Returns the last path component, or an empty string for the root, `.` and `..`. */
export function nameOf(location: TransferLocation): string {
  const path = 'volume' in location ? location.path : decoded(location, parsed(location).pathname)
  return posix.basename(path).replace(/^\.\.?$/, '')
}

export function within(location: TransferLocation, name: string): TransferLocation {
  if ('volume' in location) return { ...location, path: below(location.path, name) }
  const url = parsed(location)
  url.pathname = posix.join(url.pathname, encodeURIComponent(name))
  return { url: url.href }
}

/** Reports whether a location ends in a slash, which marks it as a directory. */
export function hasTrailingSlash(location: TransferLocation): boolean {
  return ('volume' in location ? location.path : parsed(location).pathname).endsWith('/')
}

/** Formats a location for display. Omits the password and the query string, which often contains a secret. */
export function formatLocation(location: TransferLocation): string {
  if ('volume' in location) return `${location.volume}:${location.path}`
  if (!URL.canParse(location.url)) return JSON.stringify(location.url.replace(/[?#].*/s, ''))
  const url = new URL(location.url)
  url.password = ''
  url.search = ''
  url.hash = ''
  return url.href
}

function parsed(location: { readonly url: string }): URL {
  if (URL.canParse(location.url)) return new URL(location.url)
  throw new RoostError('USAGE', `invalid URL ${formatLocation(location)}`)
}

function decoded(location: { readonly url: string }, path: string): string {
  try {
    const text = decodeURIComponent(path)
    if (!text.includes('\0')) return text
  } catch {
    // Fall through to the error below.
  }
  throw new RoostError('USAGE', `${formatLocation(location)} is not percent-encoded as UTF-8`, {
    hint: 'write % as %25',
  })
}

/** Rejects a move whose source does not end in a name, or that is between two URLs, which might be the same file. */
export function requireMovable(from: TransferLocation, to: TransferLocation): void {
  if ('url' in from && 'url' in to)
    throw new RoostError('USAGE', 'the source or destination of a move must be in a volume')
  if (/(^|\/)\.{0,2}$/.test(pathOf(from)) || (schemeOf(from) === 'sftp' && pathOf(from) === '/~'))
    throw new RoostError('EINVAL', `${formatLocation(from)} cannot be moved`, {
      hint: 'the source must end in a name, without a trailing slash',
    })
}
