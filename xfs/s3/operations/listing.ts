import type { ListedKey } from '../../protocol/index.ts'
import { parseInteger, S3Error, uriEncode, type XmlFields } from '../wire/index.ts'
import { ownerField } from './acl.ts'
import { Bucket } from './bucket.ts'
import type { Call, Reply } from './call.ts'

const PAGE_COUNT_MAX = 1_000

/** Implements ListObjects and ListObjectsV2. A continuation token is just a key, so the gateway keeps no state. */
export async function listObjects(call: Call): Promise<Reply> {
  const { query } = call
  const isV2 = query.get('list-type') === '2'
  const marker = query.get(isV2 ? 'start-after' : 'marker') ?? ''
  const token = query.get('continuation-token')
  const encode = keyEncoderOf(call)
  const hasOwners = !isV2 || query.get('fetch-owner') === 'true'
  const { fields, objects, keysCount, next } = await readPage(call, token ? keyOfToken(token) : marker, hasOwners)
  const position = isV2
    ? {
        KeyCount: keysCount,
        StartAfter: encode(marker) || undefined,
        ContinuationToken: token,
        NextContinuationToken: next && Buffer.from(next).toString('base64url'),
      }
    : { Marker: encode(marker), NextMarker: next && encode(next) }
  return { xml: ['ListBucketResult', { ...fields, ...position, Contents: objects }] }
}

/** Lists each object as its only version, whose id is `null`. */
export async function listObjectVersions(call: Call): Promise<Reply> {
  const [marker = '', version = ''] = ['key-marker', 'version-id-marker'].map((name) => call.query.get(name))
  if (version !== '' && (version !== 'null' || marker === ''))
    throw new S3Error('InvalidArgument', 'version-id-marker must be null, and needs a key-marker')
  const encode = keyEncoderOf(call)
  const { fields, objects, next } = await readPage(call, marker, true)
  const position = {
    KeyMarker: encode(marker),
    VersionIdMarker: version,
    NextKeyMarker: next && encode(next),
    NextVersionIdMarker: next && 'null',
  }
  const Version = objects.map((object) => ({ ...object, VersionId: 'null', IsLatest: true }))
  return { xml: ['ListVersionsResult', { ...fields, ...position, Version }] }
}

interface Page {
  /** The fields that all kinds of listing share. */
  readonly fields: XmlFields
  readonly objects: readonly XmlFields[]
  /** The number of objects and common prefixes. */
  readonly keysCount: number
  readonly next: string | undefined
}

async function readPage(call: Call, marker: string, hasOwners: boolean): Promise<Page> {
  const { query } = call
  const [prefix = '', delimiter = ''] = ['prefix', 'delimiter'].map((name) => query.get(name))
  const [countMax, encode] = [pageSizeOf(query, 'max-keys'), keyEncoderOf(call)]
  const bucket = await Bucket.open(call)
  const keys: ListedKey[] = []
  let after = countMax === 0 ? undefined : marker
  while (after !== undefined && keys.length < countMax) {
    const page = await bucket.volume.query('keys', {
      type: 'keys',
      prefix,
      delimiter,
      after,
      count: countMax - keys.length,
      hasOwners,
    })
    keys.push(...page.keys)
    after = page.next
  }
  const objects = keys.flatMap(({ key, file }) =>
    file
      ? {
          Key: encode(key),
          LastModified: isoTime(file.changedMs),
          ETag: bucket.etagOf(file, file.tag),
          Size: file.sizeBytes,
          StorageClass: 'STANDARD',
          Owner: file.owner && ownerField(call, file.owner),
        }
      : [],
  )
  const fields = {
    Name: call.bucket,
    Prefix: encode(prefix),
    Delimiter: encode(delimiter) || undefined,
    MaxKeys: countMax,
    EncodingType: query.get('encoding-type'),
    IsTruncated: after !== undefined,
    CommonPrefixes: keys.flatMap(({ key, file }) => (file ? [] : { Prefix: encode(key) })),
  }
  return { fields, objects, keysCount: keys.length, next: after }
}

export function pageSizeOf(values: ReadonlyMap<string, string>, name: string): number {
  return values.has(name) ? Math.min(parseInteger(values.get(name), name), PAGE_COUNT_MAX) : PAGE_COUNT_MAX
}

export function keyEncoderOf({ query }: Call): (key: string) => string {
  if (!query.has('encoding-type')) return (key) => key
  if (query.get('encoding-type') === 'url') return (key) => uriEncode(key, 'path')
  throw new S3Error('InvalidArgument', 'encoding-type must be url')
}

/** Formats a time in whole seconds, so that it agrees with `Last-Modified`. */
export function isoTime(timeMs: number): string {
  return new Date(timeMs - (timeMs % 1_000)).toJSON()
}

function keyOfToken(token: string): string {
  const key = Buffer.from(token, 'base64url').toString()
  if (Buffer.from(key).toString('base64url') === token) return key
  throw new S3Error('InvalidArgument', 'invalid continuation token')
}
