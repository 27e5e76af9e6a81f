import type { Rng } from '../../overlay/env/index.ts'

/** The uses of randomness. Each has its own stream, so an extra draw in one does not affect the others. */
export type Purpose = 'network' | 'faults' | 'scenario' | 'node' | 'names' | 'clocks' | 'protocol'

/** Returns the random stream for a purpose. `index` selects the node if the stream is per node. */
export function rngFor(seed: number, purpose: Purpose, index = 0): RngStream {
  return new RngStream(seed, purpose, index)
}

const PURPOSES: readonly Purpose[] = ['network', 'faults', 'scenario', 'node', 'names', 'clocks', 'protocol']

/**
 * sfc32 (Chris Doty-Humphrey's Small Fast Counter, from PractRand), like the overlay's `seededRng`. This version keeps
 * its state in four fields and uses integer arithmetic for bounds, because a million nodes hold one each and protocols
 * draw for almost every message.
 */
export class RngStream implements Rng {
  // Initialised as numbers, because V8 type-checks every use of a field that was ever `undefined`.
  #a = 0
  #b = 0
  #c = 0
  #counter = 0

  /** `turn` distinguishes streams with the same purpose and index. */
  constructor(seed: number, purpose: Purpose, index: number, turn = 0) {
    this.#a = seed | 0
    this.#b = (Math.floor(seed / 0x1_0000_0000) ^ Math.imul(PURPOSES.indexOf(purpose) + 1, 0x9e3779b1)) | 0
    this.#c = Math.imul(index, 0x85ebca6b) ^ index
    this.#counter = 1 + turn
    for (let round = 0; round < WARM_UP_ROUNDS; round++) this.next()
  }

  /** Writes the generator's state into four words. */
  save(words: Int32Array, at: number): void {
    words[at] = this.#a
    words[at + 1] = this.#b
    words[at + 2] = this.#c
    words[at + 3] = this.#counter
  }

  /** Restores the state written by `save`. */
  load(words: Int32Array, at: number): void {
    this.#a = words[at]!
    this.#b = words[at + 1]!
    this.#c = words[at + 2]!
    this.#counter = words[at + 3]!
  }

  next(): number {
    return this.#step() >>> 0
  }

  /** Returns the next 32 bits as a signed integer, because an unsigned one may not fit V8's integer representation. */
  #step(): number {
    const result = (((this.#a + this.#b) | 0) + this.#counter) | 0
    this.#counter = (this.#counter + 1) | 0
    this.#a = this.#b ^ (this.#b >>> 9)
    this.#b = (this.#c + (this.#c << 3)) | 0
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + result) | 0
    return result
  }

  /**
   * Draws an unbiased integer below `bound`. Small bounds use 16-bit multiplication with rejection (Lemire, "Fast
   * Random Integer Generation in an Interval", 2019). Large bounds draw the bits needed and reject values out of range.
   */
  below(bound: number): number {
    if (bound > SMALL_BOUND_MAX) return this.#belowLarge(bound)
    for (;;) {
      const product = Math.imul(this.#step() >>> 16, bound)
      const rest = product & 0xffff
      if (rest >= bound || rest >= 0x1_0000 % bound) return product >>> 16
    }
  }

  #belowLarge(bound: number): number {
    const shift = Math.clz32(bound - 1)
    let drawn = this.next() >>> shift
    while (drawn >= bound) drawn = this.next() >>> shift
    return drawn
  }

  real(): number {
    return this.next() / 0x1_0000_0000
  }
}

const SMALL_BOUND_MAX = 4_096
/** The number of rounds that sfc32's author uses to mix a seed into the state. */
const WARM_UP_ROUNDS = 15
