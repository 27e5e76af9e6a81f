import type { ListedKey } from '../../protocol/index.ts'
import { parseInteger, S3Error, uriEncode } from '../wire/index.ts'
import { Bucket } from './bucket.ts'
import type { Call, Reply } from './call.ts'

const PAGE_COUNT_MAX = 1_000

/** Implements ListObjects and ListObjectsV2. A continuation token is just a key, so the gateway keeps no state. */
export async function listObjects(call: Call): Promise<Reply> {
  const { query } = call
  const isV2 = query.get('list-type') === '2'
  const [prefix = '', delimiter = '', marker = '', token] = [
    'prefix',
    'delimiter',
    isV2 ? 'start-after' : 'marker',
    'continuation-token',
  ].map((name) => query.get(name))
  const [countMax, encode] = [pageSizeOf(call, 'max-keys'), keyEncoderOf(call)]
  const bucket = await Bucket.open(call)
  const keys: ListedKey[] = []
  let after = countMax === 0 ? undefined : token ? keyOfToken(token) : marker
  while (after !== undefined && keys.length < countMax) {
    const page = await bucket.volume.query('keys', {
      type: 'keys',
      prefix,
      delimiter,
      after,
      count: countMax - keys.length,
    })
    keys.push(...page.keys)
    after = page.next
  }
  const position = isV2
    ? {
        KeyCount: keys.length,
        StartAfter: encode(marker) || undefined,
        ContinuationToken: token,
        NextContinuationToken: after && Buffer.from(after).toString('base64url'),
      }
    : { Marker: encode(marker), NextMarker: after && encode(after) }
  const Contents = keys.flatMap(({ key, file }) =>
    file
      ? {
          Key: encode(key),
          LastModified: isoTime(file.changedMs),
          ETag: bucket.etagOf(file, file.tag),
          Size: file.sizeBytes,
          StorageClass: 'STANDARD',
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
    ...position,
    Contents,
    CommonPrefixes: keys.flatMap(({ key, file }) => (file ? [] : { Prefix: encode(key) })),
  }
  return { xml: ['ListBucketResult', fields] }
}

export function pageSizeOf({ query }: Call, name: string): number {
  return query.has(name) ? Math.min(parseInteger(query.get(name), name), PAGE_COUNT_MAX) : PAGE_COUNT_MAX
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
