/** A two-level bitmap of up to 1024 slots: one bit per slot, and one summary bit per non-empty word. */
export class SlotBitmap {
  readonly #words = new Int32Array(32)
  #summary = 0

  add(slot: number): void {
    this.#words[slot >>> 5]! |= 1 << (slot & 31)
    this.#summary |= 1 << (slot >>> 5)
  }

  remove(slot: number): void {
    const word = slot >>> 5
    const bits = this.#words[word]! & ~(1 << (slot & 31))
    this.#words[word] = bits
    if (bits === 0) this.#summary &= ~(1 << word)
  }

  /** Returns the first occupied slot at or after `from`, or -1. */
  seek(from: number): number {
    let word = from >>> 5
    if (word > 31) return -1
    let bits = this.#words[word]! & (-1 << (from & 31))
    if (bits === 0) {
      // Shift twice, because JavaScript treats a shift by 32 as a shift by 0.
      const words = this.#summary & ((-1 << word) << 1)
      if (words === 0) return -1
      word = 31 - Math.clz32(words & -words)
      bits = this.#words[word]!
    }
    return (word << 5) | (31 - Math.clz32(bits & -bits))
  }
}
