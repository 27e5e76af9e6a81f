import type { Context } from 'hono'
import type { RouteBindings } from '../../overlay/contract/index.ts'
import { disposable, RoostError } from '../../overlay/index.ts'
import type { Member, OpenFile, PartOptions } from '../protocol/index.ts'
import { contentRangeOf, rangeOf } from './byte-range.ts'
import type { Files } from './files.ts'
import type { FilePlace, Parts } from './parts.ts'

type RouteContext = Context<RouteBindings>

/** A version as an entity tag: a file with other bytes has another one. */
const tagOf = (version: number): string => `"${version}"`

/** Answers with a file, or the part of it that is asked for. */
export function sendFile({ entry, read }: OpenFile, context: RouteContext): Response {
  const etag = tagOf(entry.version)
  const told = {
    etag,
    'accept-ranges': 'bytes',
    'last-modified': new Date(entry.modifiedMs).toUTCString(),
    'content-type': 'application/octet-stream',
  }
  if (context.req.header('if-none-match') === etag) return new Response(null, { status: 304, headers: told })
  const ifRange = context.req.header('if-range')
  const isSame = ifRange === undefined || ifRange === etag
  const range = rangeOf(isSame ? context.req.header('range') : undefined, entry.sizeBytes)
  if (range === 'unsatisfiable')
    return new Response(null, { status: 416, headers: { 'content-range': `bytes */${entry.sizeBytes}` } })
  const { from, until } = range ?? { from: 0, until: entry.sizeBytes }
  const pieces = disposable(read(from, until, context.req.raw.signal))
  return new Response(ReadableStream.from(pieces) as ReadableStream<Uint8Array>, {
    status: range ? 206 : 200,
    headers: {
      ...told,
      'content-length': String(until - from),
      ...(range && { 'content-range': `bytes ${from}-${until - 1}/${entry.sizeBytes}` }),
    },
  })
}

/** Takes a whole file, of any length. `If-Match` names the version that it must have now, `If-None-Match: *` says that it must not be there. */
export async function putFile(
  files: Files,
  { volume, path, member }: { readonly volume: string; readonly path: string; readonly member: Member },
  context: RouteContext,
): Promise<Response> {
  const entry = await files.write(volume, path, context.env.chunks ?? bodyOf(context), {
    member,
    mode: modeOf(context.req.query('mode')),
    ifVersion: versionOf(context.req.header('if-match'), context.req.header('if-none-match')),
    signal: context.req.raw.signal,
  })
  return context.json(entry, 200, { etag: tagOf(entry.version) })
}

/**
 * Takes the part of a file that `Content-Range` names. HTTP knows two ways to say so. `PUT` with this header (RFC 9110, section 14.5) is what `curl -C` does; but who does not know it
 * writes the part in the place of the whole file, as daemons did before there was this. `PATCH` is refused there, so it is what our own commands use.
 */
export async function putPart(parts: Parts, place: FilePlace, context: RouteContext): Promise<Response> {
  const range = contentRangeOf(context.req.header('content-range'))
  const entry = await parts.write(place, range, bodyOf(context), partOptionsOf(context))
  return context.json(entry, 200, { etag: tagOf(entry.version) })
}

/** Takes what comes at the end of a file: what `POST` is for, beside other things (RFC 9110, section 9.3.3). */
export async function appendPart(parts: Parts, place: FilePlace, context: RouteContext): Promise<Response> {
  const entry = await parts.append(place, bodyOf(context), partOptionsOf(context))
  return context.json(entry, 200, { etag: tagOf(entry.version) })
}

function bodyOf({ req }: RouteContext): AsyncIterable<Uint8Array> {
  return req.raw.body ?? new Blob([]).stream()
}

function partOptionsOf({ req }: RouteContext): PartOptions {
  return {
    mode: modeOf(req.query('mode')),
    ifVersion: versionOf(req.header('if-match'), req.header('if-none-match')),
    signal: req.raw.signal,
  }
}

function modeOf(text = '644'): number {
  if (/^[0-7]{3,4}$/.test(text)) return Number.parseInt(text, 8)
  throw new RoostError('USAGE', `query.mode: ${text} is no mode`, { hint: 'three or four octal digits: 640' })
}

function versionOf(ifMatch: string | undefined, ifNoneMatch: string | undefined): number | undefined {
  if (ifNoneMatch === '*') return 0
  if (ifMatch === undefined) return undefined
  const [, version] = /^"(\d{1,15})"$/.exec(ifMatch) ?? []
  if (version !== undefined) return Number(version)
  throw new RoostError('USAGE', `If-Match: ${ifMatch} is no tag of a file`, { hint: 'the `ETag` that `GET` gave' })
}
