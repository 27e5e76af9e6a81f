import { connect, type ConnectionOptions, type TLSSocket } from 'node:tls'
import { RoostError } from '../../overlay/index.ts'
import { SMALL_OBJECT_BYTES_MAX } from '../protocol/index.ts'
import { asBatch } from './batch.ts'
import { readHead, writeFrames, type Frame } from './frame.ts'
import { Inflow } from './inflow.ts'
import type { Invitation } from './message.ts'
import { TLS } from './terms.ts'

/** How long a host may take to answer at all. */
const CONNECT_MS = 3_000
/** What is read from the system at once. Larger is no faster. */
const READ_BYTES = 65_536

/** A connection to a peer's listener. */
export class Connection {
  readonly #socket: TLSSocket
  readonly #inflow: Inflow

  private constructor(socket: TLSSocket, inflow: Inflow) {
    this.#socket = socket
    this.#inflow = inflow
  }

  static async open(host: string, { port, identity, key }: Invitation): Promise<Connection> {
    const inflow = new Inflow(() => socket.resume())
    // All is read to one place, and copied from there: TLS would make a buffer for each 16 KiB.
    const onread = {
      buffer: Buffer.alloc(READ_BYTES),
      callback: (bytesCount: number, buffer: Uint8Array) => inflow.take(buffer.subarray(0, bytesCount)),
    }
    const options: ConnectionOptions & { onread: typeof onread } = {
      ...TLS,
      host,
      port,
      onread,
      pskCallback: () => ({ psk: key, identity }),
      // Who knows the key is who gave it; there is no certificate.
      checkServerIdentity: () => undefined,
    }
    const socket = connect(options)
    // A request is short, and is not to wait for more to go along.
    socket.setNoDelay(true)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const late = setTimeout(() => socket.destroy(new Error(`${host} did not answer`)), CONNECT_MS)
    socket.once('secureConnect', resolve)
    socket.on('error', reject)
    socket.on('close', () => inflow.end('the peer has gone'))
    await promise.finally(() => clearTimeout(late))
    return new Connection(socket, inflow)
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed && this.#socket.writable && this.#socket.readable
  }

  /** One batch at a time; an answer for each request. */
  async ask(requests: readonly Frame[], signal: AbortSignal): Promise<Frame[]> {
    const end = (): void => void this.#socket.destroy()
    signal.addEventListener('abort', end)
    let isComplete = false
    try {
      signal.throwIfAborted()
      // Where it fails no answer comes either, or one that says why.
      const written = writeFrames(this.#socket, asBatch(requests)).catch(() => undefined)
      const answers: Frame[] = []
      while (answers.length < requests.length) {
        const { head, bodyBytes } = await readHead(this.#inflow)
        if (requests.length > 1 && bodyBytes > SMALL_OBJECT_BYTES_MAX)
          throw new RoostError('MESSAGE_TOO_LARGE', `an answer of ${bodyBytes} bytes in a batch`)
        const body = Buffer.allocUnsafeSlow(bodyBytes)
        await this.#inflow.fill(body)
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
    this.#socket.destroy()
  }
}
