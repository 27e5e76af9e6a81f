/**
 * A pool of short in-flight messages, stored as rows of integers. Handles start at 1. Freed rows are reused first,
 * which keeps the pool in the CPU cache.
 */
export class Letters {
  /** All rows. A message starts at `atOf(handle)` and is valid until it is released. */
  words: Int32Array
  readonly #wordCount: number
  #count = 0
  #free = 0

  constructor(wordCountMax: number) {
    this.#wordCount = wordCountMax
    this.words = new Int32Array(LETTERS_START * wordCountMax)
  }

  atOf(letter: number): number {
    return (letter - 1) * this.#wordCount
  }

  /** Stores the first `count` words and returns their handle. */
  write(words: Int32Array, count: number): number {
    const letter = this.#allocate()
    const at = this.atOf(letter)
    const all = this.words
    for (let word = 0; word < count; word++) all[at + word] = words[word]!
    return letter
  }

  release(letter: number): void {
    this.words[this.atOf(letter)] = this.#free
    this.#free = letter
  }

  /** Prefetches a message by reading both its ends. Ignores invalid handles. */
  touch(letter: number): number {
    if (letter < 1 || letter > this.#count) return 0
    const at = this.atOf(letter)
    return this.words[at]! ^ this.words[at + this.#wordCount - 1]!
  }

  #allocate(): number {
    const letter = this.#free
    if (letter !== 0) {
      this.#free = this.words[this.atOf(letter)]!
      return letter
    }
    if ((this.#count + 1) * this.#wordCount > this.words.length) {
      const words = new Int32Array(2 * this.words.length)
      words.set(this.words)
      this.words = words
    }
    return ++this.#count
  }
}

const LETTERS_START = 64
