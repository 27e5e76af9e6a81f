import type { Interned, PeerId } from '../env/index.ts'
import type { VerifiedRegistration } from './registration.ts'

/** Selects registrations by node key and term. */
export type RegistrationFilter = (key: number, term: number) => boolean

/** The number of array elements per registration. */
const STRIDE = 3

/**
 * The registrations whose terms start in one time interval, sorted by start. Times are relative to the interval. A
 * slice is immutable, so that simulated nodes can share it.
 */
export class Slice implements Interned {
  static readonly EMPTY = new Slice([], 0)

  readonly count: number
  /** The XOR of the registrations' hashes. */
  readonly digest: number
  /** Each registration's start, its hash and the object. Searches and comparisons then read only this array. */
  readonly #entries: readonly (number | VerifiedRegistration)[]

  private constructor(entries: readonly (number | VerifiedRegistration)[], digest: number) {
    this.count = (entries.length / STRIDE) | 0
    this.digest = digest
    this.#entries = entries
  }

  at(index: number): VerifiedRegistration {
    return this.#entries[STRIDE * index + 2] as VerifiedRegistration
  }

  hashAt(index: number): number {
    return this.#entries[STRIDE * index + 1] as number
  }

  /** Returns a registration's index, or the complement of its insertion point. */
  seek(peer: PeerId, startMs: number): number {
    let index = this.startingAfter(startMs - 1)
    for (; index < this.count && this.#entries[STRIDE * index] === startMs; index++)
      if (this.at(index).descriptor.peer === peer) return index
    return ~index
  }

  /** Returns the index of the first registration whose term starts after `timeMs`. */
  startingAfter(timeMs: number): number {
    let index = 0
    while (index < this.count && (this.#entries[STRIDE * index] as number) <= timeMs) index++
    return index
  }

  with(index: number, startMs: number, registration: VerifiedRegistration): Slice {
    const { hash } = registration
    return new Slice(this.#entries.toSpliced(STRIDE * index, 0, startMs, hash, registration), this.digest ^ hash)
  }

  /** Keeps the registrations whose index passes a test. Returns the same object if all do. */
  only(stays: (index: number) => boolean): Slice {
    const kept: (number | VerifiedRegistration)[] = []
    let { digest } = this
    for (let index = 0; index < this.count; index++)
      if (stays(index)) kept.push(this.#entries[STRIDE * index]!, this.hashAt(index), this.at(index))
      else digest ^= this.hashAt(index)
    // Copy the array to drop its spare capacity.
    return kept.length === this.#entries.length ? this : new Slice(kept.slice(), digest)
  }

  equals(other: Slice): boolean {
    if (this.digest !== other.digest || this.count !== other.count) return false
    for (let index = 0; index < this.count; index++) if (this.at(index) !== other.at(index)) return false
    return true
  }
}
