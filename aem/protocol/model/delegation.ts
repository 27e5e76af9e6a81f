import { shape, type Crypto, type PeerId, type Plain } from '../../../overlay/index.ts'

/**
 * A home's word, signed by its node, that others may control its jobs in its place. The user signed for the home; the home signs for
 * them: that is all that a node asks of who wants to start or stop a unit.
 */
export interface Delegation {
  /** The node that the jobs were submitted at, and that signs. */
  readonly home: PeerId
  readonly holders: readonly PeerId[]
  readonly signature: Uint8Array
}

/** As many as a replica group has voters. */
export const REPLICAS_COUNT_MAX = 7

const CONTEXT = 'roost/aem/mandate/1'
/** Ed25519 (RFC 8032). */
const SIGNATURE_BYTES = 64

/** Signed by this very node for its own jobs. */
export function signDelegation(self: PeerId, replicas: readonly PeerId[], crypto: Pick<Crypto, 'sign'>): Delegation {
  return { home: self, holders: replicas, signature: crypto.sign(CONTEXT, signedPart(self, replicas)) }
}

/** Whether the home said that this node may control its jobs. */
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
