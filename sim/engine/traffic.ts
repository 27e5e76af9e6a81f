import { plainBytes, plainOf } from './size.ts'

/** The messages, requests and replies sent on one wire protocol, and their encoded size. */
export interface Traffic {
  readonly messages: number
  /** Estimated in `plain` mode, otherwise exact. */
  readonly bytes: number
  /** The estimated variance of `bytes`, or 0 if it is exact. */
  readonly variance: number
}

/**
 * Counts the traffic of one wire protocol. Measuring a message costs more than delivering it, so `plain` mode measures
 * the first messages and then only samples. Each sample represents the messages since the previous one. The gaps are
 * random, to avoid aliasing with patterns such as alternating requests and replies.
 */
export class Meter {
  #messages = 0
  /** The total size up to the last sample. */
  #bytes = 0
  /** The number of messages until the next sample. */
  #distance = 1
  /** The number of messages that the next sample represents. */
  #stride = 1
  #last = 0
  #variance = 0
  #rngState = 1

  /** Counts a message of unknown size, and measures it if a sample is due. */
  sample(message: unknown): void {
    if (this.isSampleDue()) this.measure(message)
  }

  /** Counts a message without its content. Returns true if the caller must pass the content to `measure`. */
  isSampleDue(): boolean {
    this.#messages++
    return --this.#distance === 0
  }

  measure(message: unknown): void {
    const bytes = plainBytes(plainOf(message))
    // Half the squared difference of two successive samples estimates the variance of one.
    this.#variance += (this.#stride * (this.#stride - 1) * (bytes - this.#last) ** 2) / 2
    this.#last = bytes
    this.#bytes += this.#stride * this.#last
    if (this.#messages >= MEASURED_FIRST_COUNT) {
      this.#rngState = (Math.imul(this.#rngState, 1_664_525) + 1_013_904_223) | 0
      const shift = this.#messages >= MEASURED_SECOND_COUNT ? LONG_STRIDE_SHIFT : STRIDE_SHIFT
      this.#stride = 1 + (this.#rngState >>> shift)
    }
    this.#distance = this.#stride
  }

  /** Counts a message of known size. */
  count(bytes: number): void {
    this.#messages++
    this.#bytes += bytes
  }

  read(): Traffic {
    const unseen = this.#stride - this.#distance
    return { messages: this.#messages, bytes: this.#bytes + unseen * this.#last, variance: this.#variance }
  }
}

/** Every message is measured up to this count, then about one in 64, and after `MEASURED_SECOND_COUNT` one in 4,096. */
const MEASURED_FIRST_COUNT = 256
const MEASURED_SECOND_COUNT = 1_048_576
/** The shift that reduces a 32-bit value to a 7-bit stride. */
const STRIDE_SHIFT = 25
/** The shift that reduces a 32-bit value to a 13-bit stride. */
const LONG_STRIDE_SHIFT = 19
