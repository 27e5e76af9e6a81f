/**
 * A pool of short in-flight messages, stored as rows of integers. Handles start at 1. Freed rows are reused first,
 * which keeps the pool in the CPU cache.
 */
export class MessagePool {
  /** All rows. A message starts at `atOf(handle)` and is valid until it is released. */
  words: Int32Array
  readonly #wordCount: number
  #count = 0
  #free = 0

  constructor(wordCountMax: number) {
    this.#wordCount = wordCountMax
    this.words = new Int32Array(MESSAGES_START * wordCountMax)
  }

  atOf(compact: number): number {
    return (compact - 1) * this.#wordCount
  }

  /** Stores the first `count` words and returns their handle. */
  write(words: Int32Array, count: number): number {
    const compact = this.#allocate()
    const at = this.atOf(compact)
    const all = this.words
    for (let word = 0; word < count; word++) all[at + word] = words[word]!
    return compact
  }

  release(compact: number): void {
    this.words[this.atOf(compact)] = this.#free
    this.#free = compact
  }

  /** Prefetches a message by reading both its ends. Ignores invalid handles. */
  touch(compact: number): number {
    if (compact < 1 || compact > this.#count) return 0
    const at = this.atOf(compact)
    return this.words[at]! ^ this.words[at + this.#wordCount - 1]!
  }

  #allocate(): number {
    const compact = this.#free
    if (compact !== 0) {
      this.#free = this.words[this.atOf(compact)]!
      return compact
    }
    if ((this.#count + 1) * this.#wordCount > this.words.length) {
      const words = new Int32Array(2 * this.words.length)
      words.set(this.words)
      this.words = words
    }
    return ++this.#count
  }
}

const MESSAGES_START = 64
