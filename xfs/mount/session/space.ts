import { ALLOWANCE_MS, AMPLE_BYTES, type MountedVolume } from '../../protocol/index.ts'
import { errnoOf, FuseError } from '../fuse/index.ts'
import type { ChangeQueue } from './change-queue.ts'

/** The most quota that is taken ahead of need. More saves commits, but keeps it from other writers. */
const SPARE_BYTES_MAX = 64 * 2 ** 20
/** The reported free space that is not relied on. Even a short write can store a whole chunk. */
const MARGIN_BYTES = 4 * 2 ** 20
/** For how many ticks a write may be missing from the reported free space. */
const LAG_TICKS_COUNT = 15
/** How long the reported free space is distrusted after it has proved wrong. */
const DISTRUST_MS = 15_000
/** For how long after any failed save each file's first write is saved at once, so that `write` gets the error. */
const DOUBT_MS = 600_000

/**
 * Decides whether a write can be accepted before it is saved, because most programs ignore errors from `close`. Quotas
 * are reserved in the catalog. Stores cannot reserve, so their reported free space has to do.
 */
export class Space {
  /** How much the accepted writes will add to the volume. */
  growthBytes = 0
  readonly #queue: ChangeQueue
  readonly #volume: () => MountedVolume
  /** The bytes written during each recent tick, newest first. */
  readonly #written = [0]
  #request: Promise<void> | undefined
  #isReturning = false
  #spareBytes = 0
  #renewedMs = 0
  #refusedMs = -Infinity
  #failedMs = -Infinity
  /** When the catalog last had too many allowances to give another. */
  #crowdedMs = -Infinity

  constructor(queue: ChangeQueue, volume: () => MountedVolume) {
    this.#queue = queue
    this.#volume = volume
  }

  /** Reports whether the volume may grow by this much more without a call to `reserve`. */
  isReserved(moreBytes: number): boolean {
    if (moreBytes <= 0 || !this.#isReserving) return true
    return !this.#isReturning && this.growthBytes + moreBytes <= this.#queue.allowanceBytes
  }

  /** Asks for more quota. Throws `EDQUOT`. Another write may use it first, so check `isReserved` again. */
  reserve(moreBytes: number): Promise<void> {
    if (this.#request) return this.#request.catch(() => {})
    return this.#track(this.#take(this.growthBytes + moreBytes - this.#queue.allowanceBytes))
  }

  /** Reports whether a write may not fit, and so has to be saved before it returns. */
  isScarce(bytes: number): boolean {
    const recentBytes = this.#written.reduce((sum, one) => sum + one)
    return performance.now() - this.#refusedMs < DISTRUST_MS || recentBytes + bytes + MARGIN_BYTES > this.#freeBytes
  }

  /**
   * Reports whether to test the space by saving the first write to a file. Others may have just used it up, and a file
   * that a snapshot keeps counts twice against its owner's quota once it changes.
   */
  isDoubtful(savedBytes: number): boolean {
    if (performance.now() - this.#failedMs < DOUBT_MS) return true
    return this.#freeBytes < AMPLE_BYTES || (this.#volume().hasOwnerQuota && (savedBytes > 0 || !this.#isReserving))
  }

  /** Reports whether the stores must first make room for this much. Throws if a quota may be what it exceeds. */
  needsRoom(bytes: number): boolean {
    if (bytes <= this.#freeBytes) return false
    if (this.#volume().hasQuota && !this.#isReserving) throw new FuseError('ENOSPC')
    return true
  }

  noteWrite(bytes: number): void {
    this.#written[0] = (this.#written[0] ?? 0) + bytes
  }

  noteFailure(thrown: unknown): void {
    this.#failedMs = performance.now()
    if (errnoOf(thrown) === 'ENOSPC' || errnoOf(thrown) === 'EDQUOT') this.#refusedMs = performance.now()
  }

  /** Renews the allowance, or returns it if it is idle. Call it about once a second. */
  tick(): void {
    const isIdle = this.growthBytes === 0 && this.#written[0] === 0
    if (this.#written.unshift(0) > LAG_TICKS_COUNT) this.#written.pop()
    if (isIdle) this.#spareBytes = 0
    if (this.#request || this.#queue.allowanceBytes === 0) return
    if (!isIdle && performance.now() - this.#renewedMs < ALLOWANCE_MS / 6) return
    this.#isReturning = isIdle
    this.#track(this.#queue.add({ type: isIdle ? 'return-space' : 'renew' })).catch(() => {})
  }

  get #isReserving(): boolean {
    const { hasQuota, hasOwnerQuota } = this.#volume()
    return (hasQuota || hasOwnerQuota) && performance.now() - this.#crowdedMs > DISTRUST_MS
  }

  /** The free space, as far as no allowance covers it. */
  get #freeBytes(): number {
    const { freeBytes, storableBytes } = this.#volume()
    return this.#isReserving ? storableBytes : freeBytes
  }

  #track(request: Promise<unknown>): Promise<void> {
    this.#renewedMs = performance.now()
    this.#request = request
      .then(() => {})
      .finally(() => {
        this.#request = undefined
        this.#isReturning = false
      })
    return this.#request
  }

  async #take(bytes: number): Promise<void> {
    const spareBytes = this.#spareBytes
    try {
      await this.#queue.add({ type: 'take-space', bytes, spareBytes })
      this.#spareBytes = Math.min(SPARE_BYTES_MAX, 4 * (bytes + spareBytes))
    } catch (thrown) {
      // An owner's quota refuses the whole request if the spare part does not fit.
      this.#spareBytes = 0
      if (errnoOf(thrown) === 'EAGAIN') this.#crowdedMs = performance.now()
      else if (spareBytes === 0) throw thrown
    }
  }
}
