import { HashBag, type Interning, type PeerId } from '../env/index.ts'
import { BUCKET_COUNT } from './messages.ts'
import { Slice, type RegistrationFilter } from './slice.ts'
import { mixed, type Terms } from './terms.ts'
import type { VerifiedRegistration } from './registration.ts'

/**
 * A cell's registrations, with digests for anti-entropy. They are stored in slices, sorted by the start of their term.
 * All terms are equally long, so the current registrations form a contiguous range.
 */
export class RegistrationTable {
  readonly #terms: Terms
  readonly #sliceMs: number
  readonly #countMax: number
  readonly #pool: Interning<Slice> | undefined
  /** The slices in time order. `#numbers` holds the number of each one's time interval. */
  readonly #slices: Slice[] = []
  readonly #numbers: number[] = []
  #count = 0

  /** Tables with the same `slices` pool share identical slices. */
  constructor(terms: Terms, options: { readonly countMax: number; readonly slices?: Interning<Slice> | undefined }) {
    this.#terms = terms
    this.#sliceMs = Math.ceil(terms.termMs / SLICES_PER_TERM)
    this.#countMax = options.countMax
    this.#pool = options.slices
  }

  get count(): number {
    return this.#count
  }

  /** Returns the registration at an index below `count`. */
  at(index: number): VerifiedRegistration | undefined {
    let left = index
    for (const slice of this.#slices) {
      if (left < slice.count) return slice.at(left)
      left -= slice.count
    }
    return undefined
  }

  /** Iterates over all registrations in order, or over the range [start, end). */
  forEach(look: (registration: VerifiedRegistration) => void, range = { start: 0, end: this.#count }): void {
    this.forEachRanked(look, range, 0, Infinity)
  }

  /** Iterates over the registrations in a range whose rank, a signed 32-bit hash keyed by `secret`, is below a limit. */
  forEachRanked(
    look: (registration: VerifiedRegistration, rank: number) => void,
    { start, end }: { readonly start: number; readonly end: number },
    secret: number,
    rankLimit: number,
  ): void {
    let before = 0
    for (const slice of this.#slices) {
      const stop = Math.min(end - before, slice.count)
      for (let index = Math.max(start - before, 0); index < stop; index++) {
        const rank = mixed(slice.hashAt(index), secret)
        if (rank < rankLimit) look(slice.at(index), rank)
      }
      before += slice.count
    }
  }

  /** Returns the range [start, end) of the registrations whose term is current. */
  currentRange(wallMs: number): { readonly start: number; readonly end: number } {
    const { termMs } = this.#terms
    return { start: this.#startingAfter(wallMs - termMs), end: this.#startingAfter(wallMs) }
  }

  has(peer: PeerId, key: number, term: number): boolean {
    const startMs = this.#terms.startMs(key, term)
    const number = this.#numberAt(startMs)
    const place = this.#placeOf(number)
    return place >= 0 && this.#slices[place]!.seek(peer, this.#relativeMs(startMs, number)) >= 0
  }

  put(registration: VerifiedRegistration): 'new' | 'old' | 'full' {
    const startMs = this.#terms.startMs(registration.key, registration.term)
    const number = this.#numberAt(startMs)
    const relativeMs = this.#relativeMs(startMs, number)
    let place = this.#placeOf(number)
    const slice = place < 0 ? Slice.EMPTY : this.#slices[place]!
    const index = slice.seek(registration.descriptor.peer, relativeMs)
    if (index >= 0) return 'old'
    if (this.#count >= this.#countMax) return 'full'
    if (place < 0) {
      place = ~place
      this.#slices.splice(place, 0, slice)
      this.#numbers.splice(place, 0, number)
    }
    this.#set(place, slice.with(~index, relativeMs, registration))
    return 'new'
  }

  /** Replaces the contents with those of another table. */
  become(other: RegistrationTable): void {
    this.#slices.splice(0, Infinity, ...other.#slices)
    this.#numbers.splice(0, Infinity, ...other.#numbers)
    this.#count = other.#count
  }

  /** Interns all slices; see `Interning.intern`. */
  shareAgain(): void {
    const pool = this.#pool
    if (pool !== undefined)
      for (const [place, slice] of this.#slices.entries()) this.#slices[place] = pool.intern(slice)
  }

  /** Removes the registrations whose term has ended. */
  dropExpired(wallMs: number): void {
    const endMs = wallMs - this.#terms.termMs
    for (let isOver = true; isOver && this.#count > 0;) {
      const slice = this.#slices[0]!
      const index = this.#startingAfterIn(0, endMs)
      isOver = index === slice.count
      if (index > 0)
        this.#set(
          0,
          slice.only((at) => at >= index),
        )
    }
  }

  /** Removes the registrations that fail the filter. */
  keepOnly(stays: RegistrationFilter): void {
    for (let place = this.#slices.length - 1; place >= 0; place--) {
      const slice = this.#slices[place]!
      this.#set(
        place,
        slice.only((index) => passes(slice, index, stays)),
      )
    }
  }

  /** Returns, for each bucket, the XOR of the hashes that pass the filter. */
  summary(filter?: RegistrationFilter): number[] {
    const digests = new Array<number>(BUCKET_COUNT).fill(0)
    for (const slice of this.#slices)
      for (let index = 0; index < slice.count; index++) {
        const hash = slice.hashAt(index)
        if (passes(slice, index, filter)) digests[bucketOf(hash)]! ^= hash
      }
    return digests
  }

  /** Returns the filtered hashes of each bucket whose digest differs from a peer's. */
  differing(digests: readonly number[], filter?: RegistrationFilter): ReadonlyMap<number, readonly number[]> {
    const hashes = new Map<number, number[]>()
    const lists = this.summary(filter).map((digest, bucket): number[] | undefined =>
      digest === digests[bucket] ? undefined : [],
    )
    lists.forEach((list, bucket) => list && hashes.set(bucket, list))
    for (const slice of this.#slices)
      for (let index = 0; index < slice.count; index++) {
        const hash = slice.hashAt(index)
        if (passes(slice, index, filter)) lists[bucketOf(hash)]?.push(hash)
      }
    return hashes
  }

  /**
   * Compares buckets with a peer's hashes. Returns the registrations that only this side has, and the hashes that only
   * the peer has.
   */
  compare(
    buckets: readonly number[],
    hashes: readonly number[],
    filter?: RegistrationFilter,
  ): { readonly ours: VerifiedRegistration[]; readonly theirs: number[] } {
    const mask = buckets.reduce((sum, bucket) => sum | (1 << bucket), 0)
    const theirs = new HashBag(hashes)
    const ours: VerifiedRegistration[] = []
    for (const slice of this.#slices)
      for (let index = 0; index < slice.count; index++) {
        const hash = slice.hashAt(index)
        if (mask & (1 << bucketOf(hash)) && !theirs.take(hash) && passes(slice, index, filter))
          ours.push(slice.at(index))
      }
    return { ours, theirs: theirs.rest() }
  }

  withHashes(hashes: readonly number[]): VerifiedRegistration[] {
    const wanted = new HashBag(hashes)
    const found: VerifiedRegistration[] = []
    for (const slice of this.#slices)
      for (let index = 0; index < slice.count; index++)
        if (wanted.take(slice.hashAt(index))) found.push(slice.at(index))
    return found
  }

  /** Returns the index of the first registration whose term starts after `wallMs`. */
  #startingAfter(wallMs: number): number {
    const number = this.#numberAt(wallMs)
    let count = 0
    for (let place = 0; place < this.#slices.length && this.#numbers[place]! <= number; place++)
      count += this.#startingAfterIn(place, wallMs)
    return count
  }

  #startingAfterIn(place: number, wallMs: number): number {
    const slice = this.#slices[place]!
    const relativeMs = wallMs - this.#numbers[place]! * this.#sliceMs
    return relativeMs >= this.#sliceMs ? slice.count : slice.startingAfter(relativeMs)
  }

  #numberAt(wallMs: number): number {
    return Math.floor(wallMs / this.#sliceMs)
  }

  #relativeMs(startMs: number, number: number): number {
    return (startMs - number * this.#sliceMs) | 0
  }

  /**
   * Returns a slice's index, or the complement of its insertion point. Searches from the end, where most changes are.
   */
  #placeOf(number: number): number {
    let place = this.#numbers.length
    while (place > 0 && this.#numbers[place - 1]! >= number) place--
    return this.#numbers[place] === number ? place : ~place
  }

  #set(place: number, slice: Slice): void {
    const before = this.#slices[place]!
    if (slice === before) return
    this.#count += slice.count - before.count
    if (slice.count > 0) this.#slices[place] = slice
    else {
      this.#slices.splice(place, 1)
      this.#numbers.splice(place, 1)
    }
  }
}

function passes(slice: Slice, index: number, filter: RegistrationFilter | undefined): boolean {
  return filter === undefined || filter(slice.at(index).key, slice.at(index).term)
}

function bucketOf(hash: number): number {
  return hash >>> BUCKET_SHIFT
}

/** The number of time slices into which a term's registrations are divided. A change then copies about 5% of them. */
const SLICES_PER_TERM = 16
const BUCKET_SHIFT = 32 - Math.log2(BUCKET_COUNT)
