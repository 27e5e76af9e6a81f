/**
 * Divides time into terms. Each node's terms have their own offset, so registrations turn over gradually. In each term
 * a node registers at a hash of its id and the term number. Anyone can verify that location, and a node can influence
 * it only by crafting its id.
 */
export class Terms {
  readonly termMs: number

  constructor(options: { readonly termMs: number }) {
    this.termMs = options.termMs
  }

  /** Returns a node's term number at a given time. */
  at(key: number, wallMs: number): number {
    return Math.floor((wallMs + this.#offsetMs(key)) / this.termMs)
  }

  startMs(key: number, term: number): number {
    return term * this.termMs - this.#offsetMs(key)
  }

  /**
   * Classifies a term. A registration is accepted one term early, to allow for skew, but counts only in its own term.
   */
  stageOf(key: number, term: number, wallMs: number): 'early' | 'coming' | 'here' | 'over' {
    const termsAway = term - this.at(key, wallMs)
    return termsAway === 0 ? 'here' : termsAway === 1 ? 'coming' : termsAway < 0 ? 'over' : 'early'
  }

  #offsetMs(key: number): number {
    return (mixed(key, OFFSET) >>> 0) % this.termMs
  }
}

/** Returns the signed 32-bit key at which a node registers in a term. */
export function registrationKey(key: number, term: number): number {
  return mixed(mixed(key, PLACE), term)
}

/** Returns the hash that identifies a registration in anti-entropy. */
export function registrationHash(key: number, term: number): number {
  return mixed(mixed(key, HOLDING), term)
}

/** Mixes two 32-bit words in the style of MurmurHash3's finaliser. */
export function mixed(one: number, other: number): number {
  let hash = Math.imul((one ^ Math.imul(other | 0, 0x9e3779b1)) | 0, 0x85ebca6b)
  hash ^= hash >>> 15
  hash = Math.imul(hash, 0xc2b2ae35)
  hash ^= hash >>> 13
  hash = Math.imul(hash, 0x27d4eb2f)
  return hash ^ (hash >>> 16)
}

const OFFSET = 0x1b873593
const PLACE = 0x38b34ae5
const HOLDING = 0x5bd1e995
