import { shape } from '../env/index.ts'
import type { Crypto, PeerId, ShapeOf } from '../env/index.ts'
import { exactBytes } from './shapes.ts'
import { NONCE_BYTES, STATEMENT_CONTEXT, statementToSign, type SignedStatement } from './statement.ts'

/**
 * The action that a member signs, with the body `{ volume }`, to let a job use a volume on their behalf. The job's
 * nodes are not known yet, so the grant is a bearer token: give it only to the nodes that run the job.
 */
export const VOLUME_GRANT_ACTION = 'fs.lend'

/** A volume grant ("loan" in formats): the signed request, without the fields that the verifier already knows. */
const grantFields = {
  volume: shape.text(64),
  atMs: shape.integer(),
  nonce: exactBytes(NONCE_BYTES),
  signature: exactBytes(64),
  /** The signing key, if it is not the member's first. The verifier must check that it is theirs. */
  login: shape.optional(shape.peerId),
}
export const volumeGrantShape = shape.record(grantFields)
export type VolumeGrant = ShapeOf<typeof volumeGrantShape>

/** A grant plus the key of an encrypted volume, as sent to workers. Catalog replicas see only the grant. */
export const keyedVolumeGrantShape = shape.record({ ...grantFields, key: shape.optional(exactBytes(32)) })
export type KeyedVolumeGrant = ShapeOf<typeof keyedVolumeGrantShape>

export function volumeGrantOf(
  { statement: { atMs, nonce }, signature, login }: SignedStatement,
  volume: string,
): VolumeGrant {
  return { volume, atMs, nonce, signature, ...(login && { login }) }
}

/** Returns whether the member signed this grant for the grid with the fingerprint `vo`. */
export function verifyVolumeGrant(
  member: PeerId,
  { volume, signature, login = member, ...fields }: VolumeGrant,
  { vo, crypto }: { readonly vo: string; readonly crypto: Pick<Crypto, 'verify'> },
): boolean {
  const signed = statementToSign(vo, { action: VOLUME_GRANT_ACTION, body: { volume }, ...fields })
  return crypto.verify(login, STATEMENT_CONTEXT, signed, signature)
}

/** How long a grant is valid without a renewal. It has to cover a job's time in the queue as well as its run time. */
export const VOLUME_GRANT_MS = 30 * 86_400_000

/** A node's use of a volume on a member's behalf. */
export interface GrantUse {
  readonly member: PeerId
  readonly volume: string
  readonly node: PeerId
}

/** Renews the expired grants of services. A renewal proves that one node still runs a copy, and is opaque to volumes. */
export interface GrantRenewer {
  /** Resolves to undefined if this node runs no service of that member with that volume. */
  renew(use: GrantUse): Promise<Uint8Array | undefined>
  /** Returns whether a renewal is valid now. Throws if the member's signature no longer counts. */
  verify(renewal: Uint8Array, use: GrantUse): boolean
}
