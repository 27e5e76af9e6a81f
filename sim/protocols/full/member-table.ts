import type { PeerId, Rng } from '../../../overlay/env/index.ts'
import { type Catalogue, type Entry, HASH_BITS, type Version } from './catalogue.ts'

/** The members whose hashes start with a prefix of `bits` bits. */
export interface Range {
  readonly prefix: number
  readonly bits: number
}

/** How a table differs from a peer's hashes. */
export interface Difference {
  /** The live members that the peer lacks. */
  readonly records: Entry[]
  /** The members that the peer lists as alive, and this table as dead. */
  readonly dead: Entry[]
  readonly wanted: number[]
}

const [UNKNOWN, ALIVE, DEAD] = [0, 1, 2]
/** A summary has about one digest for this many members, and at most 2^`DIGEST_BITS`. */
const BUCKET_SIZE = 16
const DIGEST_BITS = 10
const EVERYONE: Range = { prefix: 0, bits: 0 }

/** One node's list of members and tombstones, with at most one version of each machine. */
export class MemberTable {
  readonly #catalogue: Catalogue
  /** The state of each catalogue entry, by its index. */
  #states = new Uint8Array(0)
  /** The XOR of the live members' hashes in each of the smallest buckets. */
  readonly #digests = new Int32Array(1 << DIGEST_BITS)
  #liveCount = 0

  constructor(catalogue: Catalogue) {
    this.#catalogue = catalogue
  }

  get liveCount(): number {
    return this.#liveCount
  }

  isAlive(entry: Entry): boolean {
    return this.#stateOf(entry) === ALIVE
  }

  /** Returns the version of a machine that this table lists as alive or dead. */
  versionOf(peer: PeerId): Entry | undefined {
    return this.#knownAmong(this.#catalogue.versionsOf(peer))
  }

  /** Adds a record unless the same or a newer version is known. Returns whether it did. */
  add(record: Version): boolean {
    const entry = this.#catalogue.entryOf(record)
    const known = this.#knownAmong(entry.versions)
    if (known !== undefined && known.sequence >= entry.sequence) return false
    if (known !== undefined) this.#set(known, UNKNOWN)
    this.#set(entry, ALIVE)
    return true
  }

  /** Adds a tombstone unless it or a newer version is known. Returns whether it did. */
  markDead(notice: Version): boolean {
    const entry = this.#catalogue.entryOf(notice)
    const known = this.#knownAmong(entry.versions)
    if (this.#stateOf(entry) === DEAD || (known !== undefined && known.sequence > entry.sequence)) return false
    if (known !== undefined) this.#set(known, UNKNOWN)
    this.#set(entry, DEAD)
    return true
  }

  /** Returns the live members in a range, in order of hash. */
  members(range = EVERYONE): Entry[] {
    const { sorted } = this.#catalogue
    const members: Entry[] = []
    const { start, end } = this.#ranksOf(range)
    for (let rank = start; rank < end; rank++) if (this.isAlive(sorted[rank]!)) members.push(sorted[rank]!)
    return members
  }

  /** Returns the first live member of a range that passes a test, starting `share` into the range and wrapping around. */
  firstFrom(range: Range, share: number, isFit: (member: Entry) => boolean): Entry | undefined {
    const { start, end } = this.#ranksOf(range)
    const offset = this.#catalogue.rankOf((range.prefix + share) * 2 ** (HASH_BITS - range.bits)) - start
    for (let step = 0; step < end - start; step++) {
      const entry = this.#catalogue.sorted[start + ((offset + step) % (end - start))]!
      if (this.isAlive(entry) && isFit(entry)) return entry
    }
    return undefined
  }

  /** Returns a uniformly random live member other than `own`, which must be one. */
  pickOther(own: Entry, rng: Rng): Entry | undefined {
    const { sorted } = this.#catalogue
    while (this.#liveCount > 1) {
      const entry = sorted[rng.below(sorted.length)]!
      if (entry !== own && this.isAlive(entry)) return entry
    }
    return undefined
  }

  /** Returns one digest for each bucket. The default number of buckets grows with the table. */
  summary(bits = Math.min(DIGEST_BITS, Math.max(0, Math.round(Math.log2(this.#liveCount / BUCKET_SIZE))))): number[] {
    const digests = new Array<number>(1 << bits).fill(0)
    for (let bucket = 0; bucket < this.#digests.length; bucket++)
      digests[bucket >>> (DIGEST_BITS - bits)]! ^= this.#digests[bucket]!
    return digests
  }

  /** Compares some buckets with a peer's hashes of them. Both lists must be in ascending order. */
  compare(buckets: readonly number[], bits: number, hashes: readonly number[]): Difference {
    const difference: Difference = { records: [], dead: [], wanted: [] }
    let next = 0
    for (const prefix of buckets) {
      const { start, end } = this.#ranksOf({ prefix, bits })
      for (let rank = start; rank < end; rank++) {
        const entry = this.#catalogue.sorted[rank]!
        const state = this.#stateOf(entry)
        if (state === UNKNOWN) continue
        while (next < hashes.length && hashes[next]! < entry.hash) difference.wanted.push(hashes[next++]!)
        const isTheirs = hashes[next] === entry.hash
        if (isTheirs) next++
        if (isTheirs && state === DEAD) difference.dead.push(entry)
        else if (!isTheirs && state === ALIVE) difference.records.push(entry)
      }
    }
    return { ...difference, wanted: difference.wanted.concat(hashes.slice(next)) }
  }

  #ranksOf({ prefix, bits }: Range): { readonly start: number; readonly end: number } {
    const width = 2 ** (HASH_BITS - bits)
    return { start: this.#catalogue.rankOf(prefix * width), end: this.#catalogue.rankOf((prefix + 1) * width) }
  }

  #knownAmong(versions: readonly Entry[]): Entry | undefined {
    for (const version of versions) if (this.#stateOf(version) !== UNKNOWN) return version
    return undefined
  }

  #stateOf({ index }: Entry): number {
    return index < this.#states.length ? this.#states[index]! : UNKNOWN
  }

  #set(entry: Entry, state: number): void {
    if (entry.index >= this.#states.length) {
      const states = new Uint8Array(Math.ceil(1.25 * this.#catalogue.sorted.length))
      states.set(this.#states)
      this.#states = states
    }
    if (this.isAlive(entry) !== (state === ALIVE)) {
      this.#digests[entry.hash >>> (HASH_BITS - DIGEST_BITS)]! ^= entry.hash
      this.#liveCount += state === ALIVE ? 1 : -1
    }
    this.#states[entry.index] = state
  }
}
