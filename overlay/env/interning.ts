/** An immutable value that is compared by content. */
export interface Interned {
  /** A signed 32-bit hash of the content. */
  readonly digest: number
  equals(other: this): boolean
}

/** An object that holds interned values and derives new ones from them. */
export interface InternOwner {
  /** Interns the values created since the last call. */
  share(): void
}

/**
 * Deduplicates equal values. Simulated nodes mostly hold the same data as their neighbours, so sharing it keeps the
 * state of 100,000 nodes small and cache-friendly.
 */
export class Interning<Value extends Interned> {
  /** A direct-mapped cache, indexed by the low bits of the digest. */
  #slots = new Array<Value | undefined>(SLOT_COUNT_MIN).fill(undefined)
  #changing: InternOwner | undefined

  /** Enlarges the cache for this many nodes, if necessary. An oversized one is slow and keeps dead values alive. */
  reserve(nodesCount: number): void {
    const count = Math.min(SLOT_COUNT_MAX, 2 ** Math.ceil(Math.log2(SLOTS_PER_NODE * nodesCount)))
    if (count > this.#slots.length) this.#slots = new Array<Value | undefined>(count).fill(undefined)
  }

  /**
   * Records that `holder` created a value. Interning is deferred until another holder creates one, so that the
   * short-lived intermediate values of a series of changes do not evict lasting ones.
   */
  noteChange(holder: InternOwner): void {
    if (holder === this.#changing) return
    this.#changing?.share()
    this.#changing = holder
  }

  /**
   * Returns the cached value equal to `value`, or caches and returns `value`. In a large simulation entries are evicted
   * within a second and duplicates appear, so holders periodically intern all their values again.
   */
  intern(value: Value): Value {
    const slot = value.digest & (this.#slots.length - 1)
    const known = this.#slots[slot]
    if (known === value || known?.equals(value)) return known
    this.#slots[slot] = value
    return value
  }
}

/**
 * The largest interning cache: about twice the distinct values of one type held by 100,000 nodes. Eviction does not
 * undo existing sharing.
 */
const SLOT_COUNT_MAX = 1 << 17
const SLOT_COUNT_MIN = 1 << 13
const SLOTS_PER_NODE = 8
