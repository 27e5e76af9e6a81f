import { shape, type Crypto, type PeerId, type Plain } from '../../../overlay/index.ts'

/**
 * An origin's signed list of the nodes that may control its jobs. The user signs a job for the origin, and the origin
 * signs for these nodes. A worker needs no other proof before it starts or stops a unit.
 *
 * While the origin is away, a listed node can sign a new list, and so can a node on that list. These extensions form a
 * chain, whose last link names the current replicas.
 *
 * The wire and disk formats call a delegation `mandate`, the origin `home`, and the listed replicas `holders`.
 */
export interface Delegation {
  /** The origin: the node at which the jobs were submitted, and the signer. */
  readonly home: PeerId
  /** The replicas that the origin has named. `delegatesOf` returns the current ones. */
  readonly holders: readonly PeerId[]
  readonly signature: Uint8Array
  readonly extensions?: readonly Extension[] | undefined
}

/** A list of replicas, signed by a node that the previous link names. */
export type Extension = {
  readonly signer: PeerId
  readonly holders: readonly PeerId[]
  readonly signature: Uint8Array
}

/** The maximum number of voters that a Raft group can have. */
export const REPLICAS_COUNT_MAX = 7
/** The longest chain. It bounds the cost of a check, and keeps a permit small enough for a volume's catalog. */
export const EXTENSIONS_COUNT_MAX = 16

const CONTEXT = 'roost/aem/mandate/1'
const EXTENSION_CONTEXT = 'roost/aem/mandate-extension/1'
/** The size of an Ed25519 signature (RFC 8032). */
const SIGNATURE_BYTES = 64

/** Signs a delegation for this node's own jobs. */
export function signDelegation(self: PeerId, replicas: readonly PeerId[], crypto: Pick<Crypto, 'sign'>): Delegation {
  return { home: self, holders: replicas, signature: crypto.sign(CONTEXT, signedPart(self, replicas)) }
}

/**
 * Signs new replicas for another node's jobs. The link follows the earliest one that names this node, so the chain grows
 * only when a node that an extension added signs in turn. Returns undefined unless `mayExtend`.
 */
export function extendDelegation(
  delegation: Delegation,
  self: PeerId,
  replicas: readonly PeerId[],
  crypto: Pick<Crypto, 'sign'>,
): Delegation | undefined {
  if (!mayExtend(delegation, self)) return undefined
  const kept = delegation.extensions?.slice(0, depthOf(delegation, self)) ?? []
  const signature = crypto.sign(EXTENSION_CONTEXT, extendedPart(delegation.home, kept.at(-1) ?? delegation, replicas))
  return { ...delegation, extensions: [...kept, { signer: self, holders: replicas, signature }] }
}

/** Returns whether a node is a current replica, and the chain has room for its link. */
export function mayExtend(delegation: Delegation, node: PeerId): boolean {
  return delegatesOf(delegation).includes(node) && depthOf(delegation, node) < EXTENSIONS_COUNT_MAX
}

/** Returns the replicas that a delegation names now, without checking any signature. */
export function delegatesOf(delegation: Delegation | undefined): readonly PeerId[] {
  return (delegation?.extensions?.at(-1) ?? delegation)?.holders ?? []
}

/** Returns whether a delegation names these replicas and no others. */
export function namesExactly(delegation: Delegation, replicas: readonly PeerId[]): boolean {
  const named = delegatesOf(delegation)
  return named.length === replicas.length && replicas.every((peer) => named.includes(peer))
}

/** Returns whether the delegation and all its extensions are authentic, and the last of them names this replica. */
export function allows(delegation: Delegation, replica: PeerId, crypto: Pick<Crypto, 'verify'>): boolean {
  const { home: origin, extensions = [] } = delegation
  if (!delegatesOf(delegation).includes(replica)) return false
  if (!crypto.verify(origin, CONTEXT, signedPart(origin, delegation.holders), delegation.signature)) return false
  return extensions.every(({ signer, holders, signature }, index) => {
    const previous = extensions[index - 1] ?? delegation
    const signed = extendedPart(origin, previous, holders)
    return previous.holders.includes(signer) && crypto.verify(signer, EXTENSION_CONTEXT, signed, signature)
  })
}

const holders = shape.list(shape.peerId, REPLICAS_COUNT_MAX)
export const signatureShape: shape.Shape<Uint8Array> = shape.bytes(SIGNATURE_BYTES)
export const extensionsShape: shape.Shape<readonly Extension[]> = shape.list(
  shape.record({ signer: shape.peerId, holders, signature: signatureShape }),
  EXTENSIONS_COUNT_MAX,
)
export const delegationShape: shape.Shape<Delegation> = shape.record({
  home: shape.peerId,
  holders,
  signature: signatureShape,
  extensions: shape.optional(extensionsShape),
})

/** Returns how many extensions it takes to name a node. */
function depthOf(delegation: Delegation, node: PeerId): number {
  return [delegation, ...(delegation.extensions ?? [])].findIndex((link) => link.holders.includes(node))
}

function signedPart(origin: PeerId, replicas: readonly PeerId[]): Plain {
  return { home: origin, holders: [...replicas] }
}

function extendedPart(origin: PeerId, previous: Delegation | Extension, replicas: readonly PeerId[]): Plain {
  return { home: origin, previous: previous.signature, holders: [...replicas] }
}
