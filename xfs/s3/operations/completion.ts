import { hash } from 'node:crypto'
import { isDeepStrictEqual } from 'node:util'
import { asRoostError } from '../../../overlay/index.ts'
import { PARTS_COUNT_MAX } from '../../protocol/index.ts'
import {
  asS3Error,
  combineChecksums,
  parseCompletion,
  S3Error,
  type Checksum,
  type CompletedPart,
} from '../wire/index.ts'
import { Bucket } from './bucket.ts'
import type { Call, Reply } from './call.ts'
import { checksumField, checksumTypeOf, modificationTimeOf, type Details } from './details.ts'
import { readUpload, uploadOf, type Upload, type UploadedPart } from './multipart.ts'
import { readForCopy } from './objects.ts'

/** S3's minimum size of every part but the last. */
const PART_BYTES_MIN = 5 * 1_048_576

export async function completeMultipartUpload(call: Call): Promise<Reply> {
  const bucket = await Bucket.open(call)
  // Here a checksum header describes the object, not the request's body.
  const listed = parseCompletion(await call.body.text(null))
  const ETag = `"${hash('md5', Buffer.from(listed.map(({ etag }) => etag).join(''), 'hex'))}-${listed.length}"`
  const { checksum } = await complete(call, bucket, listed, ETag).catch(async (thrown: unknown) => {
    // A client that has lost the reply sends the request again.
    const made = asS3Error(thrown).code === 'NoSuchUpload' ? await bucket.find(call.key) : undefined
    if (made?.etag === ETag && made.details.upload === uploadOf(call).upload) return made.details
    throw thrown
  })
  const checksums = { ...checksumField(checksum), ChecksumType: checksum && checksumTypeOf(checksum) }
  return {
    xml: [
      'CompleteMultipartUploadResult',
      { Location: call.rawPath, Bucket: call.bucket, Key: call.key, ETag, ...checksums },
    ],
  }
}

/** Joins the parts in the catalog. Only if their sizes are not multiples of the chunk size is the data rewritten. */
async function complete(call: Call, bucket: Bucket, listed: readonly CompletedPart[], etag: string): Promise<Details> {
  const { key, upload } = uploadOf(call)
  const found = await readUpload(call, bucket)
  const parts = chooseParts(found, listed)
  const sizeBytes = parts.reduce((sum, part) => sum + part.sizeBytes, 0)
  if (Number(call.headers.get('x-amz-mp-object-size') ?? sizeBytes) !== sizeBytes)
    throw new S3Error('InvalidRequest', `x-amz-mp-object-size does not match the parts' ${sizeBytes} bytes`)
  const details = { headers: found.details.headers, checksum: checksumOf(call, found.details, parts), upload }
  const command = {
    upload,
    note: bucket.noteOf(etag, details, parts),
    ...modificationTimeOf(details.headers),
    ...(await bucket.condition(key)),
  } as const
  const chosen = new Uint8Array(PARTS_COUNT_MAX / 8 + 1)
  for (const { number } of parts) chosen[number >> 3] = (chosen[number >> 3] ?? 0) | (1 << (number & 7))
  try {
    await bucket.put({ ...command, sizeBytes, source: { type: 'parts', version: found.version, chosen } })
  } catch (thrown) {
    if (asRoostError(thrown).code !== 'EINVAL') throw thrown
    call.keepAlive()
    await bucket.put({ ...command, ...(await bucket.store(readParts(call, bucket, parts))) })
  }
  return details
}

function chooseParts({ parts }: Upload, listed: readonly CompletedPart[]): UploadedPart[] {
  const byNumber = new Map(parts.map((part) => [part.number, part]))
  return listed.map(({ number, etag, checksums }, at) => {
    const part = byNumber.get(number)
    if (part?.md5 !== etag || !checksums.every((checksum) => isDeepStrictEqual(checksum, part.checksum)))
      throw new S3Error('InvalidPart', `part ${number} is missing, or has another ETag or checksum`)
    if (part.sizeBytes < PART_BYTES_MIN && at < listed.length - 1)
      throw new S3Error('EntityTooSmall', `part ${number} is smaller than 5 MiB, which only the last part may be`)
    return part
  })
}

/** Returns the object's checksum, and compares it with the request's. */
function checksumOf({ body, headers }: Call, details: Details, parts: readonly UploadedPart[]): Checksum | undefined {
  const plan = details.plan ?? (body.algorithm && { algorithm: body.algorithm, isFullObject: true })
  if (!plan) return undefined
  const values = parts.map(({ number, checksum, sizeBytes }) => {
    if (checksum?.algorithm === plan.algorithm) return { value: checksum.value, sizeBytes }
    throw new S3Error('InvalidRequest', `part ${number} has no ${plan.algorithm} checksum`)
  })
  const checksum = combineChecksums(plan, values)
  const expected = headers.get(`x-amz-checksum-${body.algorithm}`) ?? checksum.value
  if (expected.split('-')[0] === checksum.value.split('-')[0]) return checksum
  throw new S3Error('BadDigest', `the parts do not match x-amz-checksum-${body.algorithm}`)
}

async function* readParts(
  call: Call,
  { volume }: Bucket,
  parts: readonly UploadedPart[],
): AsyncGenerator<Uint8Array, void, void> {
  const { key, upload } = uploadOf(call)
  for (const { number, map } of parts) {
    const reply = await volume.query('file', { type: 'open-key', key, part: { upload, number } })
    if (reply.entry.version !== map) throw new S3Error('InvalidPart', `part ${number} has been replaced`)
    yield* readForCopy(await call.grid.reader.fromReply(volume, reply), call.signal)
  }
}
