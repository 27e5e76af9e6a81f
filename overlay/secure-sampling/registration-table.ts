import type { Interning, PeerId } from '../env/index.ts'
import { BUCKET_COUNT } from './messages.ts'
import { Slice, type RegistrationFilter } from './slice.ts'
import type { Terms } from './terms.ts'
import type { VerifiedRegistration } from './registration.ts'

/**
 * A cell's registrations, with digests for anti-entropy. They are stored in slices, sorted by the start of their term.
 * All terms are equally long, so the current registrations form a contiguous range.
 */
export class RegistrationTable {
  readonly #terms: Terms
  readonly #countMax: number
  readonly #pool: Interning<Slice> | undefined
  /** The slices in time order. `#numbers` holds the number of each one's time interval. */
  readonly #slices: Slice[] = []
  readonly #numbers: number[] = []
  #count = 0

  /** Tables with the same `slices` pool share identical slices. */
  constructor(terms: Terms, options: { readonly countMax: number; readonly slices?: Interning<Slice> | undefined }) {
    this.#terms = terms
    this.#countMax = options.countMax
    this.#pool = options.slices
  }

  get count(): number {
    return this.#count
  }

  /** Returns the registration at an index below `count`. */
  at(index: number): VerifiedRegistration | undefined {
    let left = index
    for (const { registrations } of this.#slices) {
      if (left < registrations.length) return registrations[left]
      left -= registrations.length
    }
    return undefined
  }

  /** Iterates over all registrations in order, or over the range [start, end). */
  forEach(look: (registration: VerifiedRegistration) => void, { start, end } = { start: 0, end: this.#count }): void {
    let before = 0
    for (const { registrations } of this.#slices) {
      const stop = Math.min(end - before, registrations.length)
      for (let index = Math.max(start - before, 0); index < stop; index++) look(registrations[index]!)
      before += registrations.length
    }
  }

  /** Returns the range [start, end) of the registrations whose term is current. */
  currentRange(wallMs: number): { readonly start: number; readonly end: number } {
    const { termMs } = this.#terms
    return { start: this.#startingAfter(wallMs - termMs), end: this.#startingAfter(wallMs) }
  }

  has(peer: PeerId, key: number, term: number): boolean {
    const place = this.#placeOf(this.#numberOf(key, term))
    return place >= 0 && this.#slices[place]!.seek(peer, key, term, this.#terms) >= 0
  }

  put(registration: VerifiedRegistration): 'new' | 'old' | 'full' {
    const { key, term } = registration
    const number = this.#numberOf(key, term)
    let place = this.#placeOf(number)
    const slice = place < 0 ? EMPTY : this.#slices[place]!
    const index = slice.seek(registration.descriptor.peer, key, term, this.#terms)
    if (index >= 0) return 'old'
    if (this.#count >= this.#countMax) return 'full'
    if (place < 0) {
      place = ~place
      this.#slices.splice(place, 0, EMPTY)
      this.#numbers.splice(place, 0, number)
    }
    this.#set(place, slice.with(~index, registration))
    return 'new'
  }

  /** Replaces the contents with those of another table. */
  become(other: RegistrationTable): void {
    this.#slices.splice(0, Infinity, ...other.#slices)
    this.#numbers.splice(0, Infinity, ...other.#numbers)
    this.#count = other.#count
  }

  /** Interns all slices again; see `Interning.intern`. */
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
      const index = slice.startingAfter(endMs, this.#terms)
      isOver = index === slice.count
      this.#set(0, slice.from(index))
    }
  }

  /** Removes the registrations that fail the filter. */
  keepOnly(stays: RegistrationFilter): void {
    for (let place = this.#slices.length - 1; place >= 0; place--) this.#set(place, this.#slices[place]!.only(stays))
  }

  /** Returns, for each bucket, the XOR of the hashes that pass the filter. */
  summary(filter: RegistrationFilter): number[] {
    const digests = new Array<number>(BUCKET_COUNT).fill(0)
    this.forEach(({ hash, key, term }) => {
      if (filter(key, term)) digests[bucketOf(hash)]! ^= hash
    })
    return digests
  }

  /** Returns the filtered hashes of each bucket whose digest differs from a peer's. */
  differing(digests: readonly number[], filter: RegistrationFilter): ReadonlyMap<number, readonly number[]> {
    const hashes = new Map<number, number[]>()
    for (const [bucket, digest] of this.summary(filter).entries())
      if (digest !== digests[bucket]) hashes.set(bucket, [])
    if (hashes.size === 0) return hashes
    this.forEach(({ hash, key, term }) => {
      const held = hashes.get(bucketOf(hash))
      if (held !== undefined && filter(key, term)) held.push(hash)
    })
    return hashes
  }

  /**
   * Compares buckets with a peer's hashes. Returns the registrations that only this side has, and the hashes that only
   * the peer has.
   */
  compare(
    buckets: readonly number[],
    hashes: readonly number[],
    filter: RegistrationFilter,
  ): { readonly ours: VerifiedRegistration[]; readonly theirs: number[] } {
    const compared = new Set(buckets)
    const theirs = new Set(hashes)
    const ours: VerifiedRegistration[] = []
    this.forEach((registration) => {
      const { hash, key, term } = registration
      if (compared.has(bucketOf(hash)) && !theirs.delete(hash) && filter(key, term)) ours.push(registration)
    })
    return { ours, theirs: [...theirs] }
  }

  withHashes(hashes: readonly number[]): VerifiedRegistration[] {
    const wanted = new Set(hashes)
    const found: VerifiedRegistration[] = []
    this.forEach((registration) => {
      if (wanted.has(registration.hash)) found.push(registration)
    })
    return found
  }

  /** Returns the index of the first registration whose term starts after `wallMs`. */
  #startingAfter(wallMs: number): number {
    const number = this.#numberAt(wallMs)
    let count = 0
    for (let place = 0; place < this.#slices.length && this.#numbers[place]! <= number; place++) {
      const slice = this.#slices[place]!
      count += this.#numbers[place] === number ? slice.startingAfter(wallMs, this.#terms) : slice.count
    }
    return count
  }

  #numberOf(key: number, term: number): number {
    return this.#numberAt(this.#terms.startMs(key, term))
  }

  #numberAt(wallMs: number): number {
    return Math.floor(wallMs / (this.#terms.termMs / SLICES_PER_TERM))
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
    if (slice.count > 0) this.#slices[place] = this.#pool?.intern(slice) ?? slice
    else {
      this.#slices.splice(place, 1)
      this.#numbers.splice(place, 1)
    }
  }
}

function bucketOf(hash: number): number {
  return hash >>> BUCKET_SHIFT
}

const EMPTY = new Slice([])
/** The number of time slices into which a term's registrations are divided. A change then copies about 5% of them. */
const SLICES_PER_TERM = 16
const BUCKET_SHIFT = 32 - Math.log2(BUCKET_COUNT)
