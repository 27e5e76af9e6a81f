import { hashOf, isNewer, keyOf, peerKey, type Descriptor } from '../descriptor/index.ts'
import type { Holder, Interning, PeerId, Rng } from '../env/index.ts'
import { Block, placeOf } from './block.ts'
import { BUCKET_COUNT } from './messages.ts'

/**
 * The descriptors of everyone in one cell, and digests of them that two members compare cheaply. They stand in the order of their places
 * (`placeOf`: the bits that lead differ in every kind of cell), in as many blocks as there are buckets, by the leading bits. A bucket's digest is
 * the exclusive-or of its members' hashes (a flat Merkle tree). News is handed on by parts of the same order.
 */
export class Cell implements Holder {
  readonly #blocks: Block[] = new Array<Block>(BUCKET_COUNT).fill(Block.EMPTY)
  readonly #pool: Interning<Block> | undefined
  #count = 0
  /** A bit for each of the 32 buckets whose block the pool has not seen. */
  #unshared = 0

  /** Cells with the same `pool` share what they have in common. */
  constructor(pool?: Interning<Block>) {
    this.#pool = pool
  }

  get count(): number {
    return this.#count
  }

  get(peer: PeerId): Descriptor | undefined {
    const key = peerKey(peer)
    const block = this.#blocks[bucketOf(key)]!
    const index = block.seek(peer, key)
    return index < 0 ? undefined : block.held[index]
  }

  /** In an order that says nothing. */
  descriptors(): readonly Descriptor[] {
    return this.partAt(0, 0)
  }

  /** Any, each as likely; undefined where there is none. */
  pick(rng: Rng): Descriptor | undefined {
    if (this.#count === 0) return undefined
    let index = rng.below(this.#count)
    for (const { held } of this.#blocks) {
      if (index < held.length) return held[index]
      index -= held.length
    }
    return undefined
  }

  /** Keeps a descriptor unless it is no news. */
  put(descriptor: Descriptor): 'new' | 'newer' | 'old' {
    const key = keyOf(descriptor)
    const bucket = bucketOf(key)
    const block = this.#blocks[bucket]!
    const index = block.seek(descriptor.peer, key)
    if (index < 0) {
      this.#set(bucket, block.with(~index, descriptor))
      return 'new'
    }
    if (!isNewer(descriptor, block.held[index])) return 'old'
    this.#set(bucket, block.renewed(index, descriptor))
    return 'newer'
  }

  /** Whether `put` would say that it is old. */
  hasHeard(descriptor: Descriptor): boolean {
    const key = keyOf(descriptor)
    const block = this.#blocks[bucketOf(key)]!
    const index = block.seek(descriptor.peer, key)
    return index >= 0 && !isNewer(descriptor, block.held[index])
  }

  remove(peer: PeerId): Descriptor | undefined {
    const key = peerKey(peer)
    const bucket = bucketOf(key)
    const block = this.#blocks[bucket]!
    const index = block.seek(peer, key)
    if (index < 0) return undefined
    this.#set(bucket, block.without(index))
    return block.held[index]
  }

  /** Those for which `stays` is false go, and are returned. */
  keepOnly(stays: (descriptor: Descriptor) => boolean): Descriptor[] {
    const gone: Descriptor[] = []
    const judge = (descriptor: Descriptor): boolean => {
      const isStaying = stays(descriptor)
      if (!isStaying) gone.push(descriptor)
      return isStaying
    }
    for (const [bucket, block] of this.#blocks.entries()) this.#set(bucket, block.only(judge))
    return gone
  }

  /** Holds from now on whom the other does. */
  become(other: Cell): void {
    for (const [bucket, block] of other.#blocks.entries()) this.#set(bucket, block)
  }

  /** A cell of those for which `belongs` holds. */
  part(belongs: (descriptor: Descriptor) => boolean): Cell {
    const part = new Cell()
    for (const [bucket, block] of this.#blocks.entries()) part.#set(bucket, block.only(belongs))
    return part
  }

  /** How many members stand before the peer, or would. */
  rankOf(peer: PeerId): number {
    const key = peerKey(peer)
    const own = bucketOf(key)
    const index = this.#blocks[own]!.seek(peer, key)
    let rank = index < 0 ? ~index : index
    for (let bucket = 0; bucket < own; bucket++) rank += this.#blocks[bucket]!.count
    return rank
  }

  /** How many members stand between the two, in the order of the cell taken as a ring; either may be missing. */
  distance(one: PeerId, other: PeerId): number {
    const apart = Math.abs(this.rankOf(one) - this.rankOf(other))
    return Math.min(apart, this.#count - apart)
  }

  // The cell in parts, by the leading bits of places.

  /** How many parts of `bits` leading bits there are: so that there are about as many as members in each. */
  get partBits(): number {
    return Math.min(BUCKET_BITS, Math.round(Math.log2(this.#count) / 2))
  }

  /** The members whose places begin with these bits. */
  partAt(part: number, bits: number): Descriptor[] {
    if (bits > BUCKET_BITS) return this.#pieceAt(part, bits)
    const members: Descriptor[] = []
    const end = (part + 1) << (BUCKET_BITS - bits)
    for (let bucket = part << (BUCKET_BITS - bits); bucket < end; bucket++)
      for (const descriptor of this.#blocks[bucket]!.held) members.push(descriptor)
    return members
  }

  /** The members in the part of a node with this key. */
  partOf(key: number, bits: number): Descriptor[] {
    return this.partAt(leadingBits(placeOf(key), bits), bits)
  }

  /** The same of a part of a bucket: nobody tells news of so few, but some say that they did. */
  #pieceAt(piece: number, bits: number): Descriptor[] {
    const { held } = this.#blocks[piece >>> (bits - BUCKET_BITS)]!
    return held.filter((member) => leadingBits(placeOf(keyOf(member)), bits) === piece)
  }

  // Digests.

  /** One digest for each bucket, as whole numbers of 32 bits with sign. */
  summary(): number[] {
    return this.#blocks.map(({ digest }) => digest)
  }

  /** Buckets in which somebody with this summary holds something else. */
  differing(summary: readonly number[]): number[] {
    const buckets: number[] = []
    for (let bucket = 0; bucket < BUCKET_COUNT; bucket++)
      if (this.#blocks[bucket]!.digest !== summary[bucket]) buckets.push(bucket)
    return buckets
  }

  /** The hash of each member in these buckets. */
  hashesIn(buckets: readonly number[]): number[] {
    const hashes: number[] = []
    for (const bucket of buckets) for (const member of this.#blocks[bucket]!.held) hashes.push(hashOf(member))
    return hashes
  }

  /** Against the hashes that another holds in these buckets: what is only here, and the hashes that are only there. */
  compare(buckets: readonly number[], hashes: readonly number[]): { ours: Descriptor[]; theirs: number[] } {
    const theirs = new Set(hashes)
    const ours: Descriptor[] = []
    for (const bucket of new Set(buckets))
      for (const member of this.#blocks[bucket]!.held) if (!theirs.delete(hashOf(member))) ours.push(member)
    return { ours, theirs: [...theirs] }
  }

  /** Those whose hashes are wanted. */
  withHashes(hashes: readonly number[]): Descriptor[] {
    const wanted = new Set(hashes)
    return this.descriptors().filter((member) => wanted.has(hashOf(member)))
  }

  /** Shows the pool all blocks once more: see `Interning.one`. */
  shareAgain(): void {
    if (this.#pool === undefined) return
    this.#unshared = ALL_BUCKETS
    this.share()
  }

  share(): void {
    for (let left = this.#unshared; left !== 0; left &= left - 1) {
      const bucket = 31 - Math.clz32(left & -left)
      this.#blocks[bucket] = this.#pool!.one(this.#blocks[bucket]!)
    }
    this.#unshared = 0
  }

  #set(bucket: number, block: Block): void {
    const before = this.#blocks[bucket]!
    if (block === before) return
    this.#blocks[bucket] = block
    this.#unshared |= 1 << bucket
    this.#pool?.noteChange(this)
    this.#count += block.count - before.count
  }
}

const BUCKET_BITS = Math.log2(BUCKET_COUNT)
const ALL_BUCKETS = ~0

function bucketOf(key: number): number {
  return leadingBits(placeOf(key), BUCKET_BITS)
}

/** Places are whole numbers with sign: the lowest comes first. */
function leadingBits(place: number, bits: number): number {
  return bits === 0 ? 0 : (place ^ SIGN) >>> (32 - bits)
}

const SIGN = 0x8000_0000 | 0
