import { posix } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { below } from '../../protocol/index.ts'

/** Where a transfer reads or writes: in a volume, or wherever a URL leads. */
export type TransferPlace = { readonly volume: string; readonly path: string } | { readonly url: string }

export type Scheme = 'volume' | 'web' | 'file' | 'sftp'

const SCHEMES: Readonly<Record<string, Scheme>> = { 'https:': 'web', 'http:': 'web', 'file:': 'file', 'sftp:': 'sftp' }

/** `USAGE` for what no transfer can reach. */
export function schemeOf(place: TransferPlace): Scheme {
  if ('volume' in place) return 'volume'
  const { protocol, hostname, pathname } = parsed(place)
  const scheme = SCHEMES[protocol]
  if (scheme === undefined)
    throw new RoostError('USAGE', `${toldOf(place)}: nothing is copied by ${protocol}`, {
      hint: 'volumes, https:, http:, file: and sftp: are known',
    })
  if (scheme === 'file' && hostname !== '')
    throw new RoostError('USAGE', `${toldOf(place)} names another machine`, {
      hint: 'file: is the machine of the daemon, with three slashes: file:///data/a.csv; sftp: reaches others',
    })
  if (scheme === 'sftp' && (hostname === '' || pathname === ''))
    throw new RoostError('USAGE', `${toldOf(place)} is not whole`, { hint: 'write it as sftp://USER@HOST/PATH' })
  if (scheme !== 'web' && isAlteredByParsing(place.url))
    throw new RoostError('USAGE', `${toldOf(place)}: the path contains a character that must be percent-encoded`, {
      hint: 'write ? as %3F, # as %23, \\ as %5C, a tab as %09, a newline as %0A and a trailing space as %20',
    })
  return scheme
}

/** Reports whether URL parsing would drop or change part of the path, so that it would name a different file. */
function isAlteredByParsing(url: string): boolean {
  return /[?#\t\n\r]|^file:.*\\/is.test(url) || url.slice(-1) <= ' '
}

/** What its machine calls it: the path in a volume or on a disk; on the web all of the URL. */
export function pathOf(place: TransferPlace): string {
  if ('volume' in place) return place.path
  return schemeOf(place) === 'web' ? place.url : decoded(place, parsed(place).pathname)
}

/** The last name on its path; empty for a root, and for dots, which would lead elsewhere. */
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

/** Whether it was written as a directory. */
export function isOpenEnded(place: TransferPlace): boolean {
  return ('volume' in place ? place.path : parsed(place).pathname).endsWith('/')
}

/** As people may see it: neither passwords nor what stands behind `?`, which is often a key. */
export function toldOf(place: TransferPlace): string {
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
  throw new RoostError('USAGE', `${toldOf(place)} is no URL`)
}

function decoded(place: { readonly url: string }, path: string): string {
  try {
    const text = decodeURIComponent(path)
    if (!text.includes('\0')) return text
  } catch {
    // Said below.
  }
  throw new RoostError('USAGE', `${toldOf(place)} is not percent-encoded as UTF-8`, { hint: 'write % as %25' })
}

/** Nothing is moved by a path that is not its own name; nor between two addresses, which may lead to the same file. */
export function requireMovable(from: TransferPlace, to: TransferPlace): void {
  if ('url' in from && 'url' in to) throw new RoostError('USAGE', 'one end of a move is in a volume')
  if (/(^|\/)\.{0,2}$/.test(pathOf(from)) || (schemeOf(from) === 'sftp' && pathOf(from) === '/~'))
    throw new RoostError('EINVAL', `${toldOf(from)} cannot be moved`, {
      hint: 'end the path with its name, and no slash',
    })
}
