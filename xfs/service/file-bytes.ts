import type { Context } from 'hono'
import type { RouteBindings } from '../../overlay/contract/index.ts'
import { asRoostError, disposable, RoostError } from '../../overlay/index.ts'
import { posixError, type OpenFile, type PartOptions } from '../protocol/index.ts'
import { contentRangeOf, rangeOf } from './byte-range.ts'
import type { Files } from './files.ts'
import type { FileLocation, Parts } from './parts.ts'

type RouteContext = Context<RouteBindings>

interface Writers {
  readonly files: Files
  readonly parts: Parts
}

/** Formats a file version as an entity tag. */
const tagOf = (version: number): string => `"${version}"`

/** Responds with a file, or with the requested range of it. */
export function sendFile({ entry, read }: OpenFile, path: string, context: RouteContext): Response {
  const etag = tagOf(entry.version)
  const headers = {
    etag,
    'accept-ranges': 'bytes',
    'last-modified': new Date(entry.modifiedMs).toUTCString(),
    'content-type': 'application/octet-stream',
  }
  if (![undefined, '*', etag].includes(context.req.header('if-match'))) throw posixError('ESTALE', path)
  if (context.req.header('if-none-match') === etag) return new Response(null, { status: 304, headers: headers })
  const ifRange = context.req.header('if-range')
  const isSame = ifRange === undefined || ifRange === etag
  const range = rangeOf(isSame ? context.req.header('range') : undefined, entry.sizeBytes)
  if (range === 'unsatisfiable')
    return new Response(null, { status: 416, headers: { 'content-range': `bytes */${entry.sizeBytes}` } })
  const { from, until } = range ?? { from: 0, until: entry.sizeBytes }
  const chunks = disposable(read(from, until, context.req.raw.signal))
  return new Response(ReadableStream.from(chunks) as ReadableStream<Uint8Array>, {
    status: range ? 206 : 200,
    headers: {
      ...headers,
      'content-length': String(until - from),
      ...(range && { 'content-range': `bytes ${from}-${until - 1}/${entry.sizeBytes}` }),
    },
  })
}

/**
 * Writes a whole file of any size. `If-Match` requires a version, and `If-None-Match: *` requires that the file is new.
 */
export async function putFile({ files }: Writers, location: FileLocation, context: RouteContext): Promise<Response> {
  const { volume, path, member } = location
  const options = await optionsOf(files, location, context)
  const expectedBytes = Number(context.req.header('content-length') ?? context.req.query('sizeBytes'))
  const entry = await files.write(volume, path, context.env.chunks ?? bodyOf(context), {
    ...options,
    member,
    ...(Number.isSafeInteger(expectedBytes) && { expectedBytes }),
  })
  return context.json(entry, 200, { etag: tagOf(entry.version) })
}

/**
 * Writes the range given by `Content-Range`, for `PUT` or `PATCH`. `curl -C` uses a partial `PUT` (RFC 9110, section
 * 14.5), but a server that does not support it, such as an older daemon, replaces the whole file with the part. Such
 * servers reject `PATCH`, so our own commands use that.
 */
export async function putPart(
  { files, parts }: Writers,
  location: FileLocation,
  context: RouteContext,
): Promise<Response> {
  const range = contentRangeOf(context.req.header('content-range'))
  const entry = await parts.write(location, range, bodyOf(context), await optionsOf(files, location, context))
  return context.json(entry, 200, { etag: tagOf(entry.version) })
}

/** Appends the request body to a file, which is one of the uses of `POST` (RFC 9110, section 9.3.3). */
export async function appendPart(
  { files, parts }: Writers,
  location: FileLocation,
  context: RouteContext,
): Promise<Response> {
  const entry = await parts.append(location, bodyOf(context), await optionsOf(files, location, context))
  return context.json(entry, 200, { etag: tagOf(entry.version) })
}

function bodyOf({ req }: RouteContext): AsyncIterable<Uint8Array> {
  return req.raw.body ?? new Blob([]).stream()
}

async function optionsOf(
  files: Files,
  location: FileLocation,
  { req }: RouteContext,
): Promise<PartOptions & { readonly mode: number }> {
  const ifMatch = req.header('if-match')
  return {
    mode: modeOf(req.query('mode')),
    ifVersion: ifMatch === '*' ? await versionNow(files, location) : versionOf(ifMatch, req.header('if-none-match')),
    signal: req.raw.signal,
  }
}

async function versionNow(files: Files, { volume, path, member }: FileLocation): Promise<number> {
  try {
    return (await files.lookup(volume, path, { member, isLink: false })).version
  } catch (thrown) {
    throw asRoostError(thrown).code === 'ENOENT' ? posixError('ESTALE', path, 'the file does not exist') : thrown
  }
}

function modeOf(text = '644'): number {
  if (/^[0-7]{3,4}$/.test(text)) return Number.parseInt(text, 8)
  throw new RoostError('USAGE', `query.mode: invalid mode ${text}`, {
    hint: 'use three or four octal digits, such as 640',
  })
}

function versionOf(ifMatch: string | undefined, ifNoneMatch: string | undefined): number | undefined {
  if (ifNoneMatch === '*') return 0
  if (ifMatch === undefined) return undefined
  const [, version] = /^"(\d{1,15})"$/.exec(ifMatch) ?? []
  if (version !== undefined) return Number(version)
  throw new RoostError('USAGE', `If-Match: invalid entity tag ${ifMatch}`, {
    hint: 'use the `ETag` from a `GET` response',
  })
}
