import { equals } from 'uint8arrays/equals'
import { readAttributes } from '../attributes/index.ts'
import type { Attributes } from '../attributes/index.ts'
import { shape } from '../env/index.ts'
import type { Crypto, PeerId, Plain, Shape, ShapeOf, Runtime } from '../env/index.ts'
import { RoostError, asRoostError } from '../error/index.ts'
import { CLOCK_TOLERANCE_MS, parseSignedStatement } from '../vo/index.ts'

/**
 * An application record maps a name to endpoints and attributes. It is signed by the publishing node and is
 * short-lived. Its identity is the name, owner, publisher and instance, so publishers cannot overwrite each other. For
 * one identity the higher sequence number wins, and a record without endpoints withdraws the earlier ones.
 *
 * A record published for a member includes the member's signed request. That request must match the record and names
 * the node, so another node cannot reuse it.
 *
 * Each owner has a separate namespace. The owner is the signing member, else the requesting job, else the node. Member
 * and node names cannot be forged, but a job's name relies on the publishing node being honest.
 */

const APPLICATION_RECORD_CONTEXT = 'application-record'
/** The action of a member's signed publish request. Its body is `publicationBody`. */
export const PUBLISH_ACTION = 'app.publish'
/** The action that a member signs, with the body `{ node, name }`, to remove their publication from any machine. */
export const UNPUBLISH_ACTION = 'app.remove'

export const APPLICATION_NAME_CHARS_MAX = 64
export const INSTANCE_CHARS_MAX = 64
/** The default instance name. */
export const INSTANCE_DEFAULT = 'main'
export const ENDPOINTS_COUNT_MAX = 8
export const ENDPOINT_CHARS_MAX = 128
const APPLICATION_ATTRIBUTE_COUNT_MAX = 32
/** The maximum total length of attribute names and values, which keeps any record below 16 KB. */
const APPLICATION_ATTRIBUTES_CHARS_MAX = 1_024
/**
 * How long a record is valid after a renewal. A shorter time removes a dead publisher sooner, but each record is sent
 * again three times per period.
 */
export const APPLICATION_TTL_MS_DEFAULT = 60_000
export const APPLICATION_TTL_MS_MIN = 10_000
export const APPLICATION_TTL_MS_MAX = 24 * 3_600_000

/** The syntax of an application name. The length is checked separately. */
export const APPLICATION_NAME_PATTERN = /^[a-z0-9]([a-z0-9._-]*[a-z0-9])?$/
const INSTANCE = /^[0-9A-Za-z][0-9A-Za-z_.-]*$/
/** A scheme, host, port and optional path, restricted to forms that `new URL` reads unambiguously. */
const ENDPOINT = /^[a-z][a-z0-9+.-]*:\/\/(\[[0-9a-f:.]+\]|[0-9A-Za-z_.-]+):([1-9][0-9]{0,4})(\/[!-~]*)?$/

const attributesShape: Shape<Attributes> = (value, path) => {
  const attributes = readAttributes(value, path)
  const count = Object.keys(attributes).length
  if (count > APPLICATION_ATTRIBUTE_COUNT_MAX || charsOfAll(attributes) > APPLICATION_ATTRIBUTES_CHARS_MAX)
    throw shape.malformed(
      path,
      `at most ${APPLICATION_ATTRIBUTE_COUNT_MAX} attributes with ${APPLICATION_ATTRIBUTES_CHARS_MAX} characters in total`,
    )
  return attributes
}

/** Lower-case letters, digits, `.`, `_` and `-`; letters or digits at both ends. */
export const applicationName: Shape<string> = (value, path) => {
  if (typeof value === 'string' && value.length <= APPLICATION_NAME_CHARS_MAX && APPLICATION_NAME_PATTERN.test(value))
    return value
  throw shape.malformed(
    path,
    `a name of at most ${APPLICATION_NAME_CHARS_MAX} characters from a-z, 0-9, ".", "_" and "-"`,
  )
}

const instanceShape: Shape<string> = (value, path) => {
  if (typeof value === 'string' && value.length <= INSTANCE_CHARS_MAX && INSTANCE.test(value)) return value
  throw shape.malformed(path, `an instance name of at most ${INSTANCE_CHARS_MAX} letters, digits, ".", "_" and "-"`)
}

const endpointShape: Shape<string> = (value, path) => {
  const port = typeof value === 'string' && value.length <= ENDPOINT_CHARS_MAX ? ENDPOINT.exec(value)?.[2] : undefined
  if (port === undefined || Number(port) > 65_535)
    throw shape.malformed(path, `scheme://host:port of at most ${ENDPOINT_CHARS_MAX} characters`)
  return value as string
}

const publication = {
  name: applicationName,
  instance: instanceShape,
  endpoints: shape.list(endpointShape, ENDPOINTS_COUNT_MAX),
  attributes: attributesShape,
  ttlMs: shape.integer(APPLICATION_TTL_MS_MIN, APPLICATION_TTL_MS_MAX),
}

const publicationShape = shape.record(publication)

/** The maximum length of an application owner's id, which is a member, job or node id. */
export const OWNER_CHARS_MAX = 64

const recordShape = shape.record({
  ...publication,
  publisher: shape.peerId,
  /** Fingerprint of the VO's authority. */
  vo: shape.text(128),
  sequence: shape.integer(),
  /** Unix time in milliseconds at which it was signed, by the publisher's clock. */
  atMs: shape.integer(),
  /** The job that published the record. `member` is the id of the member who signed it. */
  job: shape.optional(shape.text(OWNER_CHARS_MAX)),
  member: shape.optional(shape.peerId),
})

/** The published fields. An empty endpoint list is a withdrawal. */
export type PublicationFields = ShapeOf<typeof publicationShape>
export type ApplicationRecordFields = ShapeOf<typeof recordShape>
export type MemberStatement = ReturnType<typeof parseSignedStatement>

/** A signed record. `statement` is present if it names a member, except in a withdrawal, which only the node signs. */
export interface SignedApplicationRecord {
  readonly record: ApplicationRecordFields
  readonly signature: Uint8Array
  readonly statement?: MemberStatement
}

/** Validates the structure and size of a peer's record. `checkApplicationRecord` verifies it. */
export const signedApplicationRecord: Shape<SignedApplicationRecord> = shape.record({
  record: recordShape,
  signature: shape.bytes(64),
  statement: shape.optional(parseSignedStatement),
})

/** Validates a publication before it is signed. Throws `APPLICATION_INVALID`. */
export function checkPublication(value: unknown): PublicationFields {
  try {
    return publicationShape(value, 'application')
  } catch (cause) {
    if (!(cause instanceof RoostError)) throw cause
    throw new RoostError('APPLICATION_INVALID', cause.message, { cause })
  }
}

/** Returns the `PUBLISH_ACTION` body that a member signs to let `publisher` publish these fields. */
export function publicationBody(publisher: PeerId, fields: PublicationFields): Plain {
  const { name, instance, endpoints, attributes, ttlMs } = fields
  return { publisher, name, instance, endpoints, attributes, ttlMs }
}

/** Signs a record. `crypto` must hold the publisher's key. */
export function signApplicationRecord(
  record: ApplicationRecordFields,
  crypto: Crypto,
  statement?: MemberStatement,
): SignedApplicationRecord {
  const signature = crypto.sign(APPLICATION_RECORD_CONTEXT, plain(record))
  return { record, signature, ...(statement !== undefined && { statement }) }
}

/** The context needed to verify a record. */
export interface RecordVerifier {
  readonly runtime: Pick<Runtime, 'crypto' | 'wallMs'>
  readonly vo: string
  /** Verifies a signed `PUBLISH_ACTION` request and returns the signer. Throws if it is invalid. */
  readonly checkMember: (statement: MemberStatement) => { readonly id: PeerId }
}

/**
 * Verifies a record. Throws `DENIED` (another VO), `RECORD_STALE` (expired or dated in the future), `SIGNATURE_INVALID`
 * (the publisher's or member's signature) or the error from `checkMember`.
 */
export function checkApplicationRecord(
  { record, signature, statement }: SignedApplicationRecord,
  verifier: RecordVerifier,
): void {
  const { crypto, wallMs } = verifier.runtime
  const about = `the record of ${record.name}`
  if (record.vo !== verifier.vo) throw new RoostError('DENIED', `${about} belongs to another grid`)
  if (remainingMs(record, wallMs) <= 0) throw new RoostError('RECORD_STALE', `${about} has expired`)
  if (record.atMs > wallMs + CLOCK_TOLERANCE_MS) throw new RoostError('RECORD_STALE', `${about} is dated in the future`)
  if (!crypto.verify(record.publisher, APPLICATION_RECORD_CONTEXT, plain(record), signature))
    throw new RoostError('SIGNATURE_INVALID', `${about} was not signed by ${record.publisher}`)
  checkStatement(record, statement, verifier)
}

/** Maps a verification error to a peer-scoring reason. A certificate that expired in transit is not a forgery. */
export function refusalOf(thrown: unknown): 'forged' | 'stale' | 'foreign' {
  const { code } = asRoostError(thrown)
  if (code === 'SIGNATURE_INVALID') return 'forged'
  return code === 'DENIED' ? 'foreign' : 'stale'
}

/** Returns a record's remaining lifetime by this machine's clock, allowing for clock skew. */
export function remainingMs({ atMs, ttlMs }: ApplicationRecordFields, wallMs: number): number {
  return Math.min(ttlMs, atMs + ttlMs + CLOCK_TOLERANCE_MS - wallMs)
}

export function isWithdrawal({ endpoints }: ApplicationRecordFields): boolean {
  return endpoints.length === 0
}

/** Returns the record's owner: a member, job or node id. These never collide. */
export function ownerOf({
  member,
  job,
  publisher,
}: Pick<ApplicationRecordFields, 'member' | 'job' | 'publisher'>): string {
  return member ?? job ?? publisher
}

/** The attribute with which a job's record claims to be a copy of a member's service. */
export const SERVICE_OWNER_ATTRIBUTE = 'ServiceOwner'

/** Returns the member whose service a record claims to be a copy of. The record alone does not prove it. */
export function claimedOwnerOf({ record, statement }: SignedApplicationRecord): string | undefined {
  const owner = record.attributes[SERVICE_OWNER_ATTRIBUTE]
  return record.job !== undefined && !statement && typeof owner === 'string' ? owner : undefined
}

/** Returns the key under which versions of a record replace each other. Keys sort by name, then owner. */
export function identityOf(record: ApplicationRecordFields): string {
  return `${identityPrefix(record.name, ownerOf(record))}${record.publisher}\n${record.instance}`
}

/** Returns the prefix shared by exactly the identities with this name and, if given, this owner. */
export function identityPrefix(name: string, owner?: string): string {
  return owner === undefined ? `${name}\n` : `${name}\n${owner}\n`
}

/** Returns the attributes that queries see: the published ones plus `Name`, `Owner`, `Node`, `Job` and `Member`. */
export function queriedAttributes(record: ApplicationRecordFields): Attributes {
  const { attributes, name, publisher, job, member } = record
  const known = { ...(job !== undefined && { job }), ...(member !== undefined && { member }) }
  const own = { name, owner: ownerOf(record), node: publisher, ...known }
  const free = Object.entries(attributes).filter(([key]) => !RESERVED.has(key.toLowerCase()))
  return { ...Object.fromEntries(free), ...own }
}

/** The attribute names that identify a record's publisher. Published values cannot override them. */
const RESERVED: ReadonlySet<string> = new Set(['name', 'owner', 'node', 'job', 'member'])

function checkStatement(
  record: ApplicationRecordFields,
  statement: MemberStatement | undefined,
  { runtime: { crypto }, checkMember }: RecordVerifier,
): void {
  if (statement === undefined && (record.member === undefined || isWithdrawal(record))) return
  const invalid = (why: string): RoostError =>
    new RoostError('SIGNATURE_INVALID', `the record of ${record.name} ${why}`)
  if (statement === undefined || statement.signer !== record.member) throw invalid("lacks its member's signature")
  const body = publicationBody(record.publisher, record)
  if (!equals(crypto.hash(body), crypto.hash(statement.statement.body)))
    throw invalid('does not match the request that its member signed')
  if (checkMember(statement).id !== record.member) throw invalid('was signed by a different member')
}

/** Returns an upper bound on a record's encoded size. */
export function recordBytesMax({ record, statement }: SignedApplicationRecord): number {
  const { name, instance, endpoints, attributes } = record
  const ascii = [name, instance, ...endpoints].reduce((sum, text) => sum + text.length, 0)
  const said = ascii + UTF8_BYTES_MAX * charsOfAll(attributes) + BYTES_PER_ATTRIBUTE * Object.keys(attributes).length
  return FIXED_BYTES + said + (statement === undefined ? 0 : FIXED_BYTES + said + statement.certificate.length)
}

/** The most UTF-8 bytes per UTF-16 unit. */
const UTF8_BYTES_MAX = 3
/**
 * The encoding overhead allowed per attribute. It covers the CBOR headers of an attribute's name, value and a few list
 * items, or a number.
 */
const BYTES_PER_ATTRIBUTE = 32
/** The encoded size allowed for a record's fixed parts: field names, ids, a fingerprint, numbers and a signature. */
const FIXED_BYTES = 640

function plain(record: ApplicationRecordFields): Plain {
  return { ...record }
}

function charsOfAll(attributes: Attributes): number {
  return Object.entries(attributes).reduce((sum, [name, value]) => sum + name.length + charsOf(value), 0)
}

/** Returns a value's length. Each list item adds 1, so that empty strings count too. */
function charsOf(value: Attributes[string]): number {
  if (typeof value === 'string') return value.length
  return typeof value === 'object' ? value.reduce((sum, entry) => sum + entry.length + 1, 0) : 8
}
