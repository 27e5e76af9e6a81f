/**
 * Says of nearly all peers that they are not among a few, without a search: a Bloom filter with one hash. It is emptied by taking another
 * stamp, and what is left of an earlier use is one more false alarm. So nothing follows from it but how long a search takes.
 */
export class Sieve {
  readonly #stamps = new Uint8Array(SLOT_MASK + 1)
  #stamp = 0

  clear(): void {
    this.#stamp = (this.#stamp + 1) & 0xff
  }

  /** `entry` is a peer's number, or an entry with that in it. */
  add(entry: number): void {
    this.#stamps[(entry >> 1) & SLOT_MASK] = this.#stamp
  }

  mayHave(entry: number): boolean {
    return this.#stamps[(entry >> 1) & SLOT_MASK] === this.#stamp
  }
}

/** With twenty in it, about one in a hundred is a false alarm. */
const SLOT_MASK = 2_047
