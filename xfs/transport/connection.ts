import type { DirectConnection, LinkMeter } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { SMALL_OBJECT_BYTES_MAX } from '../protocol/index.ts'
import { asBatch } from './batch.ts'
import { readHead, writeFrames, type Frame } from './frame.ts'
import { SocketReader } from './socket-reader.ts'

/** A connection to a peer's listener. */
export class Connection {
  readonly #socket: DirectConnection
  readonly #reader: SocketReader

  constructor(socket: DirectConnection, meter?: LinkMeter) {
    this.#socket = socket
    this.#reader = new SocketReader(() => socket.resume(), meter)
    socket.read(this.#reader)
  }

  get isOpen(): boolean {
    return this.#socket.isOpen
  }

  /** Sends a batch and returns one reply per request. Only one batch may be in flight. */
  async ask(requests: readonly Frame[], signal: AbortSignal): Promise<Frame[]> {
    const end = (): void => this.#socket.close()
    signal.addEventListener('abort', end)
    let isComplete = false
    try {
      signal.throwIfAborted()
      // A write error shows up when reading: there is either no reply or one that explains it.
      const written = writeFrames(this.#socket, asBatch(requests)).catch(() => undefined)
      const answers: Frame[] = []
      while (answers.length < requests.length) {
        const { head, bodyBytes } = await readHead(this.#reader)
        if (requests.length > 1 && bodyBytes > SMALL_OBJECT_BYTES_MAX)
          throw new RoostError('MESSAGE_TOO_LARGE', `reply of ${bodyBytes} bytes is too large for a batch`)
        const body = Buffer.allocUnsafeSlow(bodyBytes)
        await this.#reader.fill(body)
        answers.push({ head, body })
      }
      await written
      isComplete = true
      return answers
    } finally {
      signal.removeEventListener('abort', end)
      if (!isComplete) end()
    }
  }

  close(): void {
    this.#socket.close()
  }
}
