/**
 * A single-hash Bloom filter for skipping view searches. It is cleared by changing the stamp. Leftover stamps only add
 * false positives, which affect speed but not results.
 */
export class BloomFilter {
  readonly #stamps = new Uint8Array(SLOT_MASK + 1)
  #stamp = 0

  clear(): void {
    this.#stamp = (this.#stamp + 1) & 0xff
  }

  /** Adds a peer, given its number or a view entry. */
  add(entry: number): void {
    this.#stamps[(entry >> 1) & SLOT_MASK] = this.#stamp
  }

  mayHave(entry: number): boolean {
    return this.#stamps[(entry >> 1) & SLOT_MASK] === this.#stamp
  }
}

/** Masks a peer index to one of the filter's 2,048 slots. With 20 entries, the false positive rate is about 1%. */
const SLOT_MASK = 2_047
