import type { DirectReader, LinkMeter } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'

/**
 * Reads known numbers of bytes from a connection. Copies data directly into the caller's buffer as it arrives, and
 * applies backpressure while no read is pending.
 */
export class SocketReader implements DirectReader {
  readonly #resume: () => void
  readonly #meter: LinkMeter | undefined
  #target: Uint8Array | undefined
  #filledBytes = 0
  #done: PromiseWithResolvers<void> | undefined
  /** Data that arrived beyond the end of the last read. */
  #ahead: Uint8Array = new Uint8Array()
  #ended: RoostError | undefined

  /** `resume` is called to resume the connection after `take` has returned false. */
  constructor(resume: () => void, meter?: LinkMeter) {
    this.#meter = meter
    this.#resume = resume
  }

  /**
   * Consumes received data, after which the caller may reuse the buffer. Returns false if the connection should pause.
   */
  take(bytes: Uint8Array): boolean {
    const takenCount = this.#copy(bytes)
    if (takenCount < bytes.length) this.#ahead = Buffer.concat([this.#ahead, bytes.subarray(takenCount)])
    this.#meter?.(bytes.length, this.#target !== undefined)
    return this.#ahead.length === 0
  }

  /** Resolves once `target` is full. Only one call may be pending. */
  async fill(target: Uint8Array): Promise<void> {
    if (target.length === 0) return
    this.#target = target
    this.#filledBytes = 0
    this.#done = Promise.withResolvers()
    const { promise } = this.#done
    const ahead = this.#ahead
    this.#ahead = ahead.subarray(this.#copy(ahead))
    if (this.#target !== undefined && this.#ended !== undefined) this.#done.reject(this.#ended)
    if (this.#target !== undefined) this.#resume()
    await promise
  }

  /** Signals the end of the stream. */
  end(): void {
    this.#ended = new RoostError('CONNECTION_LOST', 'the connection was closed unexpectedly', {
      certain: false,
    })
    this.#done?.reject(this.#ended)
  }

  #copy(bytes: Uint8Array): number {
    if (this.#target === undefined) return 0
    const part = bytes.subarray(0, this.#target.length - this.#filledBytes)
    this.#target.set(part, this.#filledBytes)
    this.#filledBytes += part.length
    if (this.#filledBytes === this.#target.length) {
      this.#target = undefined
      this.#done!.resolve()
    }
    return part.length
  }
}
