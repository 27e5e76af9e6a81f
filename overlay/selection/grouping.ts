import type { Columns, Descriptor } from '../descriptor/index.ts'
import type { Interning, PeerId, Rng } from '../env/index.ts'
import { commonPrefix, prefixMatches } from '../layout/index.ts'
import type { Block } from './block.ts'
import { Cell } from './cell.ts'
import { Contacts, SLOT_BITS, SLOT_COUNT } from './contacts.ts'
import { Cooldown } from './cooldown.ts'

export interface GroupingOptions {
  /** A cell with more members than this splits. */
  readonly cellCountMax: number
  /** A cell with fewer members than this merges with its sibling. */
  readonly cellCountMin: number
  /** The cooldown between merges, in cycles. It doubles each time a merge is undone by a split. */
  readonly mergeCooldownCycles: number
}

/** Storage shared by the nodes of one process to save memory. */
export interface SharedStorage {
  readonly blocks?: Interning<Block> | undefined
  readonly columns?: Columns | undefined
}

/** The result of adding a descriptor. */
export type PutResult = 'new' | 'newer' | 'contact' | 'old'

/** Separate cooldowns for merging because the cell is small, nearly empty, or merged by other nodes. */
type Cooldowns = Partial<Record<'grow' | 'alone' | 'join', Cooldown>>

/** The length of a key, and thus the longest cell prefix. */
export const DEPTH_MAX = 32

/**
 * A node's view of one partition of the grid: all members of its own cell, and a few contacts in the others. Its cell
 * is the set of nodes whose keys share the first `depth` bits with its own.
 *
 * Nodes choose their depth independently. A node keeps its own half when the cell grows too large, and merges with the
 * sibling when it becomes too small. If neighbours temporarily differ by a level, one just stores more than it needs.
 */
export class Grouping {
  /** Returns a node's key in this grouping. */
  readonly keyOf: (descriptor: Descriptor) => number
  readonly cell: Cell
  readonly contacts: Contacts
  readonly #options: GroupingOptions
  #ownKey: number
  #depth = 0
  #completeDepth = 0
  #parted: readonly Descriptor[] = NO_MEMBERS
  /** The cooldowns between merges. Created lazily, because most cells never merge. */
  #cooldowns: Cooldowns | undefined

  constructor(
    own: Descriptor,
    keyOf: (descriptor: Descriptor) => number,
    options: GroupingOptions,
    { blocks, columns }: SharedStorage = {},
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

  /** Whether the cell is below its minimum size and has a sibling. */
  get isSmall(): boolean {
    return this.#depth > 0 && this.cell.count < this.#options.cellCountMin
  }

  /** Whether the cell is nearly empty. */
  get isAlone(): boolean {
    return this.cell.count <= ALONE_COUNT
  }

  /**
   * The length of the prefix within which this node knows every member. It exceeds `depth` by one for each merged half
   * that is still being learned or has not merged back. It can be higher still in a new node whose neighbours are
   * deeper.
   */
  get completeDepth(): number {
    return Math.max(this.#completeDepth, this.#depth)
  }

  /**
   * Records that this node is in sync with a peer. If the peer is in the most recently merged half and has merged too,
   * that half is now known and its updates will arrive here. Halves with no known member count as empty.
   */
  noteInSync(key: number, depth: number): void {
    // A node that was lured into a fake cell has merged many tiny halves, and would rarely meet a member of each.
    if (depth === this.#depth && !this.isSmall)
      while (this.#completeDepth > depth + 1 && !this.#maySplit(this.#completeDepth - 1)) this.#completeDepth--
    const { completeDepth } = this
    const level = commonPrefix(key, this.#ownKey)
    if (level >= completeDepth || depth > level) return
    const isBetween = (member: Descriptor): boolean => {
      const bits = commonPrefix(this.keyOf(member), this.#ownKey)
      return bits > level && bits < completeDepth
    }
    if (!this.cell.descriptors().some(isBetween)) this.#completeDepth = level
  }

  /**
   * Records a member's own cell. If that cell excludes this node, its updates do not arrive here, so this node stops
   * answering for it. A claimed split of fewer nodes than a cell's minimum is ignored.
   */
  noteApart(key: number, depth: number): void {
    const level = commonPrefix(key, this.#ownKey)
    if (depth > level) this.#noteSplit(level)
  }

  /**
   * Records a member's cell that includes this node. A new node knows only that part, even if its own cell is wider.
   */
  noteWithin(key: number, depth: number): void {
    if (prefixMatches(key, this.#ownKey, depth)) this.#noteSplit(depth - 1)
  }

  #noteSplit(level: number): void {
    if (level >= this.completeDepth && this.#maySplit(level)) this.#completeDepth = level + 1
  }

  /** Returns whether the members that share `level` bits with this node are enough for a cell. */
  #maySplit(level: number): boolean {
    const together = this.cell.descriptors().filter((member) => prefixMatches(this.keyOf(member), this.#ownKey, level))
    return together.length >= this.#options.cellCountMin
  }

  /** Whether a key lies in the cell. */
  encloses(key: number): boolean {
    return prefixMatches(key, this.#ownKey, this.#depth)
  }

  /** Adds a descriptor as a member or a contact, depending on its key. */
  put(descriptor: Descriptor, key: number, heardAt: number): PutResult {
    const level = commonPrefix(key, this.#ownKey)
    if (level < this.#depth) {
      this.contacts.put(level, slotOf(key, level), descriptor, heardAt)
      return 'contact'
    }
    return this.putMember(descriptor, heardAt)
  }

  /**
   * Deepens a new grouping past every prefix that clearly holds too many nodes, so that it does not learn members that
   * a split would remove. Each node in `sampled` stands for `weight` nodes of the grid.
   */
  skipCrowdedDepths(sampled: readonly Descriptor[], weight: number): void {
    const counts = new Array<number>(DEPTH_MAX + 1).fill(0)
    for (const descriptor of sampled) counts[commonPrefix(this.keyOf(descriptor), this.#ownKey)]!++
    const isCrowded = (count: number): boolean =>
      weight * (count - SAMPLING_MARGIN * Math.sqrt(count)) > this.#options.cellCountMax
    for (let left = sampled.length; isCrowded(left) && this.#depth < DEPTH_MAX;) left -= counts[this.#depth++]!
  }

  /** Adds a member, and splits the cell if it becomes too large. */
  putMember(descriptor: Descriptor, heardAt: number): PutResult {
    const placing = this.cell.put(descriptor)
    if (placing === 'new') this.#split(heardAt)
    return placing
  }

  /** Updates this node's descriptor. If its key changed, reclassifies all known nodes and returns true. */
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
    return (level < this.#depth && this.contacts.removeFrom(level, slotOf(key, level), descriptor)) || removed
  }

  /** Removes a node from the place that this descriptor gives it, unless it is a member with a newer one. */
  removeVersion(descriptor: Descriptor): void {
    const key = this.keyOf(descriptor)
    const level = commonPrefix(key, this.#ownKey)
    if (level < this.#depth) this.contacts.removeFrom(level, slotOf(key, level), descriptor)
    else if ((this.cell.get(descriptor.peer)?.sequence ?? Infinity) <= descriptor.sequence)
      this.cell.remove(descriptor.peer)
  }

  /**
   * Returns up to `count` next hops towards a key: random members if it is in this cell, and otherwise the closest
   * contacts.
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

  /** Returns the `count` members closest to this node, including itself. */
  nearestMembers(count: number): Descriptor[] {
    const bitsOf = (member: Descriptor): number => commonPrefix(this.keyOf(member), this.#ownKey)
    return this.cell
      .descriptors()
      .toSorted((one, other) => bitsOf(other) - bitsOf(one))
      .slice(0, count)
  }

  /** Estimates the grid's size from this cell. */
  estimatedCount(): number {
    return this.cell.count * 2 ** this.#depth
  }

  /**
   * Merges a small cell with its sibling. Known contacts become members, and later exchanges bring the rest. A cooldown
   * prevents flapping; it is short for a nearly empty cell, which may be a fake one.
   */
  grow(cycle: number): boolean {
    if (!this.isSmall || !this.#startCooldown(this.isAlone ? 'alone' : 'grow', cycle)) return false
    // A fake cell can be many levels too deep, so keep merging. An oversized sibling splits the cell again and ends the
    // loop.
    let before: number
    do {
      before = this.#depth
      this.#mergeWithSibling(cycle, () => true)
    } while (this.#depth > 0 && this.#depth < before && this.isAlone)
    return true
  }

  /**
   * Merges with the sibling because another node has, one half being too small. Until this node does so too, its
   * updates reach only its own half. Contacts may be dead, so only one is promoted and the next exchange brings the
   * rest. That one is the sender if it is in the sibling, and otherwise the most recently seen contact.
   */
  join(sender: PeerId, cycle: number): boolean {
    if (this.#depth === 0 || !this.#startCooldown('join', cycle)) return false
    const contacts = this.contacts.lastHeardFirst(this.#depth - 1)
    const guide = contacts.find(({ peer }) => peer === sender) ?? contacts[0]
    this.#mergeWithSibling(cycle, (contact) => contact === guide)
    return true
  }

  /** Starts a cooldown. Returns false if it is already running. */
  #startCooldown(kind: keyof Cooldowns, cycle: number): boolean {
    const cooldowns = (this.#cooldowns ??= {})
    const cooldown = (cooldowns[kind] ??= new Cooldown(
      kind === 'alone' ? ALONE_COOLDOWN_CYCLES : this.#options.mergeCooldownCycles,
    ))
    if (cooldown.isOn(cycle)) return false
    cooldown.begin(cycle)
    return true
  }

  #mergeWithSibling(cycle: number, isWanted: (descriptor: Descriptor) => boolean): void {
    this.#completeDepth = this.completeDepth
    this.#depth--
    for (const descriptor of this.contacts.takeFrom(this.#depth)) if (isWanted(descriptor)) this.cell.put(descriptor)
    this.#split(cycle)
  }

  /** Adopts the depth reported by other members, so that a joining node need not learn the whole grid first. */
  deepen(depth: number, cycle: number): void {
    if (depth <= this.#depth) return
    this.#depth = Math.min(depth, DEPTH_MAX)
    this.#release(cycle)
  }

  /**
   * Follows other members' split if both halves are large enough to last. While members disagree, those that have not
   * split miss updates from the other half. Returns true if the cell should stay merged, which requires knowing both
   * halves.
   */
  follow(depth: number, cycle: number, knowsBoth: boolean): boolean {
    if (depth <= this.#depth) return false
    const lastingCount = LASTING * this.#options.cellCountMin
    const lasts = knowsBoth ? this.#smallerHalf() >= lastingCount : this.cell.count >= 2 * lastingCount
    if (lasts) this.deepen(this.#depth + 1, cycle)
    return !lasts && knowsBoth
  }

  /** Returns and clears the members removed by the last split, which may not know about it. */
  takeParted(): readonly Descriptor[] {
    const parted = this.#parted
    this.#parted = NO_MEMBERS
    return parted
  }

  /** Members of the half of the cell that this node is not in. */
  otherHalf(): Descriptor[] {
    return this.cell.descriptors().filter((member) => commonPrefix(this.keyOf(member), this.#ownKey) === this.#depth)
  }

  /** Returns the size of the cell's smaller half. */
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
      for (const cooldown of Object.values(this.#cooldowns ?? {})) cooldown.undo(cycle)
      this.#depth++
      this.#parted = this.#release(cycle)
    }
  }

  /** Turns the members that are now outside the cell into contacts, and returns them. */
  #release(cycle: number): Descriptor[] {
    const outside = this.cell.keepOnly((member) => this.encloses(this.keyOf(member)))
    for (const descriptor of outside) this.#addContact(descriptor, this.keyOf(descriptor), cycle)
    return outside
  }
}

/** Returns a key's slot at a level: the bits after the first one that differs from this node's key. */
export function slotOf(key: number, level: number): number {
  return level >= DEPTH_MAX - 1 ? 0 : ((key << (level + 1)) >>> (DEPTH_MAX - SLOT_BITS)) & (SLOT_COUNT - 1)
}

const NO_MEMBERS: readonly Descriptor[] = []
/** A cell of up to this size is nearly empty, whatever the limits, and merges every `ALONE_COOLDOWN_CYCLES`. */
const ALONE_COUNT = 4
const ALONE_COOLDOWN_CYCLES = 2
/** The margin above the minimum size that each half needs, so that a split is not undone immediately. */
const LASTING = 1.1
/** The number of standard deviations by which a sampled count must exceed the size limit. */
const SAMPLING_MARGIN = 3
