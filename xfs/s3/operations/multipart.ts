import type { ByteRange } from '../../../lib/http/index.ts'
import { compareKeys, PARTS_COUNT_MAX, type Part, type ReplyOf } from '../../protocol/index.ts'
import { algorithmNamed, Body, isCrc, parseInteger, S3Error, type Checksum } from '../wire/index.ts'
import { Bucket } from './bucket.ts'
import type { Call, Reply } from './call.ts'
import { checksumField, checksumHeaders, parseDetails, storedHeadersOf, type Details } from './details.ts'
import { isoTime, keyEncoderOf, pageSizeOf } from './listing.ts'
import { openCopySource, readForCopy } from './objects.ts'

/** Multipart uploads. Their state is in the catalog, so they can continue after a restart or through another node. */

export interface UploadedPart extends Part {
  readonly md5: string
  readonly checksum: Checksum | undefined
}

export interface Upload {
  readonly details: Details
  readonly version: number
  readonly parts: readonly UploadedPart[]
}

export async function createMultipartUpload(call: Call): Promise<Reply> {
  const { key } = call
  const plan = checksumPlanOf(call)
  const bucket = await Bucket.open(call)
  const details = bucket.encode(JSON.stringify({ headers: storedHeadersOf(call.headers), plan } satisfies Details))
  const { upload } = await bucket.volume.execute('multipart', { type: 'start-multipart', key, details })
  return {
    headers: plan
      ? {
          'x-amz-checksum-algorithm': plan.algorithm.toUpperCase(),
          'x-amz-checksum-type': plan.isFullObject ? 'FULL_OBJECT' : 'COMPOSITE',
        }
      : {},
    xml: ['InitiateMultipartUploadResult', { Bucket: call.bucket, Key: key, UploadId: upload }],
  }
}

/** Implements UploadPart and UploadPartCopy. */
export async function uploadPart(call: Call): Promise<Reply> {
  const number = parseInteger(call.query.get('partNumber'), 'partNumber', 1, PARTS_COUNT_MAX)
  const bucket = await Bucket.open(call)
  const { plan } = (await readUpload(call, bucket, { after: PARTS_COUNT_MAX })).details
  const isCopy = call.headers.has('x-amz-copy-source')
  const { body, ...source } = isCopy ? await copiedPart(call, bucket) : { body: call.body }
  if (plan && (body.algorithm ?? plan.algorithm) !== plan.algorithm)
    throw new S3Error(
      'InvalidRequest',
      `the upload uses ${plan.algorithm}, but the part has a ${body.algorithm} checksum`,
    )
  const { sizeBytes, source: data } = await bucket.store(body.read(plan?.algorithm), { isCopy })
  const { md5, checksum } = body
  const tag = bucket.encode(checksum ? `${md5} ${checksum.algorithm} ${checksum.value}` : md5)
  await bucket.volume.execute('done', { type: 'put-part', ...uploadOf(call), ...source, number, sizeBytes, data, tag })
  if (!isCopy) return { headers: { etag: `"${md5}"`, ...checksumHeaders(checksum) } }
  return {
    xml: ['CopyPartResult', { ETag: `"${md5}"`, LastModified: isoTime(Date.now()), ...checksumField(checksum) }],
  }
}

export async function abortMultipartUpload(call: Call): Promise<Reply> {
  await (await Bucket.open(call)).volume.execute('done', { type: 'abort-multipart', ...uploadOf(call) })
  return { status: 204 }
}

export async function listParts(call: Call): Promise<Reply> {
  const after = parseInteger(call.query.get('part-number-marker') || '0', 'part-number-marker', 0, PARTS_COUNT_MAX)
  const countMax = pageSizeOf(call.query, 'max-parts')
  const { parts } = await readUpload(call, await Bucket.open(call), { after, countMin: countMax + 1 })
  const page = parts.slice(0, countMax)
  const fields = {
    Bucket: call.bucket,
    Key: call.key,
    UploadId: uploadOf(call).upload,
    PartNumberMarker: after,
    NextPartNumberMarker: page.at(-1)?.number ?? after,
    MaxParts: countMax,
    IsTruncated: parts.length > countMax,
    Part: page.map(({ number, changedMs, md5, sizeBytes, checksum }) => ({
      PartNumber: number,
      LastModified: isoTime(changedMs),
      ETag: `"${md5}"`,
      Size: sizeBytes,
      ...checksumField(checksum),
    })),
  }
  return { xml: ['ListPartsResult', fields] }
}

export async function listMultipartUploads(call: Call): Promise<Reply> {
  const [prefix = '', marker = '', idMarker] = ['prefix', 'key-marker', 'upload-id-marker'].map((name) =>
    call.query.get(name),
  )
  if (call.query.get('delimiter')) throw new S3Error('NotImplemented', 'uploads cannot be listed with a delimiter')
  const [countMax, encode] = [pageSizeOf(call.query, 'max-uploads'), keyEncoderOf(call)]
  const { volume } = await Bucket.open(call)
  const all: ReplyOf<'multiparts'>['uploads'][number][] = []
  for (let isComplete = false; !isComplete;) {
    const reply = await volume.query('multiparts', { type: 'multiparts', prefix, after: all.at(-1)?.upload ?? 0 })
    all.push(...reply.uploads)
    isComplete = reply.isComplete
  }
  const later = all.filter(({ key, upload }) => (compareKeys(key, marker) || upload - Number(idMarker || Infinity)) > 0)
  const page = later.sort((one, other) => compareKeys(one.key, other.key)).slice(0, countMax)
  const fields = {
    Bucket: call.bucket,
    Prefix: encode(prefix),
    KeyMarker: encode(marker),
    UploadIdMarker: idMarker,
    NextKeyMarker: encode(page.at(-1)?.key ?? ''),
    NextUploadIdMarker: page.at(-1)?.upload,
    MaxUploads: countMax,
    EncodingType: call.query.get('encoding-type'),
    IsTruncated: later.length > countMax,
    Upload: page.map(({ key, upload, startedMs }) => ({
      Key: encode(key),
      UploadId: upload,
      Initiated: isoTime(startedMs),
    })),
  }
  return { xml: ['ListMultipartUploadsResult', fields] }
}

export function uploadOf({ key, query }: Call): { readonly key: string; readonly upload: number } {
  if (/^\d{1,15}$/.test(query.get('uploadId') ?? '')) return { key, upload: Number(query.get('uploadId')) }
  throw new S3Error('NoSuchUpload', 'invalid upload id')
}

/** Reads the request's upload, with at least `countMin` of the parts after `after` if there are that many. */
export async function readUpload(call: Call, bucket: Bucket, { after = 0, countMin = Infinity } = {}): Promise<Upload> {
  const parts: UploadedPart[] = []
  for (let version: number | undefined; ;) {
    const page = await bucket.volume.query('parts', {
      type: 'parts',
      ...uploadOf(call),
      after: parts.at(-1)?.number ?? after,
    })
    version ??= page.version
    for (const part of page.parts) {
      const [md5 = '', algorithm, value = ''] = bucket.decode(part.tag).split(' ')
      parts.push({ ...part, md5, checksum: algorithm ? { algorithm: algorithmNamed(algorithm), value } : undefined })
    }
    if (page.isComplete || parts.length >= countMin)
      return { details: parseDetails(bucket.decode(page.details)), version, parts }
  }
}

function checksumPlanOf({ headers }: Call): Details['plan'] {
  const name = headers.get('x-amz-checksum-algorithm')
  if (name === undefined) return undefined
  const algorithm = algorithmNamed(name)
  const isFullObject = algorithm === 'crc64nvme' || headers.get('x-amz-checksum-type') === 'FULL_OBJECT'
  if (isFullObject && !isCrc(algorithm)) throw new S3Error('InvalidRequest', 'a full-object checksum must be a CRC')
  return { algorithm, isFullObject }
}

async function copiedPart(call: Call, bucket: Bucket): Promise<{ body: Body; mode: number }> {
  const { file, mode } = await openCopySource(call, bucket)
  const header = call.headers.get('x-amz-copy-source-range')
  const range = header === undefined ? undefined : parseCopyRange(header, file.entry.sizeBytes)
  call.keepAlive()
  return { body: new Body(readForCopy(file, call.signal, range)), mode }
}

function parseCopyRange(header: string, sizeBytes: number): ByteRange {
  const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(header) ?? []
  const range = { from: Number(first), until: Number(last) + 1 }
  if (range.from < range.until && range.until <= sizeBytes) return range
  throw new S3Error(
    range.from < range.until ? 'InvalidRange' : 'InvalidArgument',
    `x-amz-copy-source-range must be bytes=FIRST-LAST, within ${sizeBytes} bytes`,
  )
}
