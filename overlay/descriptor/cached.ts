import type { Attributes } from '../attributes/index.ts'
import type { PeerId } from '../env/index.ts'
import type { Descriptor } from './descriptor.ts'

/**
 * A descriptor with cached derived values, shared by all of a node's tables. The caches are private fields, so
 * encoding, comparing and copying ignore them.
 */
export class CachedDescriptor implements Descriptor {
  // The fields that tables read most come first, to share a cache line.
  readonly #key: number
  readonly #hash: number
  /** The first words of the most recent `derivedWord` result, and its key. Fields are faster to reach than a list. */
  #wordsBy: object | undefined
  #word0 = 0
  #word1 = 0
  #word2 = 0
  #word3 = 0
  /** The checker that verified this descriptor, until it sees a newer one. */
  #checkedBy: object | undefined
  /** The key of the most recent `derivedFrom` result. */
  #by: object | undefined
  #derived: unknown
  readonly peer: PeerId
  readonly name: string
  readonly sequence: number
  readonly expiresMs: number
  readonly addresses: readonly string[]
  readonly attributes: Attributes
  readonly signature: Uint8Array
  /** The key of the previous `derivedFrom` result. */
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
    this.#hash = versionHash(this.#key, descriptor.sequence)
  }

  static of(descriptor: Descriptor): CachedDescriptor {
    return #key in descriptor ? (descriptor as CachedDescriptor) : new CachedDescriptor(descriptor)
  }

  static key(descriptor: Descriptor): number {
    return #key in descriptor ? (descriptor as CachedDescriptor).#key : peerKey(descriptor.peer)
  }

  static hash(descriptor: Descriptor): number {
    return #key in descriptor
      ? (descriptor as CachedDescriptor).#hash
      : versionHash(keyOf(descriptor), descriptor.sequence)
  }

  static isCheckedBy(descriptor: Descriptor, by: object): boolean {
    return #key in descriptor && (descriptor as CachedDescriptor).#checkedBy === by
  }

  static noteCheck(descriptor: CachedDescriptor, by: object | undefined): void {
    descriptor.#checkedBy = by
  }

  static word<By extends object>(
    descriptor: Descriptor,
    by: By,
    index: number,
    derive: (by: By, descriptor: Descriptor) => readonly number[],
  ): number {
    if (!(#key in descriptor) || index > 3) return derive(by, descriptor)[index]!
    const held = descriptor as CachedDescriptor
    if (held.#wordsBy !== by) CachedDescriptor.#keepWords(held, by, derive(by, descriptor))
    return index === 0 ? held.#word0 : index === 1 ? held.#word1 : index === 2 ? held.#word2 : held.#word3
  }

  static #keepWords(held: CachedDescriptor, by: object, words: readonly number[]): void {
    held.#wordsBy = by
    held.#word0 = words[0] ?? 0
    held.#word1 = words[1] ?? 0
    held.#word2 = words[2] ?? 0
    held.#word3 = words[3] ?? 0
  }

  static derived<By extends object, Value>(
    descriptor: Descriptor,
    by: By,
    derive: (descriptor: Descriptor, by: By) => Value,
  ): Value {
    if (!(#key in descriptor)) return derive(descriptor, by)
    const held = descriptor as CachedDescriptor
    if (held.#by === by) return held.#derived as Value
    if (held.#byBefore === by) return held.#derivedBefore as Value
    held.#byBefore = held.#by
    held.#derivedBefore = held.#derived
    held.#by = by
    held.#derived = derive(descriptor, by)
    return held.#derived as Value
  }
}

/** Returns the `peerKey` of a descriptor's node. Cached if the descriptor was signed or verified here. */
export function keyOf(descriptor: Descriptor): number {
  return CachedDescriptor.key(descriptor)
}

/** Returns a descriptor's `versionHash`. Cached if the descriptor was signed or verified here. */
export function hashOf(descriptor: Descriptor): number {
  return CachedDescriptor.hash(descriptor)
}

/** Returns whether two descriptors belong to one node. Compares keys first, to avoid loading the id strings. */
export function isSameNode(one: Descriptor, other: Descriptor): boolean {
  return one === other || (keyOf(one) === keyOf(other) && one.peer === other.peer)
}

/**
 * Memoises `derive` on the descriptor for the two most recent values of `by`. Many tables, and in a simulation many
 * nodes, need the same result.
 */
export function derivedFrom<By extends object, Value>(
  descriptor: Descriptor,
  by: By,
  derive: (descriptor: Descriptor, by: By) => Value,
): Value {
  return CachedDescriptor.derived(descriptor, by, derive)
}

/** Returns `derive(by, descriptor)[index]`, a 32-bit integer. It is cached for the most recent value of `by`. */
export const derivedWord = CachedDescriptor.word

/**
 * Hashes a peer id to a uniform signed 32-bit key, using FNV-1a (Fowler, Noll and Vo) and the MurmurHash3 finaliser. It
 * is not cryptographic. Among a million peers, a given one collides with probability 1/4,000.
 */
export function peerKey(peer: PeerId): number {
  const end = peer.length
  const slot =
    ((peer.charCodeAt(end - 1) * 61 + peer.charCodeAt(end - 2)) * 61 + peer.charCodeAt(end - 3)) & (RECENT_COUNT - 1)
  if (recentPeers[slot] !== peer) {
    recentPeers[slot] = peer
    recentKeys[slot] = hashPeer(peer)
  }
  return recentKeys[slot]!
}

/** The size of a direct-mapped cache of keys. Handling one message looks up the same id in several tables. */
const RECENT_COUNT = 2_048
const recentPeers = new Array<PeerId | undefined>(RECENT_COUNT).fill(undefined)
const recentKeys = new Int32Array(RECENT_COUNT)

function hashPeer(peer: PeerId): number {
  let hash = 0x811c9dc5
  for (let index = 0; index < peer.length; index++) hash = Math.imul(hash ^ peer.charCodeAt(index), 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return hash ^ (hash >>> 16)
}

/**
 * Hashes a node's key and sequence number to a signed 32-bit value for anti-entropy. Two versions collide with
 * probability 2^-32.
 */
export function versionHash(key: number, sequence: number): number {
  return mix(mix(key ^ 0x5bd1e995, sequence | 0), Math.floor(sequence / 0x1_0000_0000) | 0)
}

function mix(hash: number, bits: number): number {
  let mixed = Math.imul(hash ^ bits, 0x85ebca6b)
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35)
  return mixed ^ (mixed >>> 16)
}
