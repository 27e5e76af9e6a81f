import {
  effectiveRange,
  failedPrecondition,
  isNotModified,
  rangeOf,
  type ByteRange,
  type HeaderOf,
} from '../../../lib/http/index.ts'
import { free, Semaphore, type AbortSignalLike } from '../../../overlay/index.ts'
import { OBJECT_BYTES_MAX, type OpenFile } from '../../protocol/index.ts'
import {
  algorithmNamed,
  asS3Error,
  Body,
  parseCopySource,
  parseDeletion,
  S3Error,
  type XmlFields,
} from '../wire/index.ts'
import { Bucket, preconditionFailed, type S3Object } from './bucket.ts'
import type { Call, Reply } from './call.ts'
import { checksumField, checksumHeaders, modificationTimeOf, overridesOf, storedHeadersOf } from './details.ts'
import { isoTime } from './listing.ts'

/** The number of reads that prefetch at once. Further ones hold a single chunk, so slow clients cannot block others. */
const PREFETCHING_COUNT_MAX = 8
/** The concurrency of a batch delete. Concurrent commands share a commit. */
const DELETING_COUNT_MAX = 32

let prefetchingCount = 0

/** Implements GetObject and HeadObject. */
export async function getObject(call: Call): Promise<Reply> {
  const header: HeaderOf = (name) => call.headers.get(name)
  const object = await (await Bucket.open(call)).get(call.key)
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
  const range = rangeOf(effectiveRange(header, etag), sizeBytes)
  if (range === 'unsatisfiable')
    throw new S3Error('InvalidRange', `the range is outside the object's ${sizeBytes} bytes`)
  const { from, until } = range ?? { from: 0, until: sizeBytes }
  const headers = {
    ...described,
    'accept-ranges': 'bytes',
    'content-length': until - from,
    // A page in a volume must not run scripts on this host, whose cookies it shares with the web console.
    'content-security-policy': 'sandbox',
    ...(range && { 'content-range': `bytes ${from}-${until - 1}/${sizeBytes}` }),
    ...(!range && header('x-amz-checksum-mode') === 'ENABLED' && checksumHeaders(details.checksum)),
  }
  return {
    status: range ? 206 : 200,
    headers,
    ...(call.method === 'GET' && { data: read(file, { from, until }, call.signal) }),
  }
}

/** Reports that an object has no tags. The AWS CLI asks before it copies a large object. */
export async function getObjectTagging(call: Call): Promise<Reply> {
  await (await Bucket.open(call)).get(call.key)
  return { xml: ['Tagging', { TagSet: {} }] }
}

export async function putObject(call: Call): Promise<Reply> {
  if (call.headers.has('x-amz-copy-source')) return copyObject(call)
  const { key, body } = call
  const headers = storedHeadersOf(call.headers)
  const bucket = await Bucket.open(call)
  const condition = await bucket.condition(key)
  // For a small object, the check would cost as much as the write.
  if ((body.sizeBytes ?? Infinity) > OBJECT_BYTES_MAX)
    await bucket.volume.query('done', { type: 'key-writable', key, sizeBytes: body.sizeBytes ?? 0 })
  const stored = await bucket.store(body.read())
  const note = bucket.noteOf(body.md5, { headers, checksum: body.checksum })
  await bucket.volume.execute('entry', {
    type: 'put-key',
    key,
    note,
    ...stored,
    ...condition,
    ...modificationTimeOf(headers),
  })
  return { headers: { etag: `"${body.md5}"`, ...checksumHeaders(body.checksum) } }
}

/** Copies an object. Within a bucket it shares the source's chunks, unless it needs another kind of checksum. */
async function copyObject(call: Call): Promise<Reply> {
  const { key } = call
  const directive = call.headers.get('x-amz-metadata-directive') ?? 'COPY'
  if (directive !== 'COPY' && directive !== 'REPLACE')
    throw new S3Error('InvalidArgument', 'x-amz-metadata-directive must be COPY or REPLACE')
  const bucket = await Bucket.open(call)
  const original = await openCopySource(call)
  const { version, sizeBytes } = original.file.entry
  const headers = directive === 'COPY' ? original.details.headers : storedHeadersOf(call.headers)
  const named = call.headers.get('x-amz-checksum-algorithm')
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
  const note = bucket.noteOf(etag, { headers, checksum })
  const { entry } = await bucket.volume.execute('entry', {
    type: 'put-key',
    key,
    note,
    ...contents,
    ...condition,
    ...modificationTimeOf(headers),
  })
  return {
    xml: ['CopyObjectResult', { ETag: etag, LastModified: isoTime(entry.changedMs), ...checksumField(checksum) }],
  }
}

export async function deleteObject(call: Call): Promise<Reply> {
  const bucket = await Bucket.open(call)
  await bucket.volume.execute('done', { type: 'delete-key', key: call.key, ...(await bucket.condition(call.key)) })
  return { status: 204 }
}

export async function deleteObjects(call: Call): Promise<Reply> {
  const bucket = await Bucket.open(call)
  const { objects, isQuiet } = parseDeletion(await call.body.text())
  call.keepAlive()
  const slots = new Semaphore(DELETING_COUNT_MAX)
  let outage: S3Error | undefined
  const deleteOne = async (key: string, etag: string | undefined): Promise<XmlFields> => {
    try {
      // Do not wait for an unreachable catalog once per key.
      if (outage) throw outage
      const condition = await bucket.condition(key, (name) => (name === 'if-match' ? etag : undefined))
      await bucket.volume.execute('done', { type: 'delete-key', key, ...condition })
      return { Key: key }
    } catch (thrown) {
      const error = asS3Error(thrown)
      if (error.code === 'ServiceUnavailable') outage = error
      return { Key: key, Code: error.code, Message: error.message }
    }
  }
  const results = await Promise.all(objects.map(({ key, etag }) => slots.run(() => deleteOne(key, etag))))
  const Deleted = isQuiet ? [] : results.filter((result) => !('Code' in result))
  return { xml: ['DeleteResult', { Deleted, Error: results.filter((result) => 'Code' in result) }] }
}

/** Opens the object that a request copies, and checks the preconditions on it. */
export async function openCopySource(
  call: Call,
): Promise<S3Object & { readonly bucket: string; readonly key: string }> {
  const source = parseCopySource(call.headers.get('x-amz-copy-source') ?? '')
  const object = await (await Bucket.open(call, source.bucket)).get(source.key)
  const failed = failedPrecondition((name) => call.headers.get(`x-amz-copy-source-${name}`), object, 'read')
  if (failed) throw preconditionFailed(`x-amz-copy-source-${failed}`)
  return { ...object, ...source }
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
