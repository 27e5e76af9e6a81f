import type { Columns, Descriptor } from '../descriptor/index.ts'
import type { Interning, PeerId, Rng } from '../env/index.ts'
import { commonPrefix, prefixMatches } from '../placement/index.ts'
import type { Block } from './block.ts'
import { Cell } from './cell.ts'
import { Contacts, SLOT_BITS, SLOT_COUNT } from './contacts.ts'
import { Rest } from './rest.ts'

export interface GroupingOptions {
  /** A cell with more members than this splits. */
  readonly cellCountMax: number
  /** One with fewer takes in its sibling. */
  readonly cellCountMin: number
  /** After a cell had to split again, so long (in cycles) before it may grow again; doubled each time. */
  readonly growRestCycles: number
}

/** How the nodes of one process hold their cells and contacts in less memory. */
export interface SharedRoom {
  readonly blocks?: Interning<Block> | undefined
  readonly columns?: Columns | undefined
}

/** Where a descriptor belongs, and whether that was known. */
export type Placing = 'new' | 'newer' | 'contact' | 'old'

/** Between two times that a node takes the sibling in: being in a small cell, alone in one, and because others did. */
type Rests = Partial<Record<'grow' | 'alone' | 'join', Rest>>

/** No key has more bits, and no cell a longer prefix. */
export const DEPTH_MAX = 32

/**
 * One way to cut the grid into cells, as one node sees it: its own cell, of which it knows everyone, and a few contacts in the
 * others. A cell is all nodes whose keys share their first `depth` bits with ours. Nobody agrees on depths: a node whose cell
 * grows too large keeps the half that is nearer to it, one whose cell grows small takes the other half back in, and
 * neighbours that stand a level apart for a while only know more of each other than they need.
 */
export class Grouping {
  /** Of a descriptor, in this grouping. */
  readonly keyOf: (descriptor: Descriptor) => number
  readonly cell: Cell
  readonly contacts: Contacts
  readonly #options: GroupingOptions
  #ownKey: number
  #depth = 0
  #wholeDepth = 0
  #parted: readonly Descriptor[] = NOBODY
  /** Made when one begins: most cells never take their sibling in. */
  #rests: Rests | undefined

  constructor(
    own: Descriptor,
    keyOf: (descriptor: Descriptor) => number,
    options: GroupingOptions,
    { blocks, columns }: SharedRoom = {},
  ) {
    this.keyOf = keyOf
    this.cell = new Cell(blocks)
    this.contacts = new Contacts(columns)
    this.#options = options
    this.#ownKey = keyOf(own)
    this.cell.put(own)
  }

  get ownKey(): number {
    return this.#ownKey
  }

  get depth(): number {
    return this.#depth
  }

  /** Whether the cell is one of several, and has fewer members than such a cell should. */
  get isSmall(): boolean {
    return this.#depth > 0 && this.cell.count < this.#options.cellCountMin
  }

  /** Whether it has so few that they are no cell at all. */
  get isAlone(): boolean {
    return this.cell.count <= ALONE_COUNT
  }

  /**
   * How many bits those share with this node of whom it knows everyone: one more than the cell has while a half that it took in is being
   * learned or keeps to itself, one more still where that has happened twice, and any number more in a newcomer whose neighbours are finer.
   */
  get wholeDepth(): number {
    return Math.max(this.#wholeDepth, this.#depth)
  }

  /**
   * Somebody with this key, in a cell of this depth, holds the same of it: if that one is of the half that was taken in last, and has taken this one in too,
   * that half is known now, and its news will come here. Halves in which nobody is known are empty.
   */
  noteLevel(key: number, depth: number): void {
    const { wholeDepth } = this
    const level = commonPrefix(key, this.#ownKey)
    if (level >= wholeDepth || depth > level) return
    const isBetween = (member: Descriptor): boolean => {
      const bits = commonPrefix(this.keyOf(member), this.#ownKey)
      return bits > level && bits < wholeDepth
    }
    if (!this.cell.descriptors().some(isBetween)) this.#wholeDepth = level
  }

  /**
   * Somebody of the cell, with this key, is in a cell of this depth. Where that leaves this node out, its news does not come here: this node no longer
   * speaks for that part. Not on anybody's word, though, that so few were split as would not make a cell.
   */
  noteApart(key: number, depth: number): void {
    const level = commonPrefix(key, this.#ownKey)
    if (depth > level) this.#noteSplit(level)
  }

  /** The same where that cell holds this node. For a newcomer that is all it has been told of, however much more it takes for its cell. */
  noteWithin(key: number, depth: number): void {
    if (prefixMatches(key, this.#ownKey, depth)) this.#noteSplit(depth - 1)
  }

  #noteSplit(level: number): void {
    if (level < this.wholeDepth) return
    const together = this.cell.descriptors().filter((member) => prefixMatches(this.keyOf(member), this.#ownKey, level))
    if (together.length >= this.#options.cellCountMin) this.#wholeDepth = level + 1
  }

  /** Whether a key lies in the cell. */
  encloses(key: number): boolean {
    return prefixMatches(key, this.#ownKey, this.#depth)
  }

  /** Puts a descriptor where it belongs by its key in this grouping. */
  put(descriptor: Descriptor, key: number, heardAt: number): Placing {
    const level = commonPrefix(key, this.#ownKey)
    if (level < this.#depth) {
      this.contacts.put(level, slotOf(key, level), descriptor, heardAt)
      return 'contact'
    }
    return this.putMember(descriptor, heardAt)
  }

  /** Puts one of the cell. */
  putMember(descriptor: Descriptor, heardAt: number): Placing {
    const placing = this.cell.put(descriptor)
    if (placing === 'new') this.#split(heardAt)
    return placing
  }

  /** This node's own descriptor, where it changed: its key may have, and then all that is known is placed anew. */
  putOwn(own: Descriptor, cycle: number): boolean {
    this.cell.put(own)
    const key = this.keyOf(own)
    if (key === this.#ownKey) return false
    const known = [...this.cell.descriptors(), ...this.contacts.takeFrom(0)]
    this.cell.keepOnly((descriptor) => descriptor === own)
    this.#ownKey = key
    for (const descriptor of known) this.put(descriptor, this.keyOf(descriptor), cycle)
    return true
  }

  remove(descriptor: Descriptor): boolean {
    const key = this.keyOf(descriptor)
    const level = commonPrefix(key, this.#ownKey)
    const removed = this.cell.remove(descriptor.peer) !== undefined
    return (level < this.#depth && this.contacts.remove(level, descriptor.peer)) || removed
  }

  /**
   * Up to `count` that are nearer to this key than this node is: of its own cell where the key lies in it, otherwise contacts that share
   * more of it, those that share most first.
   */
  nearer(key: number, count: number, rng: Rng): Descriptor[] {
    const level = commonPrefix(key, this.#ownKey)
    if (level >= this.#depth) {
      const some = new Set<Descriptor>()
      for (let tries = 0; tries < 2 * count; tries++) some.add(this.cell.pick(rng)!)
      return [...some].slice(0, count)
    }
    const slot = slotOf(key, level)
    const nearest = [...this.contacts.slot(level, slot)]
    for (const descriptor of this.contacts.level(level)) if (!nearest.includes(descriptor)) nearest.push(descriptor)
    return nearest.slice(0, count)
  }

  /** Up to `count` of the cell who share most bits with this node, itself among them. */
  nearestMembers(count: number): Descriptor[] {
    const bitsOf = (member: Descriptor): number => commonPrefix(this.keyOf(member), this.#ownKey)
    return this.cell
      .descriptors()
      .toSorted((one, other) => bitsOf(other) - bitsOf(one))
      .slice(0, count)
  }

  /** How many nodes there are, judged by this cell. */
  estimatedCount(): number {
    return this.cell.count * 2 ** this.#depth
  }

  /**
   * Takes the sibling in where the cell has become small: first whom we know of it, the rest comes with the next exchanges. Where that
   * proved too many before, not for a while; but nobody stays alone in a cell for long, as who was told of one that there is not would.
   */
  grow(cycle: number): boolean {
    if (!this.isSmall || !this.#beginRest(this.isAlone ? 'alone' : 'grow', cycle)) return false
    // Who was told of a cell that there is not would be alone for many levels. A sibling that is too large for one cell ends it: with it the cell splits again.
    let before: number
    do {
      before = this.#depth
      this.#takeSiblingIn(cycle, () => true)
    } while (this.#depth > 0 && this.#depth < before && this.isAlone)
    return true
  }

  /**
   * Somebody of the sibling has taken this half in, one of the two being too small to stand alone. So does this node take the sibling in:
   * as long as it does not, what it says and hears is passed on in its half only, and they miss it. Whoever told it is taken in at once,
   * who else is there comes with the next exchange: contacts may be gone. Where the teller is of this half, the contact heard of last leads
   * there until then.
   */
  join(teller: PeerId, cycle: number): boolean {
    if (this.#depth === 0 || !this.#beginRest('join', cycle)) return false
    const contacts = this.contacts.lastHeardFirst(this.#depth - 1)
    const guide = contacts.find(({ peer }) => peer === teller) ?? contacts[0]
    this.#takeSiblingIn(cycle, (contact) => contact === guide)
    return true
  }

  /** False where it is on already. */
  #beginRest(kind: keyof Rests, cycle: number): boolean {
    const rests = (this.#rests ??= {})
    const rest = (rests[kind] ??= new Rest(kind === 'alone' ? ALONE_REST_CYCLES : this.#options.growRestCycles))
    if (rest.isOn(cycle)) return false
    rest.begin(cycle)
    return true
  }

  #takeSiblingIn(cycle: number, isWanted: (descriptor: Descriptor) => boolean): void {
    this.#wholeDepth = this.wholeDepth
    this.#depth--
    for (const descriptor of this.contacts.takeFrom(this.#depth)) if (isWanted(descriptor)) this.cell.put(descriptor)
    this.#split(cycle)
  }

  /** Takes on the depth that others of the cell have: who joins a large grid need not get to know all of it first. */
  deepen(depth: number, cycle: number): void {
    if (depth <= this.#depth) return
    this.#depth = Math.min(depth, DEPTH_MAX)
    this.#release(cycle)
  }

  /**
   * Some of the cell have split it. So does this node, where both halves are large enough to last: as long as some know the whole and some
   * know a half, news of one half misses those in the other who know the whole. Says whether the cell is to stay whole, which only who
   * knows both halves can tell.
   */
  follow(depth: number, cycle: number, knowsBoth: boolean): boolean {
    if (depth <= this.#depth) return false
    const lastingCount = LASTING * this.#options.cellCountMin
    const lasts = knowsBoth ? this.#smallerHalf() >= lastingCount : this.cell.count >= 2 * lastingCount
    if (lasts) this.deepen(this.#depth + 1, cycle)
    return !lasts && knowsBoth
  }

  /** Who was of the cell until it last grew too large, and may not know that it has. Each is given once. */
  takeParted(): readonly Descriptor[] {
    const parted = this.#parted
    this.#parted = NOBODY
    return parted
  }

  /** Members of the half of the cell that this node is not in. */
  otherHalf(): Descriptor[] {
    return this.cell.descriptors().filter((member) => commonPrefix(this.keyOf(member), this.#ownKey) === this.#depth)
  }

  /** How many members the half of the cell has that has fewer. */
  #smallerHalf(): number {
    const { length } = this.otherHalf()
    return Math.min(length, this.cell.count - length)
  }

  #addContact(descriptor: Descriptor, key: number, heardAt: number): void {
    const level = commonPrefix(key, this.#ownKey)
    this.contacts.put(level, slotOf(key, level), descriptor, heardAt)
  }

  #split(cycle: number): void {
    const { cellCountMax } = this.#options
    while (this.cell.count > cellCountMax && this.#depth < DEPTH_MAX) {
      for (const rest of Object.values(this.#rests ?? {})) rest.undo(cycle)
      this.#depth++
      this.#parted = this.#release(cycle)
    }
  }

  /** Members who are outside of the cell now become contacts. */
  #release(cycle: number): Descriptor[] {
    const outside = this.cell.keepOnly((member) => this.encloses(this.keyOf(member)))
    for (const descriptor of outside) this.#addContact(descriptor, this.keyOf(descriptor), cycle)
    return outside
  }
}

/** The bits of a key that follow the one in which it differs from ours. */
export function slotOf(key: number, level: number): number {
  return level >= DEPTH_MAX - 1 ? 0 : ((key << (level + 1)) >>> (DEPTH_MAX - SLOT_BITS)) & (SLOT_COUNT - 1)
}

const NOBODY: readonly Descriptor[] = []
/** So many are alone, whatever the bounds of a cell are; and for how long (in cycles) to wait before the next is taken in too. */
const ALONE_COUNT = 4
const ALONE_REST_CYCLES = 2
/** Times the least that a cell may have: one that was just split should not grow at once. */
const LASTING = 1.1
