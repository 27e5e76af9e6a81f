import * as layout from './rows.ts'

const { AT, CELL, INCARNATION, NONE, ORIGIN, ROW, TARGET, WHAT } = layout

/**
 * Append-only lists of event rows, each read once from start to end. A list is a chain of blocks of contiguous rows, so
 * the CPU can prefetch them. Individually linked rows would cost a cache miss each.
 */
export class Buckets {
  /** All rows, `ROW` integers each (see rows.ts). */
  rows = new Int32Array(BLOCKS_START * BLOCK_ROWS * ROW)
  /** Two integers per block: the next block and the number of rows. */
  #blocks = new Int32Array(BLOCKS_START * 2)
  #blocksCount = 0
  #free = NONE
  /** Two integers per bucket: its first and last block. */
  #ends: Int32Array

  constructor(bucketsCount: number) {
    this.#ends = new Int32Array(2 * bucketsCount).fill(NONE)
  }

  /** Adds an empty bucket and returns its number. */
  open(): number {
    const bucket = this.#ends.length / 2
    const ends = new Int32Array(this.#ends.length + 2).fill(NONE)
    ends.set(this.#ends)
    this.#ends = ends
    return bucket
  }

  /** Appends a row to a bucket and returns its offset in `rows`. */
  append(
    bucket: number,
    at: number,
    what: number,
    target: number,
    incarnation: number,
    origin: number,
    cell: number,
  ): number {
    let block = this.#ends[2 * bucket + 1]!
    if (block === NONE || this.#blocks[2 * block + 1] === BLOCK_ROWS) block = this.#extend(bucket, block)
    const row = this.#blocks[2 * block + 1]!++
    const rows = this.rows
    const base = (block * BLOCK_ROWS + row) * ROW
    rows[base + AT] = at
    rows[base + WHAT] = what
    rows[base + TARGET] = target
    rows[base + INCARNATION] = incarnation
    rows[base + ORIGIN] = origin
    rows[base + CELL] = cell
    return base
  }

  /** Returns a bucket's first block, or `NONE`. */
  firstOf(bucket: number): number {
    return this.#ends[2 * bucket]!
  }

  after(block: number): number {
    return this.#blocks[2 * block]!
  }

  /** Returns the offset of a block's first row. */
  startOf(block: number): number {
    return block * BLOCK_ROWS * ROW
  }

  /** Returns the offset just past a block's last row. */
  endOf(block: number): number {
    return (block * BLOCK_ROWS + this.#blocks[2 * block + 1]!) * ROW
  }

  /** Frees the first block of a non-empty bucket and returns the new first block. */
  shift(bucket: number): number {
    const block = this.firstOf(bucket)
    const next = this.after(block)
    this.#ends[2 * bucket] = next
    if (next === NONE) this.#ends[2 * bucket + 1] = NONE
    this.#blocks[2 * block] = this.#free
    this.#free = block
    return next
  }

  clear(bucket: number): void {
    while (this.firstOf(bucket) !== NONE) this.shift(bucket)
  }

  #extend(bucket: number, last: number): number {
    const block = this.#allocate()
    this.#blocks[2 * block] = NONE
    this.#blocks[2 * block + 1] = 0
    if (last === NONE) this.#ends[2 * bucket] = block
    else this.#blocks[2 * last] = block
    this.#ends[2 * bucket + 1] = block
    return block
  }

  #allocate(): number {
    const block = this.#free
    if (block !== NONE) {
      this.#free = this.#blocks[2 * block]!
      return block
    }
    if (2 * this.#blocksCount === this.#blocks.length) this.#grow()
    return this.#blocksCount++
  }

  /** Grows by only 50%, because with a million nodes the rows dominate the queue's memory. */
  #grow(): void {
    const blocksMax = Math.ceil(this.#blocksCount * 1.5)
    const rows = new Int32Array(blocksMax * BLOCK_ROWS * ROW)
    rows.set(this.rows)
    this.rows = rows
    const blocks = new Int32Array(blocksMax * 2)
    blocks.set(this.#blocks)
    this.#blocks = blocks
  }
}

/** The number of event rows per block. A block takes 384 bytes, or six cache lines. */
const BLOCK_ROWS = 16
const BLOCKS_START = 64
