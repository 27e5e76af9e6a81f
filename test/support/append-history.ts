/** Tracks the words appended to one replicated value, and checks what a reader finds there. */
export class AppendHistory {
  readonly acknowledged: string[] = []
  /** For each write with an uncertain outcome, the number of writes that were acknowledged before it was sent. */
  readonly #uncertain = new Map<string, number>()

  /** Records a write that timed out. It may be applied once, at any later point, or never. */
  addUncertain(word: string): void {
    this.#uncertain.set(word, this.acknowledged.length)
  }

  /** Returns whether `words` holds every acknowledged write in order, and otherwise only uncertain writes. */
  allows(words: readonly string[]): boolean {
    let seenCount = 0
    for (const word of words) {
      if (word === this.acknowledged[seenCount]) seenCount++
      else if (seenCount < (this.#uncertain.get(word) ?? Infinity)) return false
    }
    return seenCount === this.acknowledged.length && new Set(words).size === words.length
  }
}
