import { createHash } from 'node:crypto'
import type { Context } from 'hono'
import type { RouteBindings } from '../../overlay/contract/index.ts'
import { asRoostError, disposable, RoostError } from '../../overlay/index.ts'
import { posixError, type OpenFile, type PartOptions } from '../protocol/index.ts'
import type { Files } from './files.ts'
import type { FileLocation, Parts } from './parts.ts'
import {
  contentRangeOf,
  effectiveRange,
  failedPrecondition,
  isNotModified,
  rangeOf,
  writePreconditionsOf,
  type HeaderOf,
  type Validators,
} from '../../lib/http/index.ts'
import type { FileEntry } from './schemas.ts'
import { acceptsStale, STALE_HEADER } from './members.ts'

type RouteContext = Context<RouteBindings>

interface Writers {
  readonly files: Files
  readonly parts: Parts
}

/** Formats a file version as an entity tag. */
const tagOf = (version: number): string => `"${version}"`

/** Returns a file's validators. HTTP does not allow a modification time in the future. */
function validatorsOf({ version, modifiedMs }: Pick<FileEntry, 'version' | 'modifiedMs'>): Validators {
  return { etag: tagOf(version), modifiedMs: Math.min(modifiedMs, Date.now()) }
}

/** Responds with a file, or with the requested range of it. */
export async function sendFile(file: OpenFile, path: string, context: RouteContext): Promise<Response> {
  const { entry } = file
  const { etag, modifiedMs } = validatorsOf(entry)
  const headers = {
    etag,
    'accept-ranges': 'bytes',
    ...(acceptsStale(context) && { [STALE_HEADER]: 'true' }),
    'last-modified': new Date(modifiedMs).toUTCString(),
    'content-type': 'application/octet-stream',
  }
  const header: HeaderOf = (name) => context.req.header(name)
  const failed = failedPrecondition(header, { etag, modifiedMs }, 'read')
  if (isNotModified(failed)) return new Response(null, { status: 304, headers })
  if (failed) throw posixError('ESTALE', path)
  const range = rangeOf(context.req.method === 'HEAD' ? undefined : effectiveRange(header, etag), entry.sizeBytes)
  if (range === 'unsatisfiable')
    return new Response(null, { status: 416, headers: { 'content-range': `bytes */${entry.sizeBytes}` } })
  const { from, until } = range ?? { from: 0, until: entry.sizeBytes }
  const chunks =
    context.req.method === 'HEAD' ? [] : disposable(await startReading(file, from, until, context.req.raw.signal))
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
 * Fetches a range's first chunk, and any that is known to be damaged, before the response starts. After that, a failure
 * can only close the connection.
 */
async function startReading(
  file: OpenFile,
  from: number,
  until: number,
  signal: AbortSignal,
): Promise<AsyncGenerator<Uint8Array, void, void>> {
  await file.checkRange(from, until, signal)
  const chunks = file.read(from, until, signal)
  const first = await chunks.next()
  return (async function* () {
    try {
      if (!first.done) yield first.value
      yield* chunks
    } finally {
      await chunks.return()
    }
  })()
}

/** Writes a whole file of any size. */
export async function putFile({ files }: Writers, location: FileLocation, context: RouteContext): Promise<Response> {
  const { volume, path, member } = location
  const options = await optionsOf(files, location, context)
  const expectedBytes = Number(context.req.header('content-length') ?? context.req.query('sizeBytes'))
  const bytesPerS = Number(context.req.query('bytesPerSecond'))
  const written = files.write(volume, path, bodyOf(context, context.env.chunks), {
    ...options,
    member,
    modifiedMs: timeOf(context.req.query('modifiedMs')),
    ...(Number.isSafeInteger(expectedBytes) && { expectedBytes }),
    ...(bytesPerS >= 1 && { bytesPerS }),
  })
  return respondToWrite(written, context)
}

/**
 * Writes the range given by `Content-Range`, for `PUT` or `PATCH`. `curl -C` uses a partial `PUT` (RFC 9110, section
 * 14.5), but a server that does not support it replaces the whole file with the part. Such servers reject
 * `PATCH`, so our own commands use that.
 */
export async function putPart(
  { files, parts }: Writers,
  location: FileLocation,
  context: RouteContext,
): Promise<Response> {
  const range = contentRangeOf(context.req.header('content-range'))
  const written = parts.write(location, range, bodyOf(context), await optionsOf(files, location, context))
  return respondToWrite(written, context)
}

/** Appends the request body to a file, which is one of the uses of `POST` (RFC 9110, section 9.3.3). */
export async function appendPart(
  { files, parts }: Writers,
  location: FileLocation,
  context: RouteContext,
): Promise<Response> {
  const written = parts.append(location, bodyOf(context), await optionsOf(files, location, context))
  return respondToWrite(written, context)
}

/** Removes a file, a symbolic link or an empty directory. */
export async function deleteFile(files: Files, location: FileLocation, context: RouteContext): Promise<Response> {
  const { volume, path, member } = location
  const { type } = await files.lookup(volume, path, { member, isLink: true })
  const ifVersion = await matchingVersion(files, location, (name) => context.req.header(name))
  await files.remove(volume, path, { member, isDirectory: type === 'directory', ifVersion })
  return context.body(null, 204)
}

async function respondToWrite(written: Promise<FileEntry>, context: RouteContext): Promise<Response> {
  try {
    const entry = await written
    return context.json(entry, 200, { etag: tagOf(entry.version) })
  } catch (thrown) {
    // Elsewhere this code has the status 409, but in a write it can only come from a precondition.
    const error = asRoostError(thrown)
    if (error.code === 'EEXIST') return context.json({ error: error.toJSON() }, 412)
    throw thrown
  }
}

/** Returns the request body. If it does not match `Content-MD5`, it ends with an error, so nothing is committed. */
function bodyOf({ req }: RouteContext, chunks?: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const body = chunks ?? req.raw.body ?? new Blob([]).stream()
  const expected = req.header('content-md5')
  if (expected === undefined) return body
  if (/^[A-Za-z0-9+/]{22}==$/.test(expected)) return verified(body, expected)
  throw new RoostError('USAGE', `invalid Content-MD5: ${expected}`, {
    hint: 'send the digest in base64, as printed by `openssl md5 -binary FILE | base64`',
  })
}

async function* verified(body: AsyncIterable<Uint8Array>, expected: string): AsyncGenerator<Uint8Array, void, void> {
  const md5 = createHash('md5')
  for await (const bytes of body) {
    md5.update(bytes)
    yield bytes
  }
  const actual = md5.digest('base64')
  if (actual !== expected)
    throw new RoostError('CHECKSUM_MISMATCH', `the body has the MD5 digest ${actual}, but Content-MD5 is ${expected}`)
}

async function optionsOf(
  files: Files,
  location: FileLocation,
  { req }: RouteContext,
): Promise<PartOptions & { readonly mode: number }> {
  return {
    mode: modeOf(req.query('mode')),
    ifVersion: await requiredVersion(files, location, (name) => req.header(name)),
    signal: req.raw.signal,
  }
}

/** Converts a write's preconditions to the version that the catalog must find when it commits. 0 means no file. */
async function requiredVersion(files: Files, location: FileLocation, header: HeaderOf): Promise<number | undefined> {
  // The two common cases need no lookup.
  if (writePreconditionsOf(header).length === 1) {
    if (header('if-none-match') === '*') return 0
    const [, version] = /^"(\d{1,15})"$/.exec(header('if-match') ?? '') ?? []
    if (version !== undefined) return Number(version)
  }
  return matchingVersion(files, location, header)
}

/** Returns the current version if it meets the preconditions, or undefined if there are none. Throws `ESTALE`. */
async function matchingVersion(
  files: Files,
  { volume, path, member }: FileLocation,
  header: HeaderOf,
): Promise<number | undefined> {
  if (writePreconditionsOf(header).length === 0) return undefined
  const entry = await files.lookup(volume, path, { member, isLink: false }).catch((thrown: unknown) => {
    if (asRoostError(thrown).code === 'ENOENT') return undefined
    throw thrown
  })
  const failed = failedPrecondition(header, entry && validatorsOf(entry), 'write')
  if (failed) throw posixError('ESTALE', path, entry ? `the precondition ${failed} failed` : 'the file does not exist')
  return entry?.version ?? 0
}

function timeOf(text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  if (/^\d{1,15}$/.test(text)) return Number(text)
  throw new RoostError('USAGE', `query.modifiedMs: invalid time ${text}`, { hint: 'use Unix time in milliseconds' })
}

function modeOf(text = '644'): number {
  if (/^[0-7]{3,4}$/.test(text)) return Number.parseInt(text, 8)
  throw new RoostError('USAGE', `query.mode: invalid mode ${text}`, {
    hint: 'use three or four octal digits, such as 640',
  })
}
