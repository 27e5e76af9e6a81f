import {
  effectiveRange,
  failedPrecondition,
  isNotModified,
  rangeOf,
  type ByteRange,
  type HeaderOf,
} from '../../../lib/http/index.ts'
import { free, RoostError, type AbortSignalLike } from '../../../overlay/index.ts'
import { OBJECT_BYTES_MAX, PARCELLED_BYTES_MAX, PARTS_COUNT_MAX, type OpenFile } from '../../protocol/index.ts'
import { algorithmNamed, Body, parseCopySource, parseInteger, S3Error, type Checksum } from '../wire/index.ts'
import { Bucket, preconditionFailed, type S3Object } from './bucket.ts'
import type { Call, Reply } from './call.ts'
import { copyDirectories } from './directories.ts'
import { checksumField, checksumHeaders, modificationTimeOf, overridesOf, storedHeadersOf } from './details.ts'
import { isoTime } from './listing.ts'

/** The number of reads that prefetch at once. Further ones hold a single chunk, so slow clients cannot block others. */
const PREFETCHING_COUNT_MAX = 8

const COPY_TRIES_MAX = 10

let prefetchingCount = 0

/** Implements GetObject and HeadObject. */
export async function getObject(call: Call): Promise<Reply> {
  const header: HeaderOf = (name) => call.headers.get(name)
  const object = await (await Bucket.open(call)).get(call.key, { isStat: call.method === 'HEAD' })
  const { etag, file, details } = object
  const { sizeBytes } = file.entry
  const described = {
    'content-type': 'application/octet-stream',
    ...details.headers,
    ...overridesOf(call.query),
    etag,
    'last-modified': new Date(object.modifiedMs).toUTCString(),
  }
  const failed = failedPrecondition(header, object, 'read')
  if (isNotModified(failed)) return { status: 304, headers: described }
  if (failed) throw preconditionFailed(failed)
  const part = selectPart(call, object)
  const range = part ? part.range : rangeOf(effectiveRange(header, etag), sizeBytes)
  if (range === 'unsatisfiable')
    throw new S3Error('InvalidRange', `the range is outside the object's ${sizeBytes} bytes`)
  const { from, until } = range ?? { from: 0, until: sizeBytes }
  // HTTP cannot express the range of an empty part.
  const isPartial = range !== undefined && from < until
  const checksum = range ? part?.checksum : details.checksum
  const headers = {
    ...described,
    'accept-ranges': 'bytes',
    'content-length': until - from,
    // A page in a volume must not run scripts on this host, whose cookies it shares with the web console.
    'content-security-policy': 'sandbox',
    ...(isPartial && { 'content-range': `bytes ${from}-${until - 1}/${sizeBytes}` }),
    ...(part && { 'x-amz-mp-parts-count': part.partsCount }),
    ...(header('x-amz-checksum-mode') === 'ENABLED' && checksumHeaders(checksum, details.checksum)),
  }
  return {
    status: isPartial ? 206 : 200,
    headers,
    ...(call.method === 'GET' && { data: read(file, { from, until }, call.signal) }),
  }
}

/** Returns the part that a request asks for, if any. An object without recorded parts is its own first part. */
function selectPart(
  { query, headers }: Call,
  object: S3Object,
): { range: ByteRange; checksum: Checksum | undefined; partsCount: number } | undefined {
  if (!query.has('partNumber')) return undefined
  const number = parseInteger(query.get('partNumber'), 'partNumber', 1, PARTS_COUNT_MAX)
  const parts = object.parts()
  if (!parts && number === 1) return undefined
  const part = parts?.[number - 1]
  if (!parts || !part) throw new S3Error('InvalidPart', `there is no part ${number}; the last is ${parts?.length ?? 1}`)
  if (headers.has('range')) throw new S3Error('InvalidRequest', 'ask for either a range or a part')
  const from = parts.slice(0, number - 1).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0)
  return { range: { from, until: from + part.sizeBytes }, checksum: part.checksum, partsCount: parts.length }
}

/** Reports that an object has no tags. The AWS CLI asks before it copies a large object. */
export async function getObjectTagging(call: Call): Promise<Reply> {
  await (await Bucket.open(call)).get(call.key, { isStat: true })
  return { xml: ['Tagging', { TagSet: {} }] }
}

export async function putObject(call: Call): Promise<Reply> {
  if (call.headers.has('x-amz-copy-source')) return copyAnyVersion(call)
  const { key, body } = call
  const headers = storedHeadersOf(call.headers)
  const bucket = await Bucket.open(call)
  const condition = await bucket.condition(key)
  // For a small object, the check would cost as much as the write.
  if ((body.sizeBytes ?? Infinity) > OBJECT_BYTES_MAX)
    await bucket.volume.query('done', { type: 'key-writable', key, sizeBytes: body.sizeBytes ?? 0 })
  const fields = () => ({
    note: bucket.noteOf(body.md5, { headers, checksum: body.checksum }),
    ...modificationTimeOf(headers),
  })
  const isSmall = (body.sizeBytes ?? Infinity) <= PARCELLED_BYTES_MAX && condition.ifVersion === undefined
  const bytes = isSmall ? await body.bytes() : undefined
  if (!bytes || !(await bucket.putSmall(bytes, fields()))) {
    const stored = await bucket.store(bytes ? ReadableStream.from([bytes]) : body.read())
    await bucket.put({ ...fields(), ...stored, ...condition })
  }
  return { headers: { etag: `"${body.md5}"`, ...checksumHeaders(body.checksum) } }
}

/** Copies an object, and starts again if another version replaces it meanwhile. */
async function copyAnyVersion(call: Call): Promise<Reply> {
  for (let count = 1; ; count++)
    try {
      return await copyObject(call)
    } catch (thrown) {
      const isReplaced = thrown instanceof RoostError && thrown.code === 'ESTALE'
      const isConditional = call.headers.has('if-match') || call.headers.has('if-none-match')
      if (!isReplaced || isConditional || count === COPY_TRIES_MAX) throw thrown
    }
}

/** Copies an object. Within a bucket it shares the source's chunks, unless it needs another kind of checksum. */
async function copyObject(call: Call): Promise<Reply> {
  const { key } = call
  const directive = call.headers.get('x-amz-metadata-directive') ?? 'COPY'
  if (directive !== 'COPY' && directive !== 'REPLACE')
    throw new S3Error('InvalidArgument', 'x-amz-metadata-directive must be COPY or REPLACE')
  const bucket = await Bucket.open(call)
  const original = await openCopySource(call, bucket)
  const { version, sizeBytes } = original.file.entry
  const headers = directive === 'COPY' ? original.details.headers : storedHeadersOf(call.headers)
  const named = call.headers.get('x-amz-checksum-algorithm')
  if (original.bucket === call.bucket && original.key === key && directive === 'COPY' && named === undefined)
    throw new S3Error('InvalidRequest', 'a copy of an object to itself must replace its metadata or checksum')
  const algorithm = named === undefined ? original.details.checksum?.algorithm : algorithmNamed(named)
  const condition = await bucket.condition(key)
  const rewrite = async () => {
    await bucket.volume.query('done', { type: 'key-writable', key, sizeBytes })
    call.keepAlive()
    const body = new Body(readForCopy(original.file, call.signal))
    return {
      ...(await bucket.store(body.read(algorithm), { isCopy: true })),
      etag: `"${body.md5}"`,
      checksum: body.checksum,
    }
  }
  const { etag, checksum, ...contents } =
    original.bucket === call.bucket && algorithm === original.details.checksum?.algorithm
      ? {
          sizeBytes,
          source: { type: 'copy', key: original.key, version } as const,
          etag: original.etag,
          checksum: original.details.checksum,
        }
      : await rewrite()
  const note = bucket.noteOf(
    etag,
    { headers, checksum },
    contents.source.type === 'copy' ? original.parts() : undefined,
  )
  const entry = await bucket.put({
    note,
    mode: original.mode,
    ...contents,
    ...condition,
    ...modificationTimeOf(headers),
  })
  return {
    xml: ['CopyObjectResult', { ETag: etag, LastModified: isoTime(entry.changedMs), ...checksumField(checksum) }],
  }
}

/** Opens the object that a request copies, checks the preconditions on it, and prepares the copy's directories. */
export async function openCopySource(
  call: Call,
  destination: Bucket,
): Promise<S3Object & { readonly bucket: string; readonly key: string; readonly mode: number }> {
  const source = parseCopySource(call.headers.get('x-amz-copy-source') ?? '')
  const bucket = await Bucket.open(call, source.bucket)
  const object = await bucket.get(source.key)
  const failed = failedPrecondition((name) => call.headers.get(`x-amz-copy-source-${name}`), object, 'read')
  if (failed) throw preconditionFailed(`x-amz-copy-source-${failed}`)
  await copyDirectories({ bucket, key: source.key }, { bucket: destination, key: call.key })
  return { ...object, ...source, mode: object.file.entry.mode & 0o777 }
}

/** Streams a file or a range of it. Each buffer is valid until the next is requested. */
export async function* readForCopy(
  file: OpenFile,
  signal: AbortSignalLike,
  range: ByteRange = { from: 0, until: file.entry.sizeBytes },
): AsyncGenerator<Uint8Array, void, void> {
  for await (const bytes of read(file, range, signal)) {
    yield bytes
    free(bytes)
  }
}

async function* read(
  file: OpenFile,
  { from, until }: ByteRange,
  signal: AbortSignalLike,
): AsyncGenerator<Uint8Array, void, void> {
  await file.checkRange(from, until, signal)
  let at = from
  while (at < until && (prefetchingCount >= PREFETCHING_COUNT_MAX || until - at <= OBJECT_BYTES_MAX)) {
    const start = at - (at % OBJECT_BYTES_MAX)
    yield (await file.chunk(start / OBJECT_BYTES_MAX, signal)).subarray(at - start, until - start)
    at = start + OBJECT_BYTES_MAX
  }
  if (at >= until) return
  prefetchingCount++
  try {
    yield* file.read(at, until, signal)
  } finally {
    prefetchingCount--
  }
}
