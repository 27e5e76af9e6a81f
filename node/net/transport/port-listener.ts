import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { TypedEventEmitter, type Listener, type ListenerEvents } from '@libp2p/interface'
import { getThinWaistAddresses } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import { endpointOf, SETUP_TIMEOUT_MS, tcpAddress, type Endpoint } from '../base/index.ts'
import type { OpenedStream } from './connect.ts'

/** The maximum number of sockets that have not finished a handshake. Above it, the oldest is closed. */
export const HANDSHAKES_COUNT_MAX = 256
const TLS_HANDSHAKE_RECORD = 0x16

export interface PortHandlers {
  /** Runs libp2p's handshake with the peer at the multiaddr `from`. */
  readonly libp2p: (opened: OpenedStream, from: string) => Promise<void>
  readonly tls: (socket: Socket, greeting: Buffer) => void
}

/**
 * Listens on the peer port, and tells its protocols apart by the client's first byte: 0x16 starts TLS, a capital letter
 * starts HTTP, and anything else goes to libp2p, whose greeting starts with 0x13. The socket itself is handed on, so
 * sharing the port costs nothing per byte.
 */
export class PortListener extends TypedEventEmitter<ListenerEvents> implements Listener {
  readonly #handlers: PortHandlers
  readonly #server = createServer({ noDelay: true, keepAlive: true }, (socket) => this.#accept(socket))
  readonly #sockets = new Set<Socket>()
  /** The deadline of each unfinished handshake, oldest first. */
  readonly #handshakes = new Map<Socket, NodeJS.Timeout>()
  #address: Multiaddr | undefined

  constructor(handlers: PortHandlers) {
    super()
    this.#handlers = handlers
    // Accepting fails if the process runs out of file descriptors. The server keeps listening.
    this.#server.on('error', () => {})
  }

  /** The bound address, while the listener is open. */
  get endpoint(): Endpoint | undefined {
    const bound = this.#server.address() as AddressInfo | null
    return bound === null ? undefined : { host: bound.address, port: bound.port }
  }

  async listen(address: Multiaddr): Promise<void> {
    const { host, port } = endpointOf(address.toString())!
    this.#address = address
    await once(this.#server.listen({ host, port, ipv6Only: host.includes(':') }), 'listening')
    this.safeDispatchEvent('listening')
  }

  getAddrs(): Multiaddr[] {
    const { endpoint } = this
    return endpoint === undefined ? [] : getThinWaistAddresses(this.#address, endpoint.port)
  }

  updateAnnounceAddrs(): void {}

  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve))
    for (const socket of this.#sockets) socket.destroy()
    await closed
    this.safeDispatchEvent('close')
  }

  #accept(socket: Socket): void {
    const [oldest] = this.#handshakes.keys()
    if (oldest && this.#handshakes.size >= HANDSHAKES_COUNT_MAX) this.#endHandshake(oldest.destroy())
    this.#sockets.add(socket)
    this.#handshakes.set(
      socket,
      setTimeout(() => socket.destroy(), SETUP_TIMEOUT_MS),
    )
    socket.on('error', () => {})
    socket.once('close', () => {
      this.#sockets.delete(socket)
      this.#endHandshake(socket)
    })
    socket.once('data', (first: Buffer) => {
      socket.pause().unshift(first)
      this.#dispatch(socket, first).then(
        () => this.#endHandshake(socket),
        () => socket.destroy(),
      )
    })
  }

  async #dispatch(socket: Socket, first: Buffer): Promise<void> {
    const firstByte = first.readUInt8()
    if (firstByte === TLS_HANDSHAKE_RECORD) return this.#handlers.tls(socket, first)
    const { remoteAddress = '', remotePort = 0 } = socket
    const from = tcpAddress({ host: remoteAddress.replace(/%.*/, ''), port: remotePort })
    if (!/[A-Z]/.test(String.fromCharCode(firstByte)))
      return this.#handlers.libp2p({ stream: socket, path: 'tcp' }, from)
    const stream = await (await import('./websocket.ts')).acceptWebSocket(socket)
    if (stream !== undefined) await this.#handlers.libp2p({ stream, path: 'websocket' }, `${from}/ws`)
  }

  #endHandshake(socket: Socket): void {
    clearTimeout(this.#handshakes.get(socket))
    this.#handshakes.delete(socket)
  }
}
