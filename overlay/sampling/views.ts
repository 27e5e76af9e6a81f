import type { Descriptor } from '../descriptor/index.ts'
import type { Rng } from '../env/index.ts'
import type { PeerTable } from './peer-table.ts'
import { BloomFilter } from './bloom-filter.ts'
import * as layout from './words.ts'

const { ageIn, isSamePeer, MESSAGE, NUMBER_MASK, ROW, convertAge } = layout

/**
 * The views of all nodes in a batch: bounded sets of descriptors with ages, stored in one array with a row per node
 * (see `ROW`). With 20 entries, a linear search is faster than a map and needs far less memory.
 *
 * A row is identified by the offset of its first word, as returned by `open`.
 */
export class Views {
  readonly peerTable: PeerTable
  /** All rows. Other classes keep per-node state in the fields before the entries. */
  readonly words: Int32Array
  readonly #size: number
  readonly #rowWords: number

  /** Allocates `count` views of `size` entries. The memory of unopened rows stays untouched. */
  constructor(peerTable: PeerTable, options: { readonly size: number; readonly count: number }) {
    this.peerTable = peerTable
    this.#size = options.size
    this.#rowWords = Math.ceil((ROW.entries + options.size) / LINE_WORDS) * LINE_WORDS
    this.words = new Int32Array(options.count * this.#rowWords)
  }

  /** Returns the row offset for a node index. */
  rowOf(batchIndex: number): number {
    return batchIndex * this.#rowWords
  }

  /** Clears a node's row and returns its offset. Throws a `RangeError` beyond the allocated count. */
  open(batchIndex: number): number {
    const row = this.rowOf(batchIndex)
    if (row < 0 || row >= this.words.length)
      throw new RangeError(`view ${batchIndex} exceeds the capacity of the batch`)
    this.words.fill(0, row, row + this.#rowWords)
    return row
  }

  /** Prefetches the rows of the first `count` nodes. A 20-entry row spans three cache lines. */
  touch(batchIndexes: Int32Array, count: number): number {
    const { words } = this
    const last = slotOf(0, this.#size - 1)
    let sum = 0
    for (let index = 0; index < count; index++) {
      const row = this.rowOf(batchIndexes[index]!)
      sum ^= words[row]! ^ words[row + (last >> 1)]! ^ words[row + last]!
    }
    return sum
  }

  /** Returns whether the view has more empty slots than a pending shuffle explains. */
  isUnderfilled(row: number): boolean {
    return this.words[row + ROW.count]! < this.#size - IN_FLIGHT_COUNT
  }

  /** Returns the peer numbers in a view. */
  numbers(row: number): number[] {
    const numbers: number[] = []
    const end = slotOf(row, this.words[row + ROW.count]!)
    for (let slot = slotOf(row, 0); slot < end; slot++) numbers.push(this.words[slot]! & NUMBER_MASK)
    return numbers
  }

  /** Copies the batch indexes of a view's peers to `into[at]`, and returns the end offset. */
  copyIndexes(row: number, into: Uint32Array, at: number): number {
    const { words } = this
    const count = words[row + ROW.count]!
    for (let index = 0; index < count; index++) into[at + index] = (words[slotOf(row, index)]! & NUMBER_MASK) >> 1
    return at + count
  }

  descriptors(row: number): Descriptor[] {
    return this.numbers(row).map((number) => this.peerTable.at(number))
  }

  has(row: number, number: number): boolean {
    return this.#find(row, number) >= 0
  }

  /** Removes and returns the oldest entry. The view must not be empty. */
  takeOldest(row: number): number {
    const { words } = this
    const cycle = words[row + ROW.cycle]!
    const first = slotOf(row, 0)
    const end = slotOf(row, words[row + ROW.count]!)
    // Pack age and slot into one word and take the maximum without a branch, which would be unpredictable.
    let rankMax = 0
    for (let slot = first; slot < end; slot++) {
      const more = ((ageIn(convertAge(words[slot]!, cycle)) << SLOT_BITS) | (end - slot)) - rankMax
      rankMax += more & ~(more >> 31)
    }
    const oldest = end - (rankMax & ((1 << SLOT_BITS) - 1))
    const number = words[oldest]! & NUMBER_MASK
    this.#removeAt(row, oldest)
    return number
  }

  /**
   * Copies up to `count` random entries that are not on offer to `message[at]`, and returns the end offset. The chosen
   * entries are moved just after those on offer, so that the partner's entries can overwrite them. They stay there
   * until the next draw or removal.
   */
  draw(row: number, count: number, rng: Rng, message: Int32Array, at: number): number {
    const { words } = this
    const start = words[row + ROW.onOffer]!
    const held = words[row + ROW.count]!
    const last = start + count < held ? start + count : held
    const cycle = words[row + ROW.cycle]!
    let end = at
    for (let index = start; index < last; index++) {
      const slot = slotOf(row, index)
      const other = slot + rng.below(held - index)
      const entry = words[other]!
      words[other] = words[slot]!
      words[slot] = entry
      message[end++] = convertAge(entry, cycle)
    }
    return end
  }

  /**
   * Draws entries and marks them as on offer until `settle`, so that a concurrent shuffle cannot duplicate the links.
   * Also keeps one slot free for the reply.
   */
  drawOffer(row: number, count: number, rng: Rng, message: Int32Array, at: number): number {
    this.settle(row)
    const end = this.draw(row, count, rng, message, at)
    this.words[row + ROW.onOffer] = end - at
    this.words[row + ROW.isOffering] = 1
    return end
  }

  /** Ends the pending offer and returns its size. */
  settle(row: number): number {
    const count = this.words[row + ROW.onOffer]!
    this.words[row + ROW.onOffer] = 0
    this.words[row + ROW.isOffering] = 0
    return count
  }

  remove(row: number, number: number): boolean {
    const slot = this.#find(row, number)
    if (slot >= 0) this.#removeAt(row, slot)
    return slot >= 0
  }

  /**
   * Merges up to 16 entries from a message, skipping the node itself. An entry updates the same peer, or fills an empty
   * slot, or replaces a sent entry in [start, end). Returns a bit mask of the entries that added a new peer.
   */
  merge(row: number, message: Int32Array, at: number, start: number, end: number): number {
    const { words } = this
    const own = words[row + ROW.own]!
    const cycle = words[row + ROW.cycle]!
    const capacityLeft = this.#size - words[row + ROW.isOffering]!
    let count = words[row + ROW.count]!
    bloomFilter.clear()
    for (let slot = slotOf(row, count) - 1; slot >= slotOf(row, 0); slot--) bloomFilter.add(words[slot]!)
    let next = start
    let taken = 0
    const first = at + MESSAGE.entries
    const last = first + message[at + MESSAGE.count]!
    for (let given = first; given < last; given++) {
      const entry = convertAge(message[given]!, cycle)
      if (isSamePeer(entry & NUMBER_MASK, own)) continue
      if (bloomFilter.mayHave(entry)) {
        const known = this.#find(row, entry & NUMBER_MASK)
        if (known >= 0) {
          words[known] = this.#newer(words[known]!, entry, cycle)
          continue
        }
      }
      let index = count
      if (count < capacityLeft) words[row + ROW.count] = ++count
      else if (next < end) index = next++
      else continue
      words[slotOf(row, index)] = entry
      bloomFilter.add(entry)
      taken |= 1 << (given - first)
    }
    return taken
  }

  /** Combines two entries of one peer into the newer descriptor with the lower age. */
  #newer(known: number, entry: number, cycle: number): number {
    const birth = ageIn(convertAge(entry, cycle)) < ageIn(convertAge(known, cycle)) ? entry : known
    if (((known ^ entry) & NUMBER_MASK) === 0) return birth
    return (birth & ~NUMBER_MASK) | this.peerTable.later(known & NUMBER_MASK, entry & NUMBER_MASK)
  }

  #removeAt(row: number, at: number): void {
    const { words } = this
    let slot = at
    if (slot < slotOf(row, words[row + ROW.onOffer]!)) {
      const lastOnOffer = slotOf(row, --words[row + ROW.onOffer]!)
      words[slot] = words[lastOnOffer]!
      slot = lastOnOffer
    }
    words[slot] = words[slotOf(row, --words[row + ROW.count]!)]!
  }

  /** The slot of an entry of the same peer, or -1. */
  #find(row: number, number: number): number {
    const { words } = this
    const end = slotOf(row, words[row + ROW.count]!)
    for (let slot = slotOf(row, 0); slot < end; slot++) if (isSamePeer(words[slot]! & NUMBER_MASK, number)) return slot
    return -1
  }
}

/**
 * Skips the search for incoming entries that are not in the view, which is most of them. The filter is rebuilt for each
 * merge, so all views share it.
 */
const bloomFilter = new BloomFilter()

/**
 * Returns the offset of a view entry. It is an arrow function in a constant, because V8 rechecks a declared function on
 * each call. `| 0` removes the overflow check.
 */
const slotOf = (row: number, index: number): number => (row + ROW.entries + index) | 0

/** The number of bits that hold a slot index within a view. */
const SLOT_BITS = 20

/** The number of 32-bit words in a 64-byte cache line. */
const LINE_WORDS = 16

/** Slots that may be empty briefly: the shuffle partner's, and one for an offer that brought nothing back. */
const IN_FLIGHT_COUNT = 2
