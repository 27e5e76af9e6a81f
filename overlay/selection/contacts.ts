import { descriptorsIn, isNewer, isSameNode, plainColumns, type Column, type Descriptor } from '../descriptor/index.ts'
import type { PeerId, Rng } from '../env/index.ts'

/** Slots at one level: the three bits of a key that follow the one in which it differs from ours. */
export const SLOT_BITS = 3
export const SLOT_COUNT = 1 << SLOT_BITS
/** Contacts in one slot: one to ask, and one to ask when it is silent. */
export const SLOT_SIZE = 2

/** Contacts, and the cycle in which each was last known to live. */
export interface Heard {
  readonly descriptors: Descriptor[]
  readonly heardAt: number[]
}

export interface Slots {
  readonly first: number
  readonly slotCount: number
}
const ALL_SLOTS: Slots = { first: 0, slotCount: SLOT_COUNT }

/**
 * Whom a node knows in the other cells of a grouping, by how far off they are: at level L stand nodes whose keys share the first L bits
 * with ours and differ in the next (the buckets of Kademlia: Maymounkov and Mazieres 2002, section 2.2), in eight slots by the three
 * bits that follow, so that each step towards a key settles four bits of it. With each stands the cycle in which it was last known to
 * live, by its own word or by report; of three for a slot the two heard of last stay.
 */
export class Contacts {
  /** Noted of each is when it was heard of: cycles since `#firstCycle`, in two bytes, for a simulation holds a hundred million. */
  readonly #held: Column
  #firstCycle = -CYCLES_KEPT

  constructor(columns = plainColumns) {
    this.#held = columns(2)
  }

  /** Levels below this one have slots. */
  get levelCount(): number {
    return this.#held.length / LEVEL_SIZE
  }

  get count(): number {
    return this.descriptors().length
  }

  descriptors(): Descriptor[] {
    return descriptorsIn(this.#held)
  }

  put(level: number, slot: number, descriptor: Descriptor, cycle: number): void {
    if (this.levelCount <= level) this.#held.resize((level + 1) * LEVEL_SIZE)
    if (cycle - this.#firstCycle > CYCLES_MAX) this.#countFrom(cycle - CYCLES_KEPT)
    const heardAt = Math.max(cycle - this.#firstCycle, 0)
    const start = level * LEVEL_SIZE + slot * SLOT_SIZE
    const index = this.#indexFor(start, descriptor)
    const known = this.#held.at(index)
    if (known !== undefined && isSameNode(known, descriptor)) {
      if (isNewer(descriptor, known)) this.#held.set(index, descriptor)
      this.#held.setNote(index, Math.max(this.#held.noteAt(index), heardAt))
    } else if (known === undefined || this.#held.noteAt(index) <= heardAt) {
      this.#held.set(index, descriptor)
      this.#held.setNote(index, heardAt)
    }
  }

  /** Those in one slot, the one heard of last first. */
  slot(level: number, slot: number): Descriptor[] {
    const start = level * LEVEL_SIZE + slot * SLOT_SIZE
    const [one, other] = [this.#held.at(start), this.#held.at(start + 1)]
    if (one === undefined || other === undefined) return [one ?? other].filter((held) => held !== undefined)
    return this.#held.noteAt(start) >= this.#held.noteAt(start + 1) ? [one, other] : [other, one]
  }

  /** All at one level. */
  level(level: number): Descriptor[] {
    return descriptorsIn(this.#held, level * LEVEL_SIZE, (level + 1) * LEVEL_SIZE)
  }

  /** The same, or those of some slots side by side, by when they were last known to live. */
  lastHeardFirst(level: number, slots?: Slots): Descriptor[] {
    return this.#byLastHeard(level, slots).map((index) => this.#held.at(index)!)
  }

  #byLastHeard(level: number, { first, slotCount }: Slots = ALL_SLOTS): number[] {
    return Array.from({ length: slotCount * SLOT_SIZE }, (_, at) => level * LEVEL_SIZE + first * SLOT_SIZE + at)
      .filter((index) => this.#held.at(index) !== undefined)
      .sort((one, other) => this.#held.noteAt(other) - this.#held.noteAt(one))
  }

  remove(level: number, peer: PeerId): boolean {
    for (let index = level * LEVEL_SIZE; index < (level + 1) * LEVEL_SIZE; index++) {
      if (this.#held.at(index)?.peer !== peer) continue
      this.#held.set(index, undefined)
      return true
    }
    return false
  }

  /** Any; undefined where none was hit in a few tries. */
  pick(rng: Rng): Descriptor | undefined {
    for (let tries = 0; tries < PICK_TRIES && this.#held.length > 0; tries++) {
      const descriptor = this.#held.at(rng.below(this.#held.length))
      if (descriptor !== undefined) return descriptor
    }
    return undefined
  }

  /** A few by chance that were heard of since `sinceCycle`, with the cycle of each. */
  pickFresh(count: number, sinceCycle: number, rng: Rng): Heard {
    const descriptors: Descriptor[] = []
    const heardAt: number[] = []
    const { length } = this.#held
    if (length === 0) return { descriptors, heardAt }
    const start = rng.below(length)
    for (let step = 0; step < length && descriptors.length < count; step++) {
      const index = (start + step * STRIDE) % length
      const descriptor = this.#held.at(index)
      if (descriptor === undefined || this.#cycleAt(index) < sinceCycle) continue
      descriptors.push(descriptor)
      heardAt.push(this.#cycleAt(index))
    }
    return { descriptors, heardAt }
  }

  /** Whether nobody stands at a level, or nobody who was heard of since `sinceCycle`. */
  isVacant(level: number, sinceCycle = -Infinity): boolean {
    for (let index = level * LEVEL_SIZE; index < (level + 1) * LEVEL_SIZE; index++)
      if (this.#held.at(index) !== undefined && this.#cycleAt(index) >= sinceCycle) return false
    return true
  }

  /** The levels below `depth` that are so, a bit for each, the lowest for level 0. */
  vacantBelow(depth: number, sinceCycle: number): number {
    let vacant = 0
    for (let level = 0; level < depth; level++) if (this.isVacant(level, sinceCycle)) vacant |= 1 << level
    return vacant
  }

  /** For each of these levels the one heard of last, if that was since `sinceCycle`; up to `count`, the nearest first. */
  oneOfEach(levels: number, count: number, sinceCycle: number): Heard {
    const heard: Heard = { descriptors: [], heardAt: [] }
    for (let level = this.levelCount - 1; level >= 0 && heard.descriptors.length < count; level--) {
      if ((levels & (1 << level)) === 0 || this.isVacant(level, sinceCycle)) continue
      const index = this.#byLastHeard(level)[0]!
      heard.descriptors.push(this.#held.at(index)!)
      heard.heardAt.push(this.#cycleAt(index))
    }
    return heard
  }

  /** Everyone from this level on. */
  from(level: number): Descriptor[] {
    return descriptorsIn(this.#held, level * LEVEL_SIZE)
  }

  /** Up to `count` contacts, from the deepest levels that have any. */
  nearest(count: number): Descriptor[] {
    return this.descriptors().slice(-count)
  }

  /** They go, and are returned: the cell grew to take them in. */
  takeFrom(level: number): Descriptor[] {
    const taken = this.from(level)
    this.#held.resize(Math.min(level, this.levelCount) * LEVEL_SIZE)
    return taken
  }

  #cycleAt(index: number): number {
    return this.#firstCycle + this.#held.noteAt(index)
  }

  /** Whoever was last heard of before this cycle counts as heard of in it. */
  #countFrom(cycle: number): void {
    for (let index = 0; index < this.#held.length; index++)
      this.#held.setNote(index, Math.max(this.#cycleAt(index) - cycle, 0))
    this.#firstCycle = cycle
  }

  #indexFor(start: number, descriptor: Descriptor): number {
    let oldest = start
    for (let index = start; index < start + SLOT_SIZE; index++) {
      const held = this.#held.at(index)
      if (held !== undefined && isSameNode(held, descriptor)) return index
      if (this.#held.at(oldest) === undefined) continue
      if (held === undefined || this.#held.noteAt(index) < this.#held.noteAt(oldest)) oldest = index
    }
    return oldest
  }
}

const LEVEL_SIZE = SLOT_COUNT * SLOT_SIZE
const CYCLES_MAX = 0xffff
/** So far back, nearly two days, it is always known who was heard of later than whom. */
const CYCLES_KEPT = 0x8000
const PICK_TRIES = 8
/** Odd, so that stepping by it visits every slot of a table whose size is a power of two times a few levels, and mixes levels. */
const STRIDE = 37
