import { S3Error } from './errors.ts'

/** A path-style request, without its body. */
export interface S3Request {
  readonly method: string
  /** The path as it was sent. It is not normalised, because `.`, `..` and `//` can be part of a key. */
  readonly rawPath: string
  /** Empty in a request about the whole service. `key` is empty in a request about a bucket. */
  readonly bucket: string
  readonly key: string
  readonly query: ReadonlyMap<string, string>
  /** The headers by lower-case name, with one character per byte. Includes those that a URL has in its query. */
  readonly headers: ReadonlyMap<string, string>
}

/** Query parameters that stand for headers. Checksums do not: some SDKs put that of an empty body into every URL. */
const HOISTED = /^x-amz-(?!checksum-|sdk-checksum-)[\w.-]+$/

/** Parses a request line and its headers, which alternate between names and values. */
export function parseRequest(method: string, target: string, rawHeaders: readonly string[]): S3Request {
  const [rawPath, rawQuery] = splitAt(target, '?')
  if (!rawPath.startsWith('/')) throw new S3Error('InvalidURI', 'the path must have the form /BUCKET/KEY')
  const [bucket, key] = splitAt(uriDecode(rawPath.slice(1)), '/')
  const headers = new Map<string, string>()
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const [name, value] = [(rawHeaders[at] ?? '').toLowerCase(), rawHeaders[at + 1] ?? '']
    headers.set(name, headers.has(name) ? `${headers.get(name)},${value}` : value)
  }
  const query = new Map<string, string>()
  for (const pair of rawQuery.split('&').filter(Boolean)) {
    const [name = '', value = ''] = splitAt(pair.replaceAll('+', ' '), '=').map(uriDecode)
    if (query.has(name)) throw new S3Error('InvalidArgument', `the parameter ${name} appears twice`)
    query.set(name, value)
    if (HOISTED.test(name)) headers.set(name.toLowerCase(), Buffer.from(value).toString('latin1'))
  }
  return { method, rawPath, bucket, key, query, headers }
}

/** Parses the header `x-amz-copy-source`. */
export function parseCopySource(text: string): { readonly bucket: string; readonly key: string } {
  const [path, query] = splitAt(text, '?')
  if (query !== '' && query !== 'versionId=null') throw new S3Error('NotImplemented', 'versioning is not supported')
  const [bucket, key] = splitAt(uriDecode(path).replace(/^\//, ''), '/')
  if (bucket === '' || key === '') throw new S3Error('InvalidArgument', 'the copy source must have the form BUCKET/KEY')
  return { bucket, key }
}

export function parseInteger(text: string | undefined, name: string, min = 0, max = Number.MAX_SAFE_INTEGER): number {
  if (/^\d{1,16}$/.test(text ?? '') && Number(text) >= min && Number(text) <= max) return Number(text)
  throw new S3Error('InvalidArgument', `${name} must be an integer from ${min} to ${max}`)
}

/** Percent-encodes everything but the unreserved characters of RFC 3986 and, in a path, slashes. */
export function uriEncode(text: string, kind: 'path' | 'component' = 'component'): string {
  const encoded = encodeURIComponent(text).replace(
    /[!'()*]/g,
    (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`,
  )
  return kind === 'path' ? encoded.replaceAll('%2F', '/') : encoded
}

export function uriDecode(text: string): string {
  try {
    return decodeURIComponent(text.replace(/[\x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16)}`))
  } catch {
    throw new S3Error('InvalidURI', 'the URL is not percent-encoded as UTF-8')
  }
}

/** Splits text at the first separator. Without one, the second part is empty. */
export function splitAt(text: string, separator: string): [string, string] {
  const at = text.indexOf(separator)
  return at < 0 ? [text, ''] : [text.slice(0, at), text.slice(at + separator.length)]
}
