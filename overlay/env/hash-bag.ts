/**
 * A set of 32-bit hashes from which entries are taken one by one, for comparing a peer's list with a local one. It is
 * several times faster than a `Set`. Its size must be bounded, because crafted hashes make each operation linear.
 */
export class HashBag {
  readonly #hashes: readonly number[]
  /** An open-addressing table. A slot holds an index into `#hashes` plus one, negated once taken, or 0 if empty. */
  readonly #slots: number[]
  readonly #mask: number

  constructor(hashes: readonly number[]) {
    this.#hashes = hashes
    this.#mask = (2 << (32 - Math.clz32(hashes.length))) - 1
    this.#slots = new Array<number>(this.#mask + 1).fill(0)
    for (let index = 0; index < hashes.length; index++) this.#slots[this.#slotOf(hashes[index]!)] ||= index + 1
  }

  /** Removes a hash, and returns whether it was present. */
  take(hash: number): boolean {
    const slot = this.#slotOf(hash)
    const held = this.#slots[slot]!
    if (held > 0) this.#slots[slot] = -held
    return held > 0
  }

  /** Returns the distinct hashes that have not been taken, in no particular order. */
  rest(): number[] {
    const rest: number[] = []
    for (const held of this.#slots) if (held > 0) rest.push(this.#hashes[held - 1]!)
    return rest
  }

  #slotOf(hash: number): number {
    const slots = this.#slots
    let slot = hash & this.#mask
    while (slots[slot] !== 0 && this.#hashes[Math.abs(slots[slot]!) - 1] !== hash) slot = (slot + 1) & this.#mask
    return slot
  }
}
