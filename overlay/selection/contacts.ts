import { descriptorsIn, isNewer, isSameNode, plainColumns, type Column, type Descriptor } from '../descriptor/index.ts'
import type { PeerId, Rng } from '../env/index.ts'

/**
 * The number of key bits that select a contact's slot within a level. They follow the first bit that differs from this
 * node's key.
 */
export const SLOT_BITS = 3
export const SLOT_COUNT = 1 << SLOT_BITS
/** The number of contacts per slot: a preferred one and a fallback. */
export const SLOT_SIZE = 2

/** Contacts, each with the cycle in which it was last known to be alive. */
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
 * A routing table of nodes in a grouping's other cells. Level L holds nodes whose keys share exactly L leading bits
 * with this node's, like Kademlia's buckets (Maymounkov and Mazieres 2002, section 2.2). Each level has eight slots for
 * the next three bits, so a hop resolves four bits. A slot keeps the two contacts most recently known to be alive,
 * directly or by report.
 */
export class Contacts {
  /**
   * The contacts, each with its last-seen cycle relative to `#firstCycle`. That number has two bytes, since a
   * simulation holds 100 million.
   */
  readonly #held: Column
  #count = 0
  /** A mask of the levels from which a contact has been removed. */
  #lostLevels = 0
  #firstCycle = -CYCLES_KEPT

  constructor(columns = plainColumns) {
    this.#held = columns(2)
  }

  /** The number of allocated levels. */
  get levelCount(): number {
    return this.#held.length / LEVEL_SIZE
  }

  get count(): number {
    return this.#count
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
      if (known === undefined) this.#count++
      this.#held.set(index, descriptor)
      this.#held.setNote(index, heardAt)
    }
  }

  /** Returns the contacts in a slot, most recently seen first. */
  slot(level: number, slot: number): Descriptor[] {
    const start = level * LEVEL_SIZE + slot * SLOT_SIZE
    const [one, other] = [this.#held.at(start), this.#held.at(start + 1)]
    if (one === undefined || other === undefined) return [one ?? other].filter((held) => held !== undefined)
    return this.#held.noteAt(start) >= this.#held.noteAt(start + 1) ? [one, other] : [other, one]
  }

  /** Returns all contacts at a level. */
  level(level: number): Descriptor[] {
    return descriptorsIn(this.#held, level * LEVEL_SIZE, (level + 1) * LEVEL_SIZE)
  }

  /** Returns the contacts at a level or in a range of its slots, most recently seen first. */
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
      this.#count--
      this.#lostLevels |= 1 << level
      return true
    }
    return false
  }

  /** Removes a node from one slot, and returns whether it was there. */
  removeFrom(level: number, slot: number, descriptor: Descriptor): boolean {
    const start = level * LEVEL_SIZE + slot * SLOT_SIZE
    for (let index = start; index < start + SLOT_SIZE; index++) {
      const held = this.#held.at(index)
      if (held === undefined || !isSameNode(held, descriptor)) continue
      this.#held.set(index, undefined)
      this.#count--
      this.#lostLevels |= 1 << level
      return true
    }
    return false
  }

  /** Returns whether a contact has been removed from a level. */
  hasLost(level: number): boolean {
    return (this.#lostLevels & (1 << level)) !== 0
  }

  /** Returns a random contact, or undefined if a few draws hit only empty slots. */
  pick(rng: Rng): Descriptor | undefined {
    for (let tries = 0; tries < PICK_TRIES && this.#held.length > 0; tries++) {
      const descriptor = this.#held.at(rng.below(this.#held.length))
      if (descriptor !== undefined) return descriptor
    }
    return undefined
  }

  /** Draws up to `count` random contacts seen since `sinceCycle`, and returns those at `levelMin` or deeper. */
  pickFresh(count: number, sinceCycle: number, rng: Rng, levelMin = 0): Heard {
    const descriptors: Descriptor[] = []
    const heardAt: number[] = []
    const { length } = this.#held
    if (length === 0) return { descriptors, heardAt }
    const start = rng.below(length)
    for (let step = 0, drawnCount = 0; step < length && drawnCount < count; step++) {
      const index = (start + step * STRIDE) % length
      const descriptor = this.#held.at(index)
      if (descriptor === undefined || this.#cycleAt(index) < sinceCycle) continue
      drawnCount++
      if (index < levelMin * LEVEL_SIZE) continue
      descriptors.push(descriptor)
      heardAt.push(this.#cycleAt(index))
    }
    return { descriptors, heardAt }
  }

  /** Returns whether a level has no contact seen since `sinceCycle`. */
  isVacant(level: number, sinceCycle = -Infinity): boolean {
    for (let index = level * LEVEL_SIZE; index < (level + 1) * LEVEL_SIZE; index++)
      if (this.#held.at(index) !== undefined && this.#cycleAt(index) >= sinceCycle) return false
    return true
  }

  /** Returns a mask of the vacant levels below `depth`, with bit 0 for level 0. */
  vacantBelow(depth: number, sinceCycle: number): number {
    let vacant = 0
    for (let level = 0; level < depth; level++) if (this.isVacant(level, sinceCycle)) vacant |= 1 << level
    return vacant
  }

  /** Returns the freshest contact of up to `count` levels in the mask, deepest first, if seen since `sinceCycle`. */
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

  /** Returns the contacts at this level and deeper. */
  from(level: number): Descriptor[] {
    return descriptorsIn(this.#held, level * LEVEL_SIZE)
  }

  /** Up to `count` contacts, from the deepest levels that have any. */
  nearest(count: number): Descriptor[] {
    return this.descriptors().slice(-count)
  }

  /** Removes and returns the contacts at this level and deeper, when the cell merges with them. */
  takeFrom(level: number): Descriptor[] {
    const taken = this.from(level)
    this.#held.resize(Math.min(level, this.levelCount) * LEVEL_SIZE)
    this.#count -= taken.length
    this.#lostLevels &= ~(-1 << level)
    return taken
  }

  #cycleAt(index: number): number {
    return this.#firstCycle + this.#held.noteAt(index)
  }

  /** Makes the contacts' last-seen cycles relative to `cycle`, clamping older ones to it. */
  #countFrom(cycle: number): void {
    for (let index = 0; index < this.#held.length; index++)
      this.#held.setNote(index, Math.max(this.#cycleAt(index) - cycle, 0))
    this.#firstCycle = cycle
  }

  #indexFor(start: number, descriptor: Descriptor): number {
    const one = this.#held.at(start)
    const other = this.#held.at(start + 1)
    if (other !== undefined && isSameNode(other, descriptor)) return start + 1
    if (one === undefined || isSameNode(one, descriptor)) return start
    return other === undefined || this.#held.noteAt(start + 1) < this.#held.noteAt(start) ? start + 1 : start
  }
}

const LEVEL_SIZE = SLOT_COUNT * SLOT_SIZE
const CYCLES_MAX = 0xffff
/** Last-seen times stay exact for at least this many cycles, nearly two days. */
const CYCLES_KEPT = 0x8000
const PICK_TRIES = 8
/** A prime that is coprime to every table size, so stepping by it visits all slots and mixes the levels. */
const STRIDE = 37
