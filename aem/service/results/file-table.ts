import { hash, randomUUID } from 'node:crypto'

/** How much of a name's SHA-256 stands for the name. */
const KEY_BYTES = 16
const FIRST_CAPACITY = 4

/**
 * Numbers the files of a backup in the order in which their names first occur, and keeps their sizes. It is a hash table
 * with linear probing outside V8's heap, which takes 32 to 64 bytes for a file however long its name is.
 */
export class FileTable {
  /** Keeps the sender of a backup from choosing names that share a slot. */
  readonly #salt = randomUUID()
  #keys = Buffer.alloc(FIRST_CAPACITY * KEY_BYTES)
  #sizes = new Float64Array(FIRST_CAPACITY)
  /** A file's position plus one, or 0 if the slot is free. At least half are free. */
  #slots = new Uint32Array(2 * FIRST_CAPACITY)
  #count = 0

  /** The size of the file at each position. */
  get sizes(): Float64Array {
    return this.#sizes.subarray(0, this.#count)
  }

  /** Adds a file. A name that is known keeps its position, and gets the new size. */
  set(name: string, bytes: number): void {
    if (this.#count === this.#sizes.length) this.#grow()
    const key = this.#keyOf(name)
    const slot = this.#slotOf(key)
    if (this.#slots[slot] === 0) {
      key.copy(this.#keys, this.#count * KEY_BYTES, 0, KEY_BYTES)
      this.#slots[slot] = ++this.#count
    }
    this.#sizes[this.#slots[slot]! - 1] = bytes
  }

  positionOf(name: string): number | undefined {
    const stored = this.#slots[this.#slotOf(this.#keyOf(name))]!
    return stored === 0 ? undefined : stored - 1
  }

  #keyOf(name: string): Buffer {
    // A digest as a buffer of its own costs twice as much.
    return Buffer.from(hash('sha256', this.#salt + name, 'base64'), 'base64')
  }

  /** Returns the slot that has a key, or the free one where it belongs. */
  #slotOf(key: Buffer): number {
    for (let slot = key.readUInt32LE() % this.#slots.length; ; slot = (slot + 1) % this.#slots.length) {
      const end = this.#slots[slot]! * KEY_BYTES
      if (end === 0 || key.compare(this.#keys, end - KEY_BYTES, end, 0, KEY_BYTES) === 0) return slot
    }
  }

  #grow(): void {
    const [sizes, capacity] = [this.#sizes, 2 * this.#count]
    this.#keys = Buffer.concat([this.#keys], capacity * KEY_BYTES)
    this.#sizes = new Float64Array(capacity)
    this.#sizes.set(sizes)
    this.#slots = new Uint32Array(2 * capacity)
    for (let at = 0; at < this.#count; at++) this.#slots[this.#slotOf(this.#keys.subarray(at * KEY_BYTES))] = at + 1
  }
}
