import type { Descriptor } from '../descriptor/index.ts'
import type { Rng } from '../env/index.ts'
import type { Book } from './book.ts'
import { Sieve } from './sieve.ts'
import * as layout from './words.ts'

const { ageIn, isSamePeer, MESSAGE, NUMBER_MASK, ROW, turned } = layout

/**
 * Bounded sets of descriptors with ages: the view of one node, or of each of the many that run in one process. A view stands in its
 * node's row (see `ROW`) in one block of memory. It is searched from end to end, which at twenty entries is quicker than a map
 * and a fraction of its memory.
 *
 * A row is told by the place of its first word, as `open` gives it.
 */
export class Views {
  readonly book: Book
  /** All rows; what is not of the view is for whoever else keeps a node's state here. */
  readonly words: Int32Array
  readonly #size: number
  readonly #rowWords: number

  /** `count` views of up to `size` entries each. Memory that no row was opened in is not touched. */
  constructor(book: Book, options: { readonly size: number; readonly count: number }) {
    this.book = book
    this.#size = options.size
    this.#rowWords = Math.ceil((ROW.entries + options.size) / LINE_WORDS) * LINE_WORDS
    this.words = new Int32Array(options.count * this.#rowWords)
  }

  /** The row of the node at this place. */
  rowOf(place: number): number {
    return place * this.#rowWords
  }

  /** Makes it an empty one. A `RangeError` beyond the count that there is memory for. */
  open(place: number): number {
    const row = this.rowOf(place)
    if (row < 0 || row >= this.words.length) throw new RangeError(`there is no room for view ${place}`)
    this.words.fill(0, row, row + this.#rowWords)
    return row
  }

  /** Reads the rows at the first `count` of these places: three words of each, for the three lines of memory that a view of twenty lies in. */
  touch(places: Int32Array, count: number): number {
    const { words } = this
    const last = slotOf(0, this.#size - 1)
    let sum = 0
    for (let index = 0; index < count; index++) {
      const row = this.rowOf(places[index]!)
      sum ^= words[row]! ^ words[row + (last >> 1)]! ^ words[row + last]!
    }
    return sum
  }

  /** Whether it lacks more than what is on its way to it anyway. */
  isWanting(row: number): boolean {
    return this.words[row + ROW.count]! < this.#size - UNDER_WAY_COUNT
  }

  /** The numbers of its entries. */
  numbers(row: number): number[] {
    return Array.from(
      { length: this.words[row + ROW.count]! },
      (_, index) => this.words[slotOf(row, index)]! & NUMBER_MASK,
    )
  }

  descriptors(row: number): Descriptor[] {
    return this.numbers(row).map((number) => this.book.at(number))
  }

  has(row: number, number: number): boolean {
    return this.#find(row, number) >= 0
  }

  /** Takes out who has not spoken for the longest, of a view that is not empty. */
  takeOldest(row: number): number {
    const { words } = this
    const cycle = words[row + ROW.cycle]!
    const first = slotOf(row, 0)
    const end = slotOf(row, words[row + ROW.count]!)
    // Age and slot in one word, and the greater of two without a branch: no processor can guess which that is.
    let rankMax = 0
    for (let slot = first; slot < end; slot++) {
      const more = ((ageIn(turned(words[slot]!, cycle)) << SLOT_BITS) | (end - slot)) - rankMax
      rankMax += more & ~(more >> 31)
    }
    const oldest = end - (rankMax & ((1 << SLOT_BITS) - 1))
    const number = words[oldest]! & NUMBER_MASK
    this.#removeAt(row, oldest)
    return number
  }

  /**
   * Writes into a message, from `at`, up to `count` different entries by chance, none of them lent. They stand in a row from the last
   * that is lent until something else is drawn or removed: what comes for them can be put in their place. Returns where the message ends.
   */
  draw(row: number, count: number, rng: Rng, message: Int32Array, at: number): number {
    const { words } = this
    const start = words[row + ROW.lent]!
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
      message[end++] = turned(entry, cycle)
    }
    return end
  }

  /**
   * The same, lent until `settle`: what was offered to somebody who has not answered yet is not offered to another meanwhile, or
   * links would double; and a slot stays free for what is to come.
   */
  lend(row: number, count: number, rng: Rng, message: Int32Array, at: number): number {
    this.settle(row)
    const end = this.draw(row, count, rng, message, at)
    this.words[row + ROW.lent] = end - at
    this.words[row + ROW.lending] = 1
    return end
  }

  /** Nothing is lent any more. Says how many were. */
  settle(row: number): number {
    const count = this.words[row + ROW.lent]!
    this.words[row + ROW.lent] = 0
    this.words[row + ROW.lending] = 0
    return count
  }

  remove(row: number, number: number): boolean {
    const slot = this.#find(row, number)
    if (slot >= 0) this.#removeAt(row, slot)
    return slot >= 0
  }

  /**
   * Takes in what a message brings, up to 16 entries, without those of the node itself: each in place of an older word of the same node,
   * else into an empty slot, else in place of one of what was given for it, which stands from `start` to before `end`. Says which were taken
   * so, one bit for each from the lowest; the other nodes stood in the view already, or there was no room.
   */
  merge(row: number, message: Int32Array, at: number, start: number, end: number): number {
    const { words } = this
    const own = words[row + ROW.own]!
    const cycle = words[row + ROW.cycle]!
    const room = this.#size - words[row + ROW.lending]!
    let count = words[row + ROW.count]!
    sieve.clear()
    for (let slot = slotOf(row, count) - 1; slot >= slotOf(row, 0); slot--) sieve.add(words[slot]!)
    let next = start
    let taken = 0
    const first = at + MESSAGE.entries
    const last = first + message[at + MESSAGE.count]!
    for (let given = first; given < last; given++) {
      const entry = turned(message[given]!, cycle)
      if (isSamePeer(entry & NUMBER_MASK, own)) continue
      if (sieve.mayHave(entry)) {
        const known = this.#find(row, entry & NUMBER_MASK)
        if (known >= 0) {
          words[known] = this.#newer(words[known]!, entry, cycle)
          continue
        }
      }
      let index = count
      if (count < room) words[row + ROW.count] = ++count
      else if (next < end) index = next++
      else continue
      words[slotOf(row, index)] = entry
      sieve.add(entry)
      taken |= 1 << (given - first)
    }
    return taken
  }

  /** Of two entries of one peer: its later word, with the later birth. */
  #newer(known: number, entry: number, cycle: number): number {
    const birth = ageIn(turned(entry, cycle)) < ageIn(turned(known, cycle)) ? entry : known
    if (((known ^ entry) & NUMBER_MASK) === 0) return birth
    return (birth & ~NUMBER_MASK) | this.book.later(known & NUMBER_MASK, entry & NUMBER_MASK)
  }

  #removeAt(row: number, at: number): void {
    const { words } = this
    let slot = at
    if (slot < slotOf(row, words[row + ROW.lent]!)) {
      const lastLent = slotOf(row, --words[row + ROW.lent]!)
      words[slot] = words[lastLent]!
      slot = lastLent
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

/** Most of what a message brings is not in the view. One serves all views: it holds nothing from one merge to the next. */
const sieve = new Sieve()

/** A constant, since V8 asks at each call whether a declared function is still the same; `| 0` spares it to look for an overflow. */
const slotOf = (row: number, index: number): number => (row + ROW.entries + index) | 0

/** Enough to tell the slots of a view apart. */
const SLOT_BITS = 20

/** What a processor fetches from memory at a time: 64 bytes. */
const LINE_WORDS = 16

/** Slots that may be empty for a moment: of the peer that is being asked, and of what was offered in vain. */
const UNDER_WAY_COUNT = 2
