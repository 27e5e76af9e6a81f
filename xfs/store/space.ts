import { RoostError } from '../../overlay/index.ts'

/**
 * The size to which files are rounded up for space accounting. File systems allocate whole blocks, even for small
 * files.
 */
const BLOCK_BYTES = 4_096

/**
 * The disk space that is always left free, whatever the store's capacity, so that the daemon's databases can still be
 * written. On a small disk it is a share of the total.
 */
const RESERVE = { bytesMax: 268_435_456, share: 0.05 } as const

/** Accounts for a store's space. Space is reserved before each write, so the capacity is never overcommitted. */
export class Space {
  readonly #configuredBytes: number
  readonly #lentBytes: () => number
  #diskBytes = Infinity
  #usedBytes = 0

  constructor(capacityBytes: number, lentBytes = (): number => Infinity) {
    this.#configuredBytes = capacityBytes
    this.#lentBytes = lentBytes
  }

  get #capacityBytes(): number {
    return Math.min(this.#configuredBytes, this.#lentBytes())
  }

  get usedBytes(): number {
    return this.#usedBytes
  }

  /** The unused capacity, or the disk's free space if that is less. */
  get freeBytes(): number {
    return Math.max(0, Math.min(this.#capacityBytes - this.#usedBytes, this.#diskBytes))
  }

  /** How far the store is over its capacity, or its disk into the reserve. */
  get deficitBytes(): number {
    return Math.max(0, this.#usedBytes - this.#capacityBytes, -this.#diskBytes)
  }

  /** Updates the disk's free space, which other programs also use. */
  updateDisk({ totalBytes, freeBytes }: { readonly totalBytes: number; readonly freeBytes: number }): void {
    this.#diskBytes = freeBytes - Math.min(RESERVE.bytesMax, Math.ceil(totalBytes * RESERVE.share))
  }

  /**
   * Reserves space for a new file. Throws `STORE_FULL`, or `DISK_FULL` if the disk fills up before the capacity is
   * reached.
   */
  take(bytesCount: number): void {
    const bytes = blocksOf(bytesCount)
    if (bytes > this.#capacityBytes - this.#usedBytes)
      throw new RoostError('STORE_FULL', `this node's store is full (capacity: ${this.#capacityBytes} bytes)`)
    if (bytes > this.#diskBytes) throw new RoostError('DISK_FULL', "the disk of this node's store is full")
    this.add(bytesCount)
    this.#diskBytes -= bytes
  }

  /** Accounts for an existing file. */
  add(bytesCount: number): void {
    this.#usedBytes += blocksOf(bytesCount)
  }

  resize(fromBytes: number, toBytes: number): void {
    this.#usedBytes += blocksOf(toBytes) - blocksOf(fromBytes)
  }

  release(bytesCount: number): void {
    this.#usedBytes -= blocksOf(bytesCount)
    this.#diskBytes += blocksOf(bytesCount)
  }
}

function blocksOf(bytesCount: number): number {
  return Math.ceil(bytesCount / BLOCK_BYTES) * BLOCK_BYTES
}
