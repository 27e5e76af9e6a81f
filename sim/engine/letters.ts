/**
 * Short messages that are on their way, as whole numbers side by side. A letter is told by a number from 1; that of one that has arrived
 * is given out next, so that all of them stay in a little memory that is always at hand.
 */
export class Letters {
  /** A letter begins at `atOf`, and may be read until it is released. */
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

  /** Copies the first `count` of these words. */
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

  /** Reads it, as far as it may lie in different lines of memory; nothing where the number is no letter's. */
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
