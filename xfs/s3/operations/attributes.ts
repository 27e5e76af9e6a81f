import { failedPrecondition, isNotModified } from '../../../lib/http/index.ts'
import { parseInteger, S3Error, type XmlFields } from '../wire/index.ts'
import { Bucket, preconditionFailed } from './bucket.ts'
import type { Call, Reply } from './call.ts'
import { checksumField, checksumTypeOf } from './details.ts'
import { pageSizeOf } from './listing.ts'
import type { ObjectPart } from './parts.ts'

export async function getObjectAttributes(call: Call): Promise<Reply> {
  const object = await (await Bucket.open(call)).get(call.key, { isStat: true })
  const { checksum } = object.details
  const parts = object.parts()
  const all: XmlFields = {
    ETag: object.etag.replaceAll('"', ''),
    Checksum: checksum && { ...checksumField(checksum), ChecksumType: checksumTypeOf(checksum) },
    ObjectParts: parts && pageOfParts(call, parts),
    StorageClass: 'STANDARD',
    ObjectSize: object.file.entry.sizeBytes,
  }
  const names = (call.headers.get('x-amz-object-attributes') ?? '').split(',').map((name) => name.trim())
  if (!names.every((name) => Object.hasOwn(all, name)))
    throw new S3Error('InvalidArgument', `x-amz-object-attributes must list some of ${Object.keys(all).join(', ')}`)
  const headers = { 'last-modified': new Date(object.modifiedMs).toUTCString() }
  const failed = failedPrecondition((name) => call.headers.get(name), object, 'read')
  if (isNotModified(failed)) return { status: 304, headers }
  if (failed) throw preconditionFailed(failed)
  return { headers, xml: ['GetObjectAttributesResponse', Object.fromEntries(names.map((name) => [name, all[name]]))] }
}

function pageOfParts({ headers }: Call, parts: readonly ObjectPart[]): XmlFields {
  const after = parseInteger(headers.get('x-amz-part-number-marker') ?? '0', 'x-amz-part-number-marker')
  const countMax = pageSizeOf(headers, 'x-amz-max-parts')
  const page = parts.slice(after, after + countMax)
  return {
    PartsCount: parts.length,
    PartNumberMarker: after,
    NextPartNumberMarker: after + page.length,
    MaxParts: countMax,
    IsTruncated: after + page.length < parts.length,
    Part: page.map(({ sizeBytes, checksum }, at) => ({
      PartNumber: after + at + 1,
      Size: sizeBytes,
      ...checksumField(checksum),
    })),
  }
}
