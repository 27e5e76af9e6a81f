/**
 * Stores the payloads of pending events under integer handles. Freed cells are reused first, which keeps short-lived
 * payloads in the CPU cache. `undefined`, `null`, small positive integers and a few strings are encoded in a negative
 * handle and need no cell.
 */
export class PayloadPool {
  readonly #values: unknown[] = []
  /** The first few distinct strings seen. Protocols use a handful of strings to identify their timers. */
  readonly #texts: string[] = []
  /** The free list. */
  #links = new Int32Array(LINKS_START)
  #free = EMPTY

  put(value: unknown): number {
    if (value === undefined) return UNDEFINED
    if (value === null) return NULL
    if (typeof value === 'number' && (value | 0) === value && value > 0 && value < NUMBER_MAX) return NUMBERS - value
    if (typeof value === 'string') {
      const text = this.#texts.indexOf(value)
      if (text >= 0) return TEXTS - text
      if (this.#texts.length < TEXTS_MAX) return TEXTS + 1 - this.#texts.push(value)
    }
    const cell = this.#free
    if (cell === EMPTY) return this.#grow(value)
    this.#free = this.#links[cell]!
    this.#values[cell] = value
    return cell
  }

  /** Returns a payload and frees its cell. */
  take(cell: number): unknown {
    if (cell < 0) return this.#valueOf(cell)
    const value = this.#values[cell]
    this.#values[cell] = undefined
    this.#links[cell] = this.#free
    this.#free = cell
    return value
  }

  /** Decodes a handle that encodes a positive integer. The result is meaningless for other handles. */
  numberIn(cell: number): number {
    return NUMBERS - cell
  }

  #valueOf(cell: number): unknown {
    if (cell <= TEXTS) return this.#texts[TEXTS - cell]
    return cell < NUMBERS ? this.numberIn(cell) : cell === NULL ? null : undefined
  }

  #grow(value: unknown): number {
    const cell = this.#values.push(value) - 1
    if (cell === this.#links.length) {
      const links = new Int32Array(2 * cell)
      links.set(this.#links)
      this.#links = links
    }
    return cell
  }
}

const EMPTY = -1
const UNDEFINED = -1
const NULL = -2
/** The base for handles that encode an integer: the integer n is encoded as `NUMBERS - n`. */
const NUMBERS = -2
const NUMBER_MAX = 2 ** 30
/** The base for handles that encode a string: the string with index i is encoded as `TEXTS - i`. */
const TEXTS = NUMBERS - NUMBER_MAX
const TEXTS_MAX = 8
const LINKS_START = 256
