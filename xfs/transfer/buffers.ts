import { Semaphore } from '../../overlay/index.ts'
import { STORED_BYTES_MAX, type MakeRoom } from '../protocol/index.ts'

/** Objects that are in memory at once, on their way between the disk and others. More wait. */
const BUFFERS_COUNT_MAX = 32
/** Those that are kept when nothing is under way: as many as one reader or writer has there. */
const KEPT_COUNT_MAX = 8
/** What is smaller gets memory of its own, which costs next to nothing. */
const SMALL_BYTES_MAX = 65_536

/** Memory for objects, used again and again: making and forgetting a mebibyte costs as much as encrypting it. */
export class Buffers {
  readonly #semaphore = new Semaphore(BUFFERS_COUNT_MAX)
  readonly #free: Uint8Array[] = []

  /** Lends room for one object to `use`, until it is done. */
  async lend<Result>(use: (makeRoom: MakeRoom) => Promise<Result>): Promise<Result> {
    return this.#semaphore.run(async () => {
      let buffer: Uint8Array | undefined
      try {
        return await use((bytesCount) => {
          if (bytesCount <= SMALL_BYTES_MAX) return Buffer.allocUnsafeSlow(bytesCount)
          buffer ??= this.#free.pop() ?? Buffer.allocUnsafeSlow(STORED_BYTES_MAX)
          return buffer.subarray(0, bytesCount)
        })
      } finally {
        if (buffer && this.#free.length < KEPT_COUNT_MAX) this.#free.push(buffer)
      }
    })
  }
}
