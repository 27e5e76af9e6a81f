import { connect, type ConnectionOptions, type TLSSocket } from 'node:tls'
import type { LinkMeter } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { SMALL_OBJECT_BYTES_MAX } from '../protocol/index.ts'
import { asBatch } from './batch.ts'
import { readHead, writeFrames, type Frame } from './frame.ts'
import type { ObjectEndpoint } from './hosts.ts'
import { SocketReader } from './socket-reader.ts'
import type { Invitation } from './message.ts'
import { TLS } from './parameters.ts'

/** The timeout for establishing a connection. */
const CONNECT_MS = 3_000
/** The size of the read buffer. A larger one is no faster. */
const READ_BYTES = 65_536

/** A connection to a peer's listener. */
export class Connection {
  readonly #socket: TLSSocket
  readonly #reader: SocketReader

  private constructor(socket: TLSSocket, reader: SocketReader) {
    this.#socket = socket
    this.#reader = reader
  }

  static async open(
    { host, port }: ObjectEndpoint,
    { identity, key }: Invitation,
    meter?: LinkMeter,
  ): Promise<Connection> {
    const reader = new SocketReader(() => socket.resume(), meter)
    // Read into one reused buffer. By default, TLS allocates a new one for every 16 KiB.
    const onread = {
      buffer: Buffer.alloc(READ_BYTES),
      callback: (bytesCount: number, buffer: Uint8Array) => reader.take(buffer.subarray(0, bytesCount)),
    }
    const options: ConnectionOptions & { onread: typeof onread } = {
      ...TLS,
      host,
      port,
      onread,
      pskCallback: () => ({ psk: key, identity }),
      // The pre-shared key authenticates the server, so there is no certificate.
      checkServerIdentity: () => undefined,
    }
    const socket = connect(options)
    // Requests are small and must not be delayed by Nagle's algorithm.
    socket.setNoDelay(true)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const late = setTimeout(() => socket.destroy(new Error(`${host} did not answer`)), CONNECT_MS)
    socket.once('secureConnect', resolve)
    socket.on('error', reject)
    socket.on('close', () => reader.end('the peer closed the connection'))
    await promise.finally(() => clearTimeout(late))
    return new Connection(socket, reader)
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed && this.#socket.writable && this.#socket.readable
  }

  /** Sends a batch and returns one reply per request. Only one batch may be in flight. */
  async ask(requests: readonly Frame[], signal: AbortSignal): Promise<Frame[]> {
    const end = (): void => void this.#socket.destroy()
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
    this.#socket.destroy()
  }
}
