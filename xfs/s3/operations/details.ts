import { shape } from '../../../overlay/index.ts'
import { ALGORITHMS, S3Error, type Algorithm, type Checksum, type XmlFields } from '../wire/index.ts'

/** The standard headers that are stored with an object and returned with it. */
const STORED_HEADERS = [
  'cache-control',
  'content-disposition',
  'content-encoding',
  'content-language',
  'content-type',
  'expires',
]
const META = 'x-amz-meta-'
/** Where rclone keeps a file's modification time, in seconds. */
const MTIME = `${META}mtime`
/** S3's limit on the names and values of user metadata. */
const META_BYTES_MAX = 2_048
/** The limit on all stored headers as JSON. They then fit in a note, even if it is encrypted. */
const HEADERS_BYTES_MAX = 5_600

type Headers = Readonly<Record<string, string>>

/** What the gateway stores about an object or a multipart upload, as JSON. */
export interface Details {
  readonly headers: Headers
  readonly checksum?: Checksum | undefined
  /** The checksum that an upload is to get. */
  readonly plan?: { readonly algorithm: Algorithm; readonly isFullObject: boolean } | undefined
  /** The multipart upload that made the object. */
  readonly upload?: number
}

const algorithm = shape.oneOf(...ALGORITHMS)
const text = shape.text(HEADERS_BYTES_MAX)
const detailsShape = shape.record({
  headers: shape.table(text, { countMax: META_BYTES_MAX, keyCharsMax: HEADERS_BYTES_MAX }),
  checksum: shape.optional(shape.record({ algorithm, value: text })),
  plan: shape.optional(shape.record({ algorithm, isFullObject: shape.boolean })),
  upload: shape.optional(shape.integer()),
})

export function parseDetails(json: string): Details {
  const details = detailsShape(JSON.parse(json), 'note')
  // Another node wrote the note, so it must not be able to set other response headers.
  return { ...details, headers: Object.fromEntries(Object.entries(details.headers).filter(([name]) => isStored(name))) }
}

/** Selects the request headers that belong to the object. */
export function storedHeadersOf(given: ReadonlyMap<string, string>): Headers {
  const headers: Record<string, string> = {}
  let metaBytes = 0
  for (const [name, value] of given) {
    if (name.startsWith(META)) metaBytes += name.length - META.length + value.length
    if (name === 'content-encoding') {
      const encodings = value.split(',').filter((one) => one.trim() !== 'aws-chunked')
      if (encodings.length > 0) headers[name] = encodings.join(',').trim()
    } else if (isStored(name)) headers[name] = headerValue(name, value)
  }
  if (metaBytes > META_BYTES_MAX || Buffer.byteLength(JSON.stringify(headers)) > HEADERS_BYTES_MAX)
    throw new S3Error(
      'MetadataTooLarge',
      `user metadata is limited to ${META_BYTES_MAX} bytes, and all stored headers to ${HEADERS_BYTES_MAX}`,
    )
  return headers
}

/** Returns the headers that a download's `response-*` parameters replace. */
export function overridesOf(query: ReadonlyMap<string, string>): Headers {
  const headers: Record<string, string> = {}
  for (const name of STORED_HEADERS) {
    const value = query.get(`response-${name}`)
    if (value !== undefined) headers[name] = headerValue(name, Buffer.from(value).toString('latin1'))
  }
  return headers
}

/** Returns the modification time that an object's metadata gives its file. */
export function modificationTimeOf(headers: Headers): { modifiedMs?: number } {
  const [, seconds, fraction = ''] = /^(\d{1,11})(?:\.(\d+))?$/.exec(headers[MTIME] ?? '') ?? []
  return seconds === undefined ? {} : { modifiedMs: Number(seconds + fraction.padEnd(3, '0').slice(0, 3)) }
}

/** Adds the file's modification time to the metadata, if the file was written or touched outside S3. */
export function withModificationTime(details: Details | undefined, modifiedMs: number): Details {
  if (details && (modificationTimeOf(details.headers).modifiedMs ?? modifiedMs) === modifiedMs) return details
  return { ...details, headers: { ...details?.headers, [MTIME]: (modifiedMs / 1_000).toFixed(3) } }
}

/** Returns the headers for a checksum. A part reports the type of the `whole` object's checksum. */
export function checksumHeaders(checksum: Checksum | undefined, whole?: Checksum): Headers {
  if (!checksum) return {}
  return {
    [`x-amz-checksum-${checksum.algorithm}`]: checksum.value,
    'x-amz-checksum-type': checksumTypeOf(whole ?? checksum),
  }
}

export function checksumField(checksum: Checksum | undefined): XmlFields {
  return checksum ? { [`Checksum${checksum.algorithm.toUpperCase()}`]: checksum.value } : {}
}

export function checksumTypeOf({ value }: Checksum): string {
  return value.includes('-') ? 'COMPOSITE' : 'FULL_OBJECT'
}

function isStored(name: string): boolean {
  return name.startsWith(META) || STORED_HEADERS.includes(name)
}

function headerValue(name: string, value: string): string {
  if (/^[\t -~\x80-\xff]*$/.test(value)) return value
  throw new S3Error('InvalidArgument', `${name} cannot contain control characters`)
}
