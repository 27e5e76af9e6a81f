import { shape } from '../env/index.ts'
import type { Crypto, PeerId, Plain, ShapeOf } from '../env/index.ts'
import { exactBytes } from './shapes.ts'
import { NONCE_BYTES, STATEMENT_CONTEXT, statementToSign, type SignedStatement } from './statement.ts'

/**
 * The action that a member signs, with the body `{ volume, scope? }`, to let a job use a volume on their behalf. The
 * job's nodes are not known yet, so the grant is a bearer token: give it only to the nodes that run the job.
 */
export const VOLUME_GRANT_ACTION = 'fs.lend'

/** The limits on the paths of one grant, which must fit in a submission and in an HTTP header. */
export const GRANTED_PATHS = { countMax: 64, bytesMax: 4_096 } as const

/** A random name that a job's submitter chooses for its grants. The job's own id is a hash that covers them. */
export const grantIdShape: shape.Shape<string> = (value, path) => {
  if (typeof value === 'string' && /^[0-9a-f]{24}$/.test(value)) return value
  throw shape.malformed(path, '24 hexadecimal digits')
}

const grantedPathShape = shape.record({
  path: shape.text(GRANTED_PATHS.bytesMax),
  /**
   * - `read` and `write` cover what the path leads to, and everything below it;
   * - `input` is like `read`, and adds the targets of the links there;
   * - `output` is like `write`, and also lets the job create or replace the entry itself, and create its parents.
   */
  use: shape.oneOf('read', 'write', 'input', 'output'),
  /** Extends an output to all names that start with the path's last one, which may be empty. */
  isPrefix: shape.optional(shape.boolean),
})
export type GrantedPath = ShapeOf<typeof grantedPathShape>

export const grantedPathsShape = shape.list(grantedPathShape, GRANTED_PATHS.countMax)
const scopeShape = shape.record({ id: grantIdShape, paths: grantedPathsShape })
export type GrantScope = ShapeOf<typeof scopeShape>

/** Returns how the names start that a job may use beside its outputs, to replace them atomically. */
export function temporaryPrefixOf(grantId: string): string {
  return `.${grantId}.`
}

/** A signed request about a volume, without the fields that the verifier already knows. */
const signedFields = {
  volume: shape.text(64),
  atMs: shape.integer(),
  nonce: exactBytes(NONCE_BYTES),
  signature: exactBytes(64),
  /** The signing key, if it is not the member's first. The verifier must check that it is theirs. */
  login: shape.optional(shape.peerId),
}

/** A volume grant ("loan" in formats). Without `scope`, it covers the whole volume until it expires. */
const grantFields = { ...signedFields, scope: shape.optional(scopeShape) }
export const volumeGrantShape = shape.record(grantFields)
export type VolumeGrant = ShapeOf<typeof volumeGrantShape>

/** A grant plus the key of an encrypted volume, as sent to workers. Catalog replicas see only the grant. */
export const keyedVolumeGrantShape = shape.record({ ...grantFields, key: shape.optional(exactBytes(32)) })
export type KeyedVolumeGrant = ShapeOf<typeof keyedVolumeGrantShape>

/**
 * The signed body `{ volume, ends }`, with which its holder can end a grant but not use it. A job's controller gets it,
 * because it may be unable to read the job.
 */
export const grantEndShape = shape.record({ ...signedFields, ends: grantIdShape })
export type GrantEnd = ShapeOf<typeof grantEndShape>

export function volumeGrantOf(
  { statement: { atMs, nonce }, signature, login }: SignedStatement,
  volume: string,
): Omit<VolumeGrant, 'scope'> {
  return { volume, atMs, nonce, signature, ...(login && { login }) }
}

/** Returns whether the member signed this grant, or this end of one, for the grid with the fingerprint `vo`. */
export function verifyVolumeGrant(
  member: PeerId,
  { volume, scope, ends, atMs, nonce, signature, login = member }: VolumeGrant & Partial<GrantEnd>,
  { vo, crypto }: { readonly vo: string; readonly crypto: Pick<Crypto, 'verify'> },
): boolean {
  const body = { volume, ...(scope && { scope }), ...(ends !== undefined && { ends }) } as Plain
  const signed = statementToSign(vo, { action: VOLUME_GRANT_ACTION, body, atMs, nonce })
  return crypto.verify(login, STATEMENT_CONTEXT, signed, signature)
}

/** How long a grant is valid without a renewal. It has to cover a job's time in the queue as well as its run time. */
export const VOLUME_GRANT_MS = 30 * 86_400_000

/** A node's use of a volume on a member's behalf. */
export interface GrantUse {
  readonly member: PeerId
  readonly volume: string
  readonly node: PeerId
  /** The id in the grant's scope, if it has one. */
  readonly grantId?: string | undefined
}

/** Renews the expired grants of services. A renewal proves that one node still runs a copy, and is opaque to volumes. */
export interface GrantRenewer {
  /** Resolves to undefined if this node runs no service of that member with that volume. */
  renew(use: GrantUse): Promise<Uint8Array | undefined>
  /** Returns whether a renewal is valid now. Throws if the member's signature no longer counts. */
  verify(renewal: Uint8Array, use: GrantUse): boolean
}
