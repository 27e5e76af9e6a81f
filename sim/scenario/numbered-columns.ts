import assert from 'node:assert'
import { hashOf, type Column, type Columns, type Descriptor } from '../../overlay/descriptor/index.ts'

/**
 * Columns that hold numbers in the place of descriptors, in four bytes where a reference takes eight. A node has 1,500 rows of contacts, members and
 * samples that it shares with nobody, and the garbage collector has none of these to follow. A descriptor that ever stood in one stays until the run ends.
 */
export function numberedColumns(): Columns {
  const register = new Register()
  return () => new NumberedColumn(register)
}

/** Two numbers below this fit the 53 bits of a double. As many descriptors would take 100 GB. */
const NUMBER_COUNT_MAX = 2 ** 26
const NOBODY = 0
const SLOTS_START = 64
/** A longer column lies outside the heap, among whose holes it would find none that is large enough. */
const HEAP_ROWS_MAX = 192

class NumberedColumn implements Column {
  length = 0
  readonly #register: Register
  /** Two rows in each: a typed array would cost some 300 bytes beside its rows, and many columns have a hundred. */
  #pairs: number[] | Float64Array = []

  constructor(register: Register) {
    this.#register = register
  }

  at(row: number): Descriptor | undefined {
    return row < this.length ? this.#register.descriptors[this.#numberAt(row)] : undefined
  }

  set(row: number, descriptor: Descriptor | undefined): void {
    const number = descriptor === undefined ? NOBODY : this.#register.numberOf(descriptor)
    this.#pairs[row >> 1]! += (number - this.#numberAt(row)) * (row & 1 ? NUMBER_COUNT_MAX : 1)
  }

  resize(length: number): void {
    // The first row that goes may share its pair with one that stays.
    if (length < this.length) this.set(length, undefined)
    const pairCount = Math.ceil(length / 2)
    const pairs = length > HEAP_ROWS_MAX ? new Float64Array(pairCount) : new Array<number>(pairCount)
    for (let at = 0; at < pairs.length; at++) pairs[at] = at < this.#pairs.length ? this.#pairs[at]! : NOBODY
    this.#pairs = pairs
    this.length = length
  }

  #numberAt(row: number): number {
    const pair = this.#pairs[row >> 1]!
    return (row & 1 ? pair / NUMBER_COUNT_MAX : pair) & (NUMBER_COUNT_MAX - 1)
  }
}

/** Descriptors by number, and back: open addressing by their hashes, in less memory than a map would have to be fetched from. */
class Register {
  readonly descriptors: (Descriptor | undefined)[] = [undefined]
  /** At most half of them are taken. */
  #slots = new Int32Array(SLOTS_START)

  numberOf(descriptor: Descriptor): number {
    const slot = this.#slotOf(descriptor)
    if (this.#slots[slot] !== NOBODY) return this.#slots[slot]!
    const number = this.descriptors.push(descriptor) - 1
    assert(number < NUMBER_COUNT_MAX, 'more descriptors than there are numbers')
    this.#slots[slot] = number
    if (2 * number > this.#slots.length) this.#grow()
    return number
  }

  /** Where its number stands, or would. */
  #slotOf(descriptor: Descriptor): number {
    const slots = this.#slots
    const mask = slots.length - 1
    let slot = hashOf(descriptor) & mask
    while (slots[slot] !== NOBODY && this.descriptors[slots[slot]!] !== descriptor) slot = (slot + 1) & mask
    return slot
  }

  #grow(): void {
    this.#slots = new Int32Array(2 * this.#slots.length)
    for (const [number, descriptor] of this.descriptors.entries())
      if (descriptor !== undefined) this.#slots[this.#slotOf(descriptor)] = number
  }
}
