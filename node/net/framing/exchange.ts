import type { Stream } from '@libp2p/interface'
import { decode, encode } from '../../codec/index.ts'
import { RoostError, asRoostError, errorFromRecord } from '../../../overlay/index.ts'
import type { Plain } from '../../../overlay/index.ts'
import { encodeError } from './envelope.ts'
import { FrameStream } from './frame.ts'

/**
 * Limits for a short exchange with an untrusted peer on a dedicated stream. One timeout covers the whole exchange. Each
 * message is `[true, value]` or `[false, error]`.
 */
export interface ExchangeLimits {
  readonly messageBytesMax: number
  readonly timeoutMs: number
}

/** The maximum number of unread messages. The sides alternate, so more than a few is a protocol violation. */
const WAITING_COUNT_MAX = 4
/** The allowance for the `[true, ...]` wrapper. */
const HEAD_BYTES_MAX = 16

export class Exchange {
  readonly #frames: FrameStream
  readonly #limits: ExchangeLimits
  readonly #waiting: Uint8Array[] = []
  readonly #timeout: NodeJS.Timeout
  #reader: { resolve(frame: Uint8Array): void; reject(error: RoostError): void } | undefined
  #ended: RoostError | undefined

  constructor(stream: Stream, limits: ExchangeLimits) {
    this.#limits = limits
    const frameBytesMax = limits.messageBytesMax + HEAD_BYTES_MAX
    this.#frames = new FrameStream(
      stream,
      { onFrame: (frame) => this.#take(frame.slice()), onEnd: (reason) => this.#end(reason) },
      { frameBytesMax, writeBufferBytesMax: WAITING_COUNT_MAX * frameBytesMax },
    )
    this.#timeout = setTimeout(
      () => this.abort(new RoostError('CALL_TIMEOUT', `no response within ${limits.timeoutMs} ms`, { certain: false })),
      limits.timeoutMs,
    )
  }

  /**
   * Reads the next value. Rejects with the peer's error, `CALL_TIMEOUT`, `CONNECTION_LOST`, `MESSAGE_MALFORMED` or
   * `MESSAGE_TOO_LARGE`.
   */
  async read(): Promise<unknown> {
    const frame = this.#waiting.shift() ?? (await this.#next())
    const message = decode(frame, { bytesMax: this.#limits.messageBytesMax + HEAD_BYTES_MAX })
    if (!Array.isArray(message) || message.length !== 2 || typeof message[0] !== 'boolean')
      throw new RoostError('MESSAGE_MALFORMED', 'invalid message: expected [ok, value]')
    if (message[0] === false) throw errorFromRecord(message[1])
    return message[1]
  }

  write(value: Plain): void {
    const frame = encode([true, value])
    if (frame.length > this.#limits.messageBytesMax + HEAD_BYTES_MAX)
      throw new RoostError(
        'MESSAGE_TOO_LARGE',
        `message of ${frame.length} bytes exceeds the limit of ${this.#limits.messageBytesMax}`,
      )
    this.#frames.write(frame)
  }

  /** Sends an error to the peer and then closes the exchange. */
  refuse(thrown: unknown): void {
    const record = decode(encodeError(asRoostError(thrown)), { bytesMax: this.#limits.messageBytesMax })
    this.#frames.write(encode([false, record as Plain]))
    this.close()
  }

  /** Closes the exchange after flushing pending writes. */
  close(): void {
    clearTimeout(this.#timeout)
    this.#frames.close()
  }

  abort(reason: RoostError): void {
    clearTimeout(this.#timeout)
    this.#frames.abort(reason)
  }

  #next(): Promise<Uint8Array> {
    if (this.#ended !== undefined) return Promise.reject(this.#ended)
    return new Promise((resolve, reject) => {
      this.#reader = { resolve, reject }
    })
  }

  #take(frame: Uint8Array): void {
    const reader = this.#reader
    this.#reader = undefined
    if (reader !== undefined) reader.resolve(frame)
    else if (this.#waiting.length < WAITING_COUNT_MAX) this.#waiting.push(frame)
    else this.abort(new RoostError('BUSY', 'the peer sent too many messages without waiting for a reply'))
  }

  #end(
    reason = new RoostError('CONNECTION_LOST', 'the peer closed the stream before replying', { certain: false }),
  ): void {
    clearTimeout(this.#timeout)
    this.#ended = reason
    this.#reader?.reject(reason)
    this.#reader = undefined
  }
}
