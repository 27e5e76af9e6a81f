import { Semaphore } from '../../overlay/index.ts'
import { STORED_BYTES_MAX, type Allocate } from '../protocol/index.ts'

/** The maximum number of objects buffered between the disk and the network. Further requests wait. */
const BUFFERS_COUNT_MAX = 32
/** The number of idle buffers kept, which is enough for one reader or writer. */
const KEPT_COUNT_MAX = 8
/** Objects up to this size get a fresh buffer, which is cheap. */
const SMALL_BYTES_MAX = 65_536

/** A pool of object buffers. Allocating and freeing 1 MiB costs as much as encrypting it. */
export class Buffers {
  readonly #semaphore = new Semaphore(BUFFERS_COUNT_MAX)
  readonly #free: Uint8Array[] = []

  /** Runs `use` with an allocator for one object, and then returns the buffer to the pool. */
  async withBuffer<Result>(use: (allocate: Allocate) => Promise<Result>): Promise<Result> {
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
