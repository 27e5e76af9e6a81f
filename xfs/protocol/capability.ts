import { RoostError, shape, type Crypto, type PeerId, type ShapeOf } from '../../overlay/index.ts'
import type { ObjectName, VolumeId } from './objects.ts'

/**
 * A token, signed by a volume's catalog, that lets one node access the volume's objects for a limited time. An object
 * is named by the hash of its contents, and the catalog reveals that hash only to readers of the file, so the name
 * itself acts as a secret. One capability therefore covers the whole volume, and nodes rarely need a new one.
 */
export const capabilityShape = shape.record({
  volume: shape.text(64),
  right: shape.oneOf('read', 'write'),
  /** The node that is granted access. */
  holder: shape.peerId,
  /** The expiry, in Unix milliseconds. */
  untilMs: shape.integer(),
  /** The volume's revocation counter when the capability was issued. Absent if there has been no revocation. */
  epoch: shape.optional(shape.integer(1)),
  /** The catalog replica that issued the capability. */
  signer: shape.peerId,
  signature: shape.bytes(64),
  /** Lets a store check the signer without the catalog's leader. It is not signed, and counts only for reads. */
  isStale: shape.optional(shape.boolean),
})
export type Capability = ShapeOf<typeof capabilityShape>

/**
 * The lifetime of a capability. A longer one means fewer catalog requests, but a banned node keeps its access for
 * longer.
 */
export const CAPABILITY_MS = 10 * 60_000
/** The tolerated clock skew between nodes. */
export const CLOCKS_APART_MS = 2 * 60_000

const CONTEXT = 'roost/xfs/capability/1'

export type Grant = Pick<Capability, 'volume' | 'right' | 'holder' | 'untilMs' | 'epoch'>

export function signCapability(
  { volume, right, holder, untilMs, epoch }: Grant,
  { self, crypto }: { readonly self: PeerId; readonly crypto: Pick<Crypto, 'sign'> },
): Capability {
  const granted = { volume, right, holder, untilMs, ...(epoch && { epoch }), signer: self }
  return { ...granted, signature: crypto.sign(CONTEXT, granted) }
}

/** Throws `DENIED` unless a capability allows the request now. Does not check that the signer is a catalog replica. */
export function checkCapability(
  { signature, isStale: _isStale, ...granted }: Capability,
  wanted: { readonly caller: PeerId; readonly name: ObjectName; readonly right: Capability['right'] },
  { wallMs, crypto }: { readonly wallMs: number; readonly crypto: Pick<Crypto, 'verify'> },
): void {
  const fault = faultOf(granted, wanted, wallMs)
  if (fault !== undefined) throw denied(wanted.name.volume, fault)
  if (!crypto.verify(granted.signer, CONTEXT, granted, signature))
    throw denied(wanted.name.volume, 'the signature is invalid')
}

/** The fault that a store also reports for a valid capability, briefly, after the catalog's replicas have changed. */
export const UNKNOWN_SIGNER = 'the signer is not a catalog replica'

export function denied(volume: VolumeId, fault: string): RoostError {
  return new RoostError('DENIED', `capability rejected for volume ${volume}: ${fault}`)
}

function faultOf(
  { volume, right, holder, untilMs }: Omit<Capability, 'signature'>,
  wanted: { readonly caller: PeerId; readonly name: ObjectName; readonly right: Capability['right'] },
  wallMs: number,
): string | undefined {
  if (volume !== wanted.name.volume) return 'it is for another volume'
  if (holder !== wanted.caller) return 'it was issued to another node'
  if (right === 'read' && wanted.right === 'write') return 'it is read-only'
  if (untilMs + CLOCKS_APART_MS < wallMs) return 'it has expired'
  return undefined
}
