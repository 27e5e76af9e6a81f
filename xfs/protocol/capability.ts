import { RoostError, shape, type Crypto, type PeerId, type ShapeOf } from '../../overlay/index.ts'
import type { ObjectName, VolumeId } from './objects.ts'

/**
 * The word of a volume's catalog that a node may use its objects for a while. An object is named by the hash of what it holds, which is as good as a
 * key: only the catalog tells it, and only to those who may read the file. So a capability is of the volume and not of each file, and a node asks
 * for one once in a while.
 */
export const capabilityShape = shape.record({
  volume: shape.text(64),
  right: shape.oneOf('read', 'write'),
  /** The node that may. */
  holder: shape.peerId,
  /** Unix time. */
  untilMs: shape.integer(),
  /** The volume's, which grows when all that were given before are revoked; absent where none ever were. */
  epoch: shape.optional(shape.integer(1)),
  /** The member of the catalog that says so. */
  signer: shape.peerId,
  signature: shape.bytes(64),
})
export type Capability = ShapeOf<typeof capabilityShape>

/** Longer asks the catalog less often, and lets a node that was thrown out go on for longer. */
export const CAPABILITY_MS = 10 * 60_000
/** How far clocks may be apart. */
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

/** `DENIED` where it does not let this node do that now; whether its signer speaks for the volume is another question. */
export function checkCapability(
  { signature, ...granted }: Capability,
  wanted: { readonly caller: PeerId; readonly name: ObjectName; readonly right: Capability['right'] },
  { wallMs, crypto }: { readonly wallMs: number; readonly crypto: Pick<Crypto, 'verify'> },
): void {
  const fault = faultOf(granted, wanted, wallMs)
  if (fault !== undefined) throw denied(wanted.name.volume, fault)
  if (!crypto.verify(granted.signer, CONTEXT, granted, signature))
    throw denied(wanted.name.volume, 'its signature is wrong')
}

export function denied(volume: VolumeId, fault: string): RoostError {
  return new RoostError('DENIED', `this capability is not taken for objects of ${volume}: ${fault}`)
}

function faultOf(
  { volume, right, holder, untilMs }: Omit<Capability, 'signature'>,
  wanted: { readonly caller: PeerId; readonly name: ObjectName; readonly right: Capability['right'] },
  wallMs: number,
): string | undefined {
  if (volume !== wanted.name.volume) return 'it is for another volume'
  if (holder !== wanted.caller) return 'it was given to another node'
  if (right === 'read' && wanted.right === 'write') return 'it is for reading'
  if (untilMs + CLOCKS_APART_MS < wallMs) return 'it has expired'
  return undefined
}
