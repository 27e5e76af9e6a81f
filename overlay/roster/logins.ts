import { shape, type Crypto, type PeerId, type Plain, type ShapeOf } from '../env/index.ts'
import { fromBase64url } from '../vo/index.ts'

/**
 * The statements with which a member gets more keys. A session registers a `credential`: an SSH key, or the key that a
 * login ticket's secret derives. The credential signs a new machine's key, and a node, the witness, records that as a
 * `login`. No private key or secret ever reaches the witness. See docs/design/trust.md#logins.
 */

/** The context in which a credential agrees to belong to a member. */
export const CREDENTIAL_CONTEXT = 'roost/credential/1'
/** The context in which a credential signs a new key. */
export const LOGIN_CONTEXT = 'roost/login/1'
/** The context in which the new key, and the node that becomes the member's, agree to a login. */
export const CLAIM_CONTEXT = 'roost/login/claim/1'

const time = shape.integer(0, 8e15)
const statementId = shape.text(43)
/** A peer id, or the `SHA256:` fingerprint of an SSH key. */
const credentialKey = shape.text(64)
/** A credential's signature in base64url. The limit fits an RSA key of 16,384 bits. */
const proof = shape.text(6_144)
const signature = shape.text(86)

const permitFields = { credential: credentialKey, key: shape.peerId, expiresAtMs: shape.optional(time), proof }
/** A credential's permission for one key to log in at one witness. */
export const loginPermitShape = shape.record(permitFields)
export type LoginPermit = ShapeOf<typeof loginPermitShape>

const claimFields = {
  ...permitFields,
  node: shape.peerId,
  nodeName: shape.text(256),
  /** The Unix account, for display. */
  account: shape.text(64),
  keyProof: signature,
  /** Present if the member becomes an owner of the node, which a guest does not. */
  nodeProof: shape.optional(signature),
}
export const loginClaimShape = shape.record(claimFields)
export type LoginClaim = ShapeOf<typeof loginClaimShape>

export const loginActs = {
  credential: shape.record({
    member: shape.peerId,
    key: credentialKey,
    name: shape.text(128),
    /** Without it, anyone could register another person's public key and capture their logins. */
    proof,
    /** Present for a login ticket, which only this witness redeems, and only once. */
    ticket: shape.optional(shape.record({ witness: shape.peerId, expiresAtMs: time })),
  }),
  /** Signed by the witness, in the log of the `credential` statement `under`. */
  login: shape.record({ ...claimFields, under: statementId }),
  logout: shape.record({
    member: shape.peerId,
    /** The keys of sessions and the statement ids of credentials. */
    ends: shape.list(shape.text(64), 1_024),
    /** The heads of their logs. Only they and their predecessors stay valid. */
    keep: shape.list(statementId, 1_024),
    /** Machines of the member that leave the grid too. */
    nodes: shape.list(shape.peerId, 1_024),
  }),
}
export type CredentialFields = ShapeOf<typeof loginActs.credential>

interface Verifier {
  readonly fingerprint: string
  readonly crypto: Pick<Crypto, 'verify'>
}

/** Returns the value to sign under `CREDENTIAL_CONTEXT`. */
export function credentialToSign(
  fingerprint: string,
  { member, ticket }: Pick<CredentialFields, 'member' | 'ticket'>,
): Plain {
  return [fingerprint, member, ticket?.witness ?? null]
}

/** Returns the value to sign under `LOGIN_CONTEXT`. */
export function permitToSign(
  fingerprint: string,
  witness: PeerId,
  { key, expiresAtMs }: Pick<LoginPermit, 'key' | 'expiresAtMs'>,
): Plain {
  return [fingerprint, witness, key, expiresAtMs ?? null]
}

/** Returns the value to sign under `CLAIM_CONTEXT`. */
export function claimToSign(
  fingerprint: string,
  { credential, key, node, nodeName, account }: Omit<LoginClaim, 'keyProof'>,
): Plain {
  return [fingerprint, credential, key, node, nodeName, account]
}

export function isProvenCredential(credential: CredentialFields, { fingerprint, crypto }: Verifier): boolean {
  return crypto.verify(
    credential.key,
    CREDENTIAL_CONTEXT,
    credentialToSign(fingerprint, credential),
    decoded(credential.proof),
  )
}

/** Returns whether a login has all its signatures, and a witness that its credential allows. */
export function isProvenLogin(
  claim: LoginClaim,
  credential: CredentialFields,
  witness: PeerId,
  { fingerprint, crypto }: Verifier,
): boolean {
  const claimed = claimToSign(fingerprint, claim)
  return (
    claim.credential === credential.key &&
    (credential.ticket?.witness ?? witness) === witness &&
    crypto.verify(credential.key, LOGIN_CONTEXT, permitToSign(fingerprint, witness, claim), decoded(claim.proof)) &&
    crypto.verify(claim.key, CLAIM_CONTEXT, claimed, decoded(claim.keyProof)) &&
    (claim.nodeProof === undefined || crypto.verify(claim.node, CLAIM_CONTEXT, claimed, decoded(claim.nodeProof)))
  )
}

function decoded(text: string): Uint8Array {
  return fromBase64url(text) ?? new Uint8Array()
}
