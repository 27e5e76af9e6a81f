import { shape, type Crypto, type PeerId, type Plain } from '../../../overlay/index.ts'

/**
 * An origin's signed list of the nodes that may control its jobs. The user signs a job for the origin, and the origin
 * signs for these nodes. A worker needs no other proof before it starts or stops a unit.
 *
 * The wire and disk formats call a delegation `mandate`, the origin `home`, and the listed replicas `holders`.
 */
export interface Delegation {
  /** The origin: the node at which the jobs were submitted, and the signer. */
  readonly home: PeerId
  readonly holders: readonly PeerId[]
  readonly signature: Uint8Array
}

/** The maximum number of voters that a Raft group can have. */
export const REPLICAS_COUNT_MAX = 7

const CONTEXT = 'roost/aem/mandate/1'
/** The size of an Ed25519 signature (RFC 8032). */
const SIGNATURE_BYTES = 64

/** Signs a delegation for this node's own jobs. */
export function signDelegation(self: PeerId, replicas: readonly PeerId[], crypto: Pick<Crypto, 'sign'>): Delegation {
  return { home: self, holders: replicas, signature: crypto.sign(CONTEXT, signedPart(self, replicas)) }
}

/** Returns whether the delegation is authentic and names this replica. */
export function allows(delegation: Delegation, replica: PeerId, crypto: Pick<Crypto, 'verify'>): boolean {
  const { home: origin, holders: replicas, signature } = delegation
  return replicas.includes(replica) && crypto.verify(origin, CONTEXT, signedPart(origin, replicas), signature)
}

export const delegationShape: shape.Shape<Delegation> = shape.record({
  home: shape.peerId,
  holders: shape.list(shape.peerId, REPLICAS_COUNT_MAX),
  signature: shape.bytes(SIGNATURE_BYTES),
})

function signedPart(origin: PeerId, replicas: readonly PeerId[]): Plain {
  return { home: origin, holders: [...replicas] }
}
