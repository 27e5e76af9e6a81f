import { equalAttributes, readAttributes, type Attributes } from '../attributes/index.ts'
import { shape, type PeerId, type Plain, type Runtime } from '../env/index.ts'
import { CachedDescriptor } from './cached.ts'

/**
 * A node's signed description of its addresses and attributes. Peers can forward it but cannot change or forge it. The
 * higher sequence number wins; an honest node never signs two different descriptors with the same number.
 */
export interface Descriptor {
  readonly peer: PeerId
  /** The display name. It is neither unique nor proof of identity. */
  readonly name: string
  /** Increases with each new descriptor of this node, including across restarts. */
  readonly sequence: number
  /** The Unix time at which the descriptor expires. */
  readonly expiresMs: number
  /** Multiaddr texts, best first. */
  readonly addresses: readonly string[]
  /** Static attributes. */
  readonly attributes: Attributes
  /** Covers all other fields, under the context `descriptor`. */
  readonly signature: Uint8Array
}

/** The fields that the node chooses. The others come from its identity and clock. */
export type DescriptorFields = Pick<Descriptor, 'name' | 'sequence' | 'addresses' | 'attributes'>

/**
 * The lifetime of a descriptor. Expiry only removes nodes whose failure membership missed, so it can be long enough to
 * tolerate a badly set clock.
 */
export const DESCRIPTOR_TTL_MS = 24 * 3_600_000
/** The clock skew tolerated for expiry. It only affects clean-up, so it is large enough for a wrong time zone. */
export const DESCRIPTOR_CLOCK_TOLERANCE_MS = DESCRIPTOR_TTL_MS / 2

export const DESCRIPTOR_NAME_CHARS_MAX = 64
export const ADDRESS_COUNT_MAX = 8
export const ADDRESS_CHARS_MAX = 256
/** An upper bound on the encoded size of a valid descriptor, at three bytes per character plus framing. */
export const DESCRIPTOR_BYTES_MAX = 32_768

const SIGNATURE_BYTES_MAX = 64
const CONTEXT = 'descriptor'

/** Validates a node's addresses in a message or file. */
export const readAddresses = shape.list(shape.text(ADDRESS_CHARS_MAX), ADDRESS_COUNT_MAX)

const readName = shape.text(DESCRIPTOR_NAME_CHARS_MAX)

/** Validates a descriptor's structure and size. `DescriptorChecker` verifies the signature. */
export const readDescriptor: shape.Shape<Descriptor> = shape.record({
  peer: shape.peerId,
  name: readName,
  sequence: shape.integer(0),
  expiresMs: shape.integer(0),
  addresses: readAddresses,
  attributes: readAttributes,
  signature: shape.bytes(SIGNATURE_BYTES_MAX),
})

/** Signs a new descriptor for this node. Throws `MESSAGE_MALFORMED` if a field exceeds its limit. */
export function mintDescriptor(fields: DescriptorFields, runtime: Runtime): Descriptor {
  const unsigned = {
    peer: runtime.self,
    name: readName(fields.name, 'name'),
    sequence: fields.sequence,
    expiresMs: Math.round(runtime.wallMs) + DESCRIPTOR_TTL_MS,
    addresses: readAddresses(fields.addresses, 'addresses'),
    attributes: readAttributes(fields.attributes, 'attributes'),
  }
  return new CachedDescriptor({ ...unsigned, signature: runtime.crypto.sign(CONTEXT, unsigned as Plain) })
}

/** The reason for rejecting a descriptor. */
export type DescriptorFault = 'expired' | 'lives-too-long' | 'forged'

/** Returns why a descriptor is invalid, or undefined if it is valid. `DescriptorChecker` adds caching. */
export function checkDescriptor(descriptor: Descriptor, runtime: Runtime): DescriptorFault | undefined {
  const untimely = timeFault(descriptor, runtime.wallMs)
  if (untimely !== undefined) return untimely
  return isAuthentic(descriptor, runtime) ? undefined : 'forged'
}

/** Returns whether a descriptor was signed by its node, however long ago. */
export function isAuthentic(descriptor: Descriptor, { crypto }: Pick<Runtime, 'crypto'>): boolean {
  const { signature, ...unsigned } = descriptor
  return crypto.verify(descriptor.peer, CONTEXT, unsigned as Plain, signature)
}

/** Checks a descriptor's expiry time against the clock. */
export function timeFault(descriptor: Descriptor, wallMs: number): DescriptorFault | undefined {
  if (descriptor.expiresMs + DESCRIPTOR_CLOCK_TOLERANCE_MS <= wallMs) return 'expired'
  if (descriptor.expiresMs - DESCRIPTOR_CLOCK_TOLERANCE_MS > wallMs + DESCRIPTOR_TTL_MS) return 'lives-too-long'
  return undefined
}

/** Returns whether a descriptor is newer than another of the same node, or there is no other. */
export function isNewer(descriptor: Descriptor, than: Descriptor | undefined): boolean {
  return than === undefined || (descriptor !== than && descriptor.sequence > than.sequence)
}

/** Compares all fields of two descriptors, including the signatures. */
export function equalDescriptors(one: Descriptor, other: Descriptor): boolean {
  return (
    one === other ||
    (one.peer === other.peer &&
      one.sequence === other.sequence &&
      one.expiresMs === other.expiresMs &&
      one.name === other.name &&
      equalItems(one.signature, other.signature) &&
      equalItems(one.addresses, other.addresses) &&
      equalAttributes(one.attributes, other.attributes))
  )
}

function equalItems(one: ArrayLike<unknown>, other: ArrayLike<unknown>): boolean {
  if (one.length !== other.length) return false
  for (let index = 0; index < one.length; index++) if (one[index] !== other[index]) return false
  return true
}
