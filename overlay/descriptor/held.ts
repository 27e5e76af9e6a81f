import type { Attributes } from '../attributes/index.ts'
import type { PeerId } from '../env/index.ts'
import type { Descriptor } from './descriptor.ts'

/**
 * A descriptor as a node holds it, once for all of its tables: what its owner said, and beside it, out of sight of whatever
 * encodes, compares or copies it, what has been worked out of that.
 */
export class HeldDescriptor implements Descriptor {
  // What tables ask for stands first, as in one line of memory.
  readonly #key: number
  readonly #hash: number
  /** Whoever verified it, for as long as it is the newest that they know of its node. */
  #checkedBy: object | undefined
  /** What the latest asked for, and who that was. */
  #by: object | undefined
  #derived: unknown
  readonly peer: PeerId
  readonly name: string
  readonly sequence: number
  readonly expiresMs: number
  readonly addresses: readonly string[]
  readonly attributes: Attributes
  readonly signature: Uint8Array
  /** The same of the one before. */
  #byBefore: object | undefined
  #derivedBefore: unknown

  constructor(descriptor: Descriptor) {
    this.peer = descriptor.peer
    this.name = descriptor.name
    this.sequence = descriptor.sequence
    this.expiresMs = descriptor.expiresMs
    this.addresses = descriptor.addresses
    this.attributes = descriptor.attributes
    this.signature = descriptor.signature
    this.#key = peerKey(descriptor.peer)
    this.#hash = wordHash(this.#key, descriptor.sequence)
  }

  static of(descriptor: Descriptor): HeldDescriptor {
    return #key in descriptor ? (descriptor as HeldDescriptor) : new HeldDescriptor(descriptor)
  }

  static key(descriptor: Descriptor): number {
    return #key in descriptor ? (descriptor as HeldDescriptor).#key : peerKey(descriptor.peer)
  }

  static hash(descriptor: Descriptor): number {
    return #key in descriptor ? (descriptor as HeldDescriptor).#hash : wordHash(keyOf(descriptor), descriptor.sequence)
  }

  static isCheckedBy(descriptor: Descriptor, by: object): boolean {
    return #key in descriptor && (descriptor as HeldDescriptor).#checkedBy === by
  }

  static noteCheck(descriptor: HeldDescriptor, by: object | undefined): void {
    descriptor.#checkedBy = by
  }

  static derived<By extends object, Value>(
    descriptor: Descriptor,
    by: By,
    derive: (descriptor: Descriptor, by: By) => Value,
  ): Value {
    if (!(#key in descriptor)) return derive(descriptor, by)
    const held = descriptor as HeldDescriptor
    if (held.#by === by) return held.#derived as Value
    if (held.#byBefore === by) return held.#derivedBefore as Value
    held.#byBefore = held.#by
    held.#derivedBefore = held.#derived
    held.#by = by
    held.#derived = derive(descriptor, by)
    return held.#derived as Value
  }
}

/** `peerKey` of the descriptor's peer, worked out once where the descriptor was minted or checked here. */
export function keyOf(descriptor: Descriptor): number {
  return HeldDescriptor.key(descriptor)
}

/** `wordHash` of the descriptor, worked out as seldom. */
export function hashOf(descriptor: Descriptor): number {
  return HeldDescriptor.hash(descriptor)
}

/** Whether both are words of one node. Keys first: of most the names need not be fetched from memory. */
export function isSameNode(one: Descriptor, other: Descriptor): boolean {
  return one === other || (keyOf(one) === keyOf(other) && one.peer === other.peer)
}

/**
 * What `derive` makes of a descriptor, worked out once for each of the two latest `by`: a descriptor stands in many tables, and in a
 * simulation on many nodes, that all need the same of it.
 */
export function derivedFrom<By extends object, Value>(
  descriptor: Descriptor,
  by: By,
  derive: (descriptor: Descriptor, by: By) => Value,
): Value {
  return HeldDescriptor.derived(descriptor, by, derive)
}

/**
 * 32 bits of a peer id, from -2^31 to 2^31 - 1, each as likely: FNV-1a (Fowler, Noll and Vo) over its characters, finished by the
 * mixing step of MurmurHash3. It spreads; it does not protect. Two peers of a million share one with probability 1/4000 each.
 */
export function peerKey(peer: PeerId): number {
  let hash = 0x811c9dc5
  for (let index = 0; index < peer.length; index++) hash = Math.imul(hash ^ peer.charCodeAt(index), 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return hash ^ (hash >>> 16)
}

/** Stands for a word of a node where two compare what they hold: its key and the sequence number in 32 bits, with sign. Two that differ look alike once in 2^32. */
export function wordHash(key: number, sequence: number): number {
  return mix(mix(key ^ 0x5bd1e995, sequence | 0), Math.floor(sequence / 0x1_0000_0000) | 0)
}

function mix(hash: number, bits: number): number {
  let mixed = Math.imul(hash ^ bits, 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
  return mixed ^ (mixed >>> 16)
}
