import assert from 'node:assert'
import { hashOf, type Column, type Columns, type Descriptor, type NoteBytes } from '../../overlay/descriptor/index.ts'

/**
 * Columns that hold numbers in the place of descriptors, in three bytes where a reference takes eight. A node has 1,500 rows of contacts, members and
 * samples that it shares with nobody, and the garbage collector has none of these to follow. A descriptor that ever stood in one stays until the run ends.
 */
export function numberedColumns(): Columns {
  const register = new Register()
  return (noteBytes) => new NumberedColumn(register, noteBytes)
}

const NUMBER_BYTES = 3
/** As many descriptors would not fit the heap of `roost sim`. */
const NUMBER_COUNT_MAX = 2 ** (8 * NUMBER_BYTES)
const NOBODY = 0
const SLOTS_START = 64
const NO_ROWS = new DataView(new ArrayBuffer(0))

class NumberedColumn implements Column {
  length = 0
  readonly #register: Register
  readonly #noteBytes: NoteBytes
  /** Number and note of each row. All in one buffer, since each costs some 350 bytes beside what it holds, and many columns have a hundred rows. */
  #rows = NO_ROWS

  constructor(register: Register, noteBytes: NoteBytes) {
    this.#register = register
    this.#noteBytes = noteBytes
  }

  at(row: number): Descriptor | undefined {
    if (row >= this.length) return undefined
    const start = this.#startOf(row)
    return this.#register.descriptors[(this.#rows.getUint16(start) << 8) | this.#rows.getUint8(start + 2)]
  }

  set(row: number, descriptor: Descriptor | undefined): void {
    const number = descriptor === undefined ? NOBODY : this.#register.numberOf(descriptor)
    const start = this.#startOf(row)
    this.#rows.setUint16(start, number >> 8)
    this.#rows.setUint8(start + 2, number)
  }

  noteAt(row: number): number {
    const start = this.#startOf(row) + NUMBER_BYTES
    return this.#noteBytes === 2 ? this.#rows.getUint16(start) : this.#rows.getUint32(start)
  }

  setNote(row: number, note: number): void {
    const start = this.#startOf(row) + NUMBER_BYTES
    if (this.#noteBytes === 2) this.#rows.setUint16(start, note)
    else this.#rows.setUint32(start, note)
  }

  resize(length: number): void {
    const bytes = new Uint8Array(new ArrayBuffer(this.#startOf(length)))
    bytes.set(new Uint8Array(this.#rows.buffer).subarray(0, bytes.length))
    this.#rows = new DataView(bytes.buffer)
    this.length = length
  }

  #startOf(row: number): number {
    return row * (NUMBER_BYTES + this.#noteBytes)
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
