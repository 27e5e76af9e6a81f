import assert from 'node:assert'
import {
  hashOf,
  type Column,
  type Columns,
  type Descriptor,
  type NoteBytes,
} from '../../../overlay/descriptor/index.ts'

/**
 * Returns columns that store descriptors as 3-byte numbers instead of 8-byte references. Each node has 1,500 private
 * rows of contacts, members and samples, which the garbage collector then need not trace. A descriptor that was ever
 * stored is kept until the run ends.
 */
export function numberedColumns(): Columns {
  const register = new Register()
  return (noteBytes) => new NumberedColumn(register, noteBytes)
}

const NUMBER_BYTES = 3
/** The limit on numbered descriptors, which is more than would fit in the heap of `roost sim`. */
const NUMBER_COUNT_MAX = 2 ** (8 * NUMBER_BYTES)
const EMPTY = 0
const SLOTS_START = 64
const NO_ROWS = new DataView(new ArrayBuffer(0))

class NumberedColumn implements Column {
  length = 0
  readonly #register: Register
  readonly #noteBytes: NoteBytes
  /**
   * Each row's number and note. They share a buffer, because a buffer has about 350 bytes of overhead and many columns
   * have only 100 rows.
   */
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
    const number = descriptor === undefined ? EMPTY : this.#register.numberOf(descriptor)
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

/** Maps numbers to descriptors and back. Open addressing touches less memory than a `Map`. */
class Register {
  readonly descriptors: (Descriptor | undefined)[] = [undefined]
  /** The hash table, at most half full. */
  #slots = new Int32Array(SLOTS_START)

  numberOf(descriptor: Descriptor): number {
    const slot = this.#slotOf(descriptor)
    if (this.#slots[slot] !== EMPTY) return this.#slots[slot]!
    const number = this.descriptors.push(descriptor) - 1
    assert(number < NUMBER_COUNT_MAX, 'too many descriptors')
    this.#slots[slot] = number
    if (2 * number > this.#slots.length) this.#grow()
    return number
  }

  /** Returns a descriptor's slot, or the free slot where it belongs. */
  #slotOf(descriptor: Descriptor): number {
    const slots = this.#slots
    const mask = slots.length - 1
    let slot = hashOf(descriptor) & mask
    while (slots[slot] !== EMPTY && this.descriptors[slots[slot]!] !== descriptor) slot = (slot + 1) & mask
    return slot
  }

  #grow(): void {
    this.#slots = new Int32Array(2 * this.#slots.length)
    for (const [number, descriptor] of this.descriptors.entries())
      if (descriptor !== undefined) this.#slots[this.#slotOf(descriptor)] = number
  }
}
