import { isNewer, keyOf, peerKey, type Descriptor } from '../descriptor/index.ts'
import { HashBag, type InternOwner, type Interning, type PeerId, type Rng } from '../env/index.ts'
import { Block, positionOf } from './block.ts'
import { BUCKET_COUNT } from './messages.ts'

/**
 * The descriptors of a cell's members, with digests for anti-entropy. They are sorted by `positionOf` and split by its
 * leading bits into one block per bucket. A bucket's digest is the XOR of its members' hashes (a flat Merkle tree).
 * `Relay` forms its subgroups from the same order.
 */
export class Cell implements InternOwner {
  readonly #blocks: Block[] = new Array<Block>(BUCKET_COUNT).fill(Block.EMPTY)
  readonly #pool: Interning<Block> | undefined
  #count = 0
  /** A bit mask of the buckets whose blocks have not been interned. */
  #unshared = 0

  /** Cells with the same `pool` share identical blocks. */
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
    return index < 0 ? undefined : block.at(index)
  }

  /** Returns all members in no meaningful order. */
  descriptors(): readonly Descriptor[] {
    return this.partAt(0, 0)
  }

  /** Returns a uniformly random member, or undefined if the cell is empty. */
  pick(rng: Rng): Descriptor | undefined {
    if (this.#count === 0) return undefined
    let index = rng.below(this.#count)
    for (const block of this.#blocks) {
      if (index < block.count) return block.at(index)
      index -= block.count
    }
    return undefined
  }

  /** Stores a descriptor unless the same or a newer one is known. */
  put(descriptor: Descriptor): 'new' | 'newer' | 'old' {
    const key = keyOf(descriptor)
    const bucket = bucketOf(key)
    const block = this.#blocks[bucket]!
    const index = block.seek(descriptor.peer, key)
    if (index < 0) {
      this.#set(bucket, block.with(~index, descriptor))
      return 'new'
    }
    if (!isNewer(descriptor, block.at(index))) return 'old'
    this.#set(bucket, block.renewed(index, descriptor))
    return 'newer'
  }

  /** Returns whether the same or a newer descriptor is known. */
  hasHeard(descriptor: Descriptor): boolean {
    const key = keyOf(descriptor)
    const block = this.#blocks[bucketOf(key)]!
    const index = block.seek(descriptor.peer, key)
    return index >= 0 && !isNewer(descriptor, block.at(index))
  }

  remove(peer: PeerId): Descriptor | undefined {
    const key = peerKey(peer)
    const bucket = bucketOf(key)
    const block = this.#blocks[bucket]!
    const index = block.seek(peer, key)
    if (index < 0) return undefined
    this.#set(bucket, block.without(index))
    return block.at(index)
  }

  /** Removes and returns the members that fail the filter. */
  keepOnly(stays: (descriptor: Descriptor) => boolean): Descriptor[] {
    const gone: Descriptor[] = []
    const evaluate = (descriptor: Descriptor): boolean => {
      const isStaying = stays(descriptor)
      if (!isStaying) gone.push(descriptor)
      return isStaying
    }
    for (const [bucket, block] of this.#blocks.entries()) this.#set(bucket, block.only(evaluate))
    return gone
  }

  /** Replaces the members with those of another cell. */
  become(other: Cell): void {
    for (const [bucket, block] of other.#blocks.entries()) this.#set(bucket, block)
  }

  /** Returns a new cell with the members that pass the filter. */
  part(belongs: (descriptor: Descriptor) => boolean): Cell {
    const part = new Cell()
    for (const [bucket, block] of this.#blocks.entries()) part.#set(bucket, block.only(belongs))
    return part
  }

  /** Returns the number of members that sort before the peer, which need not be a member. */
  rankOf(peer: PeerId): number {
    const key = peerKey(peer)
    const own = bucketOf(key)
    const index = this.#blocks[own]!.seek(peer, key)
    let rank = index < 0 ? ~index : index
    for (let bucket = 0; bucket < own; bucket++) rank += this.#blocks[bucket]!.count
    return rank
  }

  /** Returns the distance between two peers in the member order, treated as a ring. Neither needs to be a member. */
  distance(one: PeerId, other: PeerId): number {
    const apart = Math.abs(this.rankOf(one) - this.rankOf(other))
    return Math.min(apart, this.#count - apart)
  }

  /** Returns whether `distance` is at most `limit`. Most pairs are ruled out by the buckets next to the first peer. */
  isWithin(one: PeerId, other: PeerId, limit: number): boolean {
    const bucket = bucketOf(peerKey(one))
    const ahead = (bucketOf(peerKey(other)) - bucket) & (BUCKET_COUNT - 1)
    const isFull = (step: number): boolean => this.#blocks[(bucket + step) & (BUCKET_COUNT - 1)]!.count > limit
    if (ahead > 1 && ahead < BUCKET_COUNT - 1 && isFull(1) && isFull(-1)) return false
    return this.distance(one, other) <= limit
  }

  // Subgroups by position prefix

  /** The prefix length that divides n members into about sqrt(n) subgroups. */
  get partBits(): number {
    return Math.min(BUCKET_BITS, Math.round(Math.log2(this.#count) / 2))
  }

  /** Returns the members whose positions start with these bits. */
  partAt(part: number, bits: number): Descriptor[] {
    if (bits > BUCKET_BITS) return this.#subBucketAt(part, bits)
    const start = part << (BUCKET_BITS - bits)
    const end = (part + 1) << (BUCKET_BITS - bits)
    let count = 0
    for (let bucket = start; bucket < end; bucket++) count += this.#blocks[bucket]!.count
    const members = new Array<Descriptor>(count)
    for (let bucket = start, next = 0; bucket < end; bucket++) {
      const block = this.#blocks[bucket]!
      for (let index = 0; index < block.count; index++) members[next++] = block.at(index)
    }
    return members
  }

  /** Returns the subgroup of the node with this key. */
  partOf(key: number, bits: number): Descriptor[] {
    return this.partAt(leadingBits(positionOf(key), bits), bits)
  }

  /** Returns a subgroup smaller than a bucket. Honest nodes never use one, but a peer's message can ask for it. */
  #subBucketAt(subBucket: number, bits: number): Descriptor[] {
    const held = this.partAt(subBucket >>> (bits - BUCKET_BITS), BUCKET_BITS)
    return held.filter((member) => leadingBits(positionOf(keyOf(member)), bits) === subBucket)
  }

  // Digests.

  /** Returns a signed 32-bit digest for each bucket. */
  summary(): number[] {
    return this.#blocks.map(({ digest }) => digest)
  }

  /** Returns the buckets whose digests differ from a peer's summary. */
  differing(summary: readonly number[]): number[] {
    const buckets: number[] = []
    for (let bucket = 0; bucket < BUCKET_COUNT; bucket++)
      if (this.#blocks[bucket]!.digest !== summary[bucket]) buckets.push(bucket)
    return buckets
  }

  countIn(bucket: number): number {
    return this.#blocks[bucket]!.count
  }

  /** The hash of each member in these buckets. */
  hashesIn(buckets: readonly number[]): number[] {
    const hashes: number[] = []
    for (const bucket of buckets) {
      const block = this.#blocks[bucket]!
      for (let index = 0; index < block.count; index++) hashes.push(block.hashAt(index))
    }
    return hashes
  }

  /**
   * Compares buckets with a peer's hashes. Returns the members that only this side has, and the hashes that only the
   * peer has.
   */
  compare(buckets: readonly number[], hashes: readonly number[]): { ours: Descriptor[]; theirs: number[] } {
    const theirs = new HashBag(hashes)
    const mask = buckets.reduce((sum, bucket) => sum | (1 << bucket), 0)
    return { ours: this.#select(mask, theirs, false), theirs: theirs.rest() }
  }

  /** Returns the members with these hashes. */
  withHashes(hashes: readonly number[]): Descriptor[] {
    return this.#select(ALL_BUCKETS, new HashBag(hashes), true)
  }

  /** Takes the hashes of the buckets in `mask` out of a bag. Returns the members that were in it, or the others. */
  #select(mask: number, bag: HashBag, isInBag: boolean): Descriptor[] {
    const members: Descriptor[] = []
    for (let bucket = 0; bucket < BUCKET_COUNT; bucket++) {
      if ((mask & (1 << bucket)) === 0) continue
      const block = this.#blocks[bucket]!
      for (let index = 0; index < block.count; index++)
        if (bag.take(block.hashAt(index)) === isInBag) members.push(block.at(index))
    }
    return members
  }

  /** Interns all blocks again; see `Interning.intern`. */
  shareAgain(): void {
    if (this.#pool === undefined) return
    this.#unshared = ALL_BUCKETS
    this.share()
  }

  share(): void {
    for (let left = this.#unshared; left !== 0; left &= left - 1) {
      const bucket = 31 - Math.clz32(left & -left)
      this.#blocks[bucket] = this.#pool!.intern(this.#blocks[bucket]!)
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
  return leadingBits(positionOf(key), BUCKET_BITS)
}

/** Returns a position's leading bits, flipping the sign bit to preserve the signed order. */
function leadingBits(place: number, bits: number): number {
  return bits === 0 ? 0 : (place ^ SIGN) >>> (32 - bits)
}

const SIGN = 0x8000_0000 | 0
