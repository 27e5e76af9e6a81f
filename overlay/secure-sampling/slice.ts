import type { Interned, PeerId } from '../env/index.ts'
import type { Terms } from './terms.ts'
import type { VerifiedRegistration } from './registration.ts'

/** Selects registrations by node key and term. */
export type RegistrationFilter = (key: number, term: number) => boolean

/**
 * The registrations whose terms start in one time interval, sorted by start. It is immutable, so that simulated nodes
 * can share it.
 */
export class Slice implements Interned {
  readonly registrations: readonly VerifiedRegistration[]
  /** The XOR of the registrations' hashes. */
  readonly digest: number

  constructor(
    registrations: readonly VerifiedRegistration[],
    digest = registrations.reduce((sum, { hash }) => sum ^ hash, 0),
  ) {
    this.registrations = registrations
    this.digest = digest
  }

  get count(): number {
    return this.registrations.length
  }

  /** Returns a registration's index, or the complement of its insertion point. */
  seek(peer: PeerId, key: number, term: number, terms: Terms): number {
    const startMs = terms.startMs(key, term)
    let index = this.startingAfter(startMs - 1, terms)
    for (; index < this.count && this.#startMsAt(index, terms) === startMs; index++)
      if (this.registrations[index]!.key === key && this.registrations[index]!.descriptor.peer === peer) return index
    return ~index
  }

  /** Returns the index of the first registration whose term starts after `wallMs`. */
  startingAfter(wallMs: number, terms: Terms): number {
    let low = 0
    let high = this.count
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#startMsAt(middle, terms) <= wallMs) low = middle + 1
      else high = middle
    }
    return low
  }

  with(index: number, registration: VerifiedRegistration): Slice {
    return new Slice(this.registrations.toSpliced(index, 0, registration), this.digest ^ registration.hash)
  }

  /** Returns the registrations from `index` onwards. */
  from(index: number): Slice {
    return index === 0 ? this : new Slice(this.registrations.slice(index))
  }

  /** Filters the slice, returning the same object if nothing is removed. */
  only(filter: RegistrationFilter): Slice {
    const kept = this.registrations.filter(({ key, term }) => filter(key, term))
    // Copy the array to drop its spare capacity.
    return kept.length === this.count ? this : new Slice(kept.slice())
  }

  equals(other: Slice): boolean {
    if (this.digest !== other.digest || this.count !== other.count) return false
    return this.registrations.every((registration, index) => registration === other.registrations[index])
  }

  #startMsAt(index: number, terms: Terms): number {
    const { key, term } = this.registrations[index]!
    return terms.startMs(key, term)
  }
}
