import { PassThrough } from 'node:stream'
import type { OutputStream } from '../../../protocol/index.ts'
import type { Transport } from './transport.ts'
import { MESSAGE, protocolError, type Field, type Message } from './wire.ts'

/** How much a client may send on one channel before the job has read it. */
const WINDOW_BYTES = 2 * 1024 * 1024
const DATA_BYTES_MAX = 32 * 1024
const STDERR = 1

/** One SSH channel, with flow control in both directions (RFC 4254, section 5). */
export class Channel {
  /** The data from the client. */
  readonly input = new PassThrough()
  /** Handles a request and returns whether it is supported. */
  onRequest: (type: string, message: Message) => boolean = () => false
  readonly #transport: Transport
  readonly #remoteId: number
  readonly #dataBytesMax: number
  readonly #closed = new AbortController()
  #windowBytes: number
  #wake: () => void = () => {}

  /** Reads the client's channel number and limits from its request to open a channel. */
  constructor(transport: Transport, open: Message) {
    this.#transport = transport
    this.#remoteId = open.uint32()
    this.#windowBytes = open.uint32()
    this.#dataBytesMax = Math.min(open.uint32(), DATA_BYTES_MAX)
  }

  /** Aborts when either side closes the channel. */
  get signal(): AbortSignal {
    return this.#closed.signal
  }

  confirm(id: number): void {
    this.send(MESSAGE.openConfirmation, id, WINDOW_BYTES, DATA_BYTES_MAX)
  }

  receive(message: Message): void {
    switch (message.type) {
      case MESSAGE.data: {
        const bytes = message.bytes()
        if (this.input.writableEnded || this.input.writableLength > WINDOW_BYTES) throw protocolError('too much data')
        this.input.write(bytes, () => this.send(MESSAGE.windowAdjust, bytes.length))
        return
      }
      case MESSAGE.windowAdjust:
        this.#windowBytes += message.uint32()
        return this.#wake()
      case MESSAGE.eof:
        return void this.input.end()
      case MESSAGE.close:
        return this.close()
      case MESSAGE.request: {
        const [type, wantsReply] = [message.text(), message.boolean()]
        const isSupported = this.onRequest(type, message)
        if (wantsReply) this.send(isSupported ? MESSAGE.success : MESSAGE.failure)
      }
    }
  }

  /** Sends output, waiting for the client to make room. Calls must not overlap. */
  readonly write = async (stream: OutputStream, bytes: Uint8Array): Promise<void> => {
    for (let rest = bytes; rest.length > 0 && !this.signal.aborted;) {
      const part = rest.subarray(0, Math.min(this.#windowBytes, this.#dataBytesMax))
      this.#windowBytes -= part.length
      rest = rest.subarray(part.length)
      if (part.length === 0) await new Promise<void>((resolve) => (this.#wake = resolve))
      else if (stream === 'stdout') this.send(MESSAGE.data, part)
      else this.send(MESSAGE.extendedData, STDERR, part)
    }
  }

  send(type: number, ...fields: readonly Field[]): void {
    if (!this.signal.aborted) this.#transport.send(type, this.#remoteId, ...fields)
  }

  close(): void {
    this.send(MESSAGE.eof)
    this.send(MESSAGE.close)
    this.#closed.abort()
    this.#wake()
  }
}
