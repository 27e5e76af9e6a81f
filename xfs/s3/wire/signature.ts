import { createHmac, createSecretKey, hash, timingSafeEqual, type KeyObject } from 'node:crypto'
import { S3Error } from './errors.ts'
import { splitAt, uriDecode, uriEncode, type S3Request } from './request.ts'

/**
 * AWS Signature Version 4, in the `Authorization` header or in a presigned URL. Any region is accepted. Version 2 is
 * accepted only in a presigned URL for one object, because boto3 makes those by default.
 */

const ALGORITHM = 'AWS4-HMAC-SHA256'
const SKEW_MS_MAX = 15 * 60_000
const URL_LIFETIME_MS_MAX = 7 * 86_400_000
const EMPTY_HASH = hash('sha256', '')

interface Secret {
  readonly secret: string
}

/** Checks the next signature of a chunked body, given the SHA-256 hash of what it covers. */
export type ChunkVerifier = (kind: 'PAYLOAD' | 'TRAILER', hash: string, signature: string) => void

export interface Authenticated<Key> {
  readonly key: Key
  readonly verifyChunk?: ChunkVerifier
}

/** The fields of a version 4 signature. Only a presigned URL has a lifetime. */
interface Claim {
  readonly credential: string
  readonly signedHeaders: string
  readonly signature: string
  readonly timestamp: string
  readonly lifetimeMs?: number
}

/** The latest signing key derived from each secret. It changes once a day. */
const signingKeys = new WeakMap<Secret, { readonly scope: string; readonly derived: KeyObject }>()

/** Verifies a request's signature, and returns its access key. `keyOf` must throw for an unknown id. */
export function authenticate<Key extends Secret>(
  request: S3Request,
  keyOf: (id: string) => Key,
  nowMs: number,
): Authenticated<Key> {
  if (request.query.has('AWSAccessKeyId') && request.key !== '') return { key: verifyVersion2(request, keyOf, nowMs) }
  const claim = request.query.has('X-Amz-Algorithm') ? claimInQuery(request) : claimInHeader(request)
  const [id, scope] = splitAt(claim.credential, '/')
  const signedMs = Date.parse(claim.timestamp.replace(/^(....)(..)(..)T(..)(..)(..)Z$/, '$1-$2-$3T$4:$5:$6Z'))
  if (!/^\d{8}T\d{6}Z$/.test(claim.timestamp) || Number.isNaN(signedMs))
    throw new S3Error('AccessDenied', 'the request needs a valid x-amz-date')
  if (!/^\d{8}\/[^/]*\/s3\/aws4_request$/.test(scope) || !scope.startsWith(claim.timestamp.slice(0, 8)))
    throw new S3Error('AuthorizationHeaderMalformed', 'the credential must be KEY/DATE/REGION/s3/aws4_request')
  const key = keyOf(id)
  if (claim.lifetimeMs !== undefined && nowMs > signedMs + claim.lifetimeMs) throw expired()
  if (signedMs > nowMs + SKEW_MS_MAX || (claim.lifetimeMs === undefined && signedMs < nowMs - SKEW_MS_MAX))
    throw new S3Error('RequestTimeTooSkewed', "the request's time differs from the server's by more than 15 minutes")

  const signingKey = signingKeyOf(key, scope)
  const sign = (algorithm: string, ...lines: string[]): string =>
    createHmac('sha256', signingKey)
      .update([algorithm, claim.timestamp, scope, ...lines].join('\n'))
      .digest('hex')
  const rest = canonicalRest(request, claim)
  const isSignedWith = (path: string): boolean =>
    isSame(
      claim.signature,
      sign(ALGORITHM, hash('sha256', Buffer.from(`${request.method}\n${path}\n${rest}`, 'latin1'))),
    )
  // Most clients send the path as they sign it, but a browser or proxy may encode it differently.
  if (!isSignedWith(request.rawPath) && !isSignedWith(uriEncode(uriDecode(request.rawPath), 'path'))) throw mismatch()
  let previous = claim.signature
  return {
    key,
    verifyChunk(kind, hashed, signature) {
      previous = sign(`${ALGORITHM}-${kind}`, previous, ...(kind === 'PAYLOAD' ? [EMPTY_HASH] : []), hashed)
      if (!isSame(signature, previous)) throw mismatch()
    },
  }
}

function claimInHeader({ headers }: S3Request): Claim {
  const [scheme, rest] = splitAt(headers.get('authorization') ?? '', ' ')
  if (scheme === '')
    throw new S3Error('AccessDenied', 'the request is not signed; `roost fs s3 key` prints credentials')
  if (scheme !== ALGORITHM) throw new S3Error('InvalidRequest', `unsupported signature version; use ${ALGORITHM}`)
  const fields = new Map(rest.split(',').map((field) => splitAt(field.trim(), '=')))
  const [credential, signedHeaders, signature] = ['Credential', 'SignedHeaders', 'Signature'].map((name) =>
    fields.get(name),
  )
  if (!credential || !signedHeaders || !signature)
    throw new S3Error('AuthorizationHeaderMalformed', 'the header needs Credential, SignedHeaders and Signature')
  if (!headers.has('x-amz-content-sha256')) throw new S3Error('InvalidRequest', 'missing header x-amz-content-sha256')
  const timestamp =
    headers.get('x-amz-date') ?? String(new Date(headers.get('date') ?? '').toJSON()).replace(/[-:]|\.\d+/g, '')
  return { credential, signedHeaders, signature, timestamp }
}

function claimInQuery({ query }: S3Request): Claim {
  const field = (name: string): string => {
    const value = query.get(`X-Amz-${name}`)
    if (value) return value
    throw new S3Error('AuthorizationQueryParametersError', `missing parameter X-Amz-${name}`)
  }
  if (field('Algorithm') !== ALGORITHM)
    throw new S3Error('AuthorizationQueryParametersError', `X-Amz-Algorithm must be ${ALGORITHM}`)
  return {
    credential: field('Credential'),
    signedHeaders: field('SignedHeaders'),
    signature: field('Signature'),
    timestamp: field('Date'),
    lifetimeMs: requireLifetime(Number(field('Expires')) * 1_000),
  }
}

/** Returns the lines of the canonical request after its path. */
function canonicalRest({ query, headers }: S3Request, { signedHeaders }: Claim): string {
  const names = signedHeaders.split(';')
  // Otherwise the holder of a URL could, for example, turn an upload into a copy of another object.
  for (const name of ['host', ...headers.keys()])
    if (/^(host$|x-amz-(?!content-sha256$|date$))/.test(name) && !names.includes(name) && !query.has(name))
      throw new S3Error('AccessDenied', `the header ${name} is not signed`)
  const parameters = [...query]
    .filter(([name]) => name !== 'X-Amz-Signature')
    .map(([name, value]) => [uriEncode(name), uriEncode(value)] as const)
    .sort(byName)
  const isPayloadSigned = !query.has('X-Amz-Algorithm') || names.includes('x-amz-content-sha256')
  return [
    parameters.map((pair) => pair.join('=')).join('&'),
    names.map((name) => `${name}:${(headers.get(name) ?? '').replace(/[ \t]+/g, ' ')}\n`).join(''),
    signedHeaders,
    isPayloadSigned ? headers.get('x-amz-content-sha256') : 'UNSIGNED-PAYLOAD',
  ].join('\n')
}

function verifyVersion2<Key extends Secret>(
  { method, rawPath, query, headers }: S3Request,
  keyOf: (id: string) => Key,
  nowMs: number,
): Key {
  const key = keyOf(query.get('AWSAccessKeyId') ?? '')
  const expires = query.get('Expires')
  const leftMs = Number(expires) * 1_000 - nowMs
  if (leftMs < 0) throw expired()
  requireLifetime(Math.max(0, leftMs - SKEW_MS_MAX))
  const parameters = [...query]
    .filter(([name]) => !/^(AWSAccessKeyId$|Expires$|Signature$|x-amz-|content-)/.test(name))
    .sort(byName)
    .map(([name, value]) => (value === '' ? name : `${name}=${value}`))
  const signed = [
    method,
    headers.get('content-md5'),
    headers.get('content-type'),
    expires,
    ...[...headers]
      .filter(([name]) => name.startsWith('x-amz-'))
      .sort(byName)
      .map((pair) => pair.join(':')),
    parameters.length > 0 ? `${rawPath}?${parameters.join('&')}` : rawPath,
  ]
  const expected = createHmac('sha1', key.secret).update(signed.join('\n')).digest('base64')
  if (!isSame(query.get('Signature') ?? '', expected)) throw mismatch()
  return key
}

function signingKeyOf(key: Secret, scope: string): KeyObject {
  const known = signingKeys.get(key)
  if (known?.scope === scope) return known.derived
  let bytes: Buffer = Buffer.from(`AWS4${key.secret}`)
  for (const part of scope.split('/')) bytes = createHmac('sha256', bytes).update(part).digest()
  // `createHmac` takes a key object much faster than a buffer.
  const derived = createSecretKey(bytes)
  signingKeys.set(key, { scope, derived })
  return derived
}

function requireLifetime(lifetimeMs: number): number {
  if (lifetimeMs < 0) throw expired()
  if (lifetimeMs <= URL_LIFETIME_MS_MAX) return lifetimeMs
  throw new S3Error('AuthorizationQueryParametersError', 'a presigned URL must expire within 7 days')
}

function byName([one]: readonly [string, string], [other]: readonly [string, string]): number {
  return one < other ? -1 : 1
}

function isSame(given: string, expected: string): boolean {
  return Buffer.byteLength(given) === expected.length && timingSafeEqual(Buffer.from(given), Buffer.from(expected))
}

function mismatch(): S3Error {
  return new S3Error('SignatureDoesNotMatch', 'the signature does not match the request; check the secret access key')
}

function expired(): S3Error {
  return new S3Error('AccessDenied', 'the presigned URL has expired')
}
