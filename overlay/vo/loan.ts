import { shape } from '../env/index.ts'
import type { Crypto, PeerId, ShapeOf } from '../env/index.ts'
import { exactBytes } from './shapes.ts'
import { NONCE_BYTES, STATEMENT_CONTEXT, statementToSign, type SignedStatement } from './statement.ts'

/**
 * The action that a member signs, with the body `{ volume }`, to let a job use a volume on their behalf. The job's
 * nodes are not known yet, so the grant is a bearer token: give it only to the nodes that run the job.
 */
export const LEND_ACTION = 'fs.lend'

/** A volume grant ("loan" in formats): the signed request, without the fields that the verifier already knows. */
const loan = {
  volume: shape.text(64),
  atMs: shape.integer(),
  nonce: exactBytes(NONCE_BYTES),
  signature: exactBytes(64),
}
export const loanShape = shape.record(loan)
export type Loan = ShapeOf<typeof loanShape>

/** A grant plus the key of an encrypted volume, as sent to workers. Catalog replicas see only the grant. */
export const lentVolumeShape = shape.record({ ...loan, key: shape.optional(exactBytes(32)) })
export type LentVolume = ShapeOf<typeof lentVolumeShape>

export function loanOf({ statement: { atMs, nonce }, signature }: SignedStatement, volume: string): Loan {
  return { volume, atMs, nonce, signature }
}

/** Returns whether the member signed this grant for the grid with the fingerprint `vo`. */
export function isLoanOf(
  member: PeerId,
  { volume, signature, ...said }: Loan,
  { vo, crypto }: { readonly vo: string; readonly crypto: Pick<Crypto, 'verify'> },
): boolean {
  const signed = statementToSign(vo, { action: LEND_ACTION, body: { volume }, ...said })
  return crypto.verify(member, STATEMENT_CONTEXT, signed, signature)
}
