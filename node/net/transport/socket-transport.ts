import { setMaxListeners } from 'node:events'
import type { Socket } from 'node:net'
import { serviceCapabilities, transportSymbol } from '@libp2p/interface'
import type {
  ComponentLogger,
  Connection,
  DialTransportOptions,
  Listener,
  PeerId as Libp2pPeerId,
  Transport,
  Upgrader,
} from '@libp2p/interface'
import { multiaddr, type Multiaddr } from '@multiformats/multiaddr'
import type { PeerPort } from '../../../overlay/contract/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import {
  describeDialError,
  DIRECT_ALPN,
  endpointOf,
  SETUP_TIMEOUT_MS,
  type Endpoint,
  type NetworkOptions,
} from '../base/index.ts'
import { openEndpoint, type OpenedStream } from './connect.ts'
import { DuplexConnection } from './duplex-connection.ts'
import { PortListener } from './port-listener.ts'
import { UrlPolicy } from './url-policy.ts'

export interface TransportComponents {
  readonly peerId: Libp2pPeerId
  readonly logger: ComponentLogger
  readonly upgrader: Upgrader
}

export type MakeTransport = (components: TransportComponents, options: NetworkOptions) => SocketTransport

/**
 * The libp2p transport for TCP and WebSockets. libp2p's own transports each need a port to themselves, and cannot use a
 * socket from a proxy or a hole punch. Every stream passes through libp2p's upgrader, and so through the gate.
 */
export class SocketTransport implements Transport, PeerPort {
  readonly [transportSymbol] = true
  readonly [Symbol.toStringTag] = 'roost-sockets'
  readonly [serviceCapabilities] = ['@libp2p/transport']
  readonly #components: TransportComponents
  readonly #dialing: Parameters<typeof openEndpoint>[1]
  readonly #listeners: PortListener[] = []
  readonly #stopping = new AbortController()
  /** The multiaddr of each dial whose handshake is in progress. */
  readonly #handshakes = new Map<OpenedStream, string>()
  #acceptTls: ((socket: Socket) => void) | undefined
  #acceptDirect = (socket: Socket): void => void socket.destroy()

  constructor(components: TransportComponents, options: NetworkOptions) {
    this.#components = components
    this.#dialing = { proxy: options.proxy, urls: new UrlPolicy(options) }
    setMaxListeners(Infinity, this.#stopping.signal)
  }

  /** Adds a multiaddr to `NetworkOptions.trusted`. */
  trust(address: string): void {
    this.#dialing.urls.trust(address)
  }

  /** Aborts the handshakes in progress. libp2p closes the listeners and the established connections. */
  abort(): void {
    this.#stopping.abort()
  }

  /** Returns a signal that aborts after a time, or when the node stops. */
  deadline(timeoutMs: number = SETUP_TIMEOUT_MS): AbortSignal {
    const late = new AbortController()
    setTimeout(() => late.abort(), timeoutMs).unref()
    return AbortSignal.any([this.#stopping.signal, late.signal])
  }

  endpoints(): Endpoint[] {
    return this.#listeners.flatMap(({ endpoint }) => endpoint ?? [])
  }

  /** Returns the multiaddr of every interface on which this node listens. */
  addresses(): Multiaddr[] {
    return this.#listeners.flatMap((listener) => listener.getAddrs())
  }

  serveTls(accept: (socket: Socket) => void): () => void {
    if (this.#acceptTls) throw new Error('another plugin already serves TLS on the peer port')
    this.#acceptTls = accept
    return () => (this.#acceptTls = undefined)
  }

  /** Passes `accept` the TLS sockets that are not for `serveTls`. */
  serveDirect(accept: (socket: Socket) => void): void {
    this.#acceptDirect = accept
  }

  createListener(): Listener {
    const listener = new PortListener({
      libp2p: (opened, from) => this.accept(opened, from),
      tls: (socket, greeting) =>
        this.#acceptTls && !greeting.includes(DIRECT_ALPN) ? this.#acceptTls(socket) : this.#acceptDirect(socket),
    })
    this.#listeners.push(listener)
    return listener
  }

  listenFilter(addresses: Multiaddr[]): Multiaddr[] {
    return this.dialFilter(addresses)
  }

  dialFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses.filter((address) => endpointOf(address.toString()) !== undefined)
  }

  async dial(address: Multiaddr, { signal }: DialTransportOptions): Promise<Connection> {
    const to = address.toString()
    const opened = await openEndpoint(endpointOf(to)!, this.#dialing, signal)
    this.#handshakes.set(opened, to)
    return this.initiate(opened, to, signal).finally(() => this.#handshakes.delete(opened))
  }

  /** Returns whether a dial has reached one of a peer's addresses and is waiting for the handshake. */
  isHandshakingWith(peer: PeerId): boolean {
    return [...this.#handshakes.values()].some((address) => address.endsWith(`/p2p/${peer}`))
  }

  /** Opens and closes a stream to an endpoint. Returns the reason if that fails. */
  probe(endpoint: Endpoint): Promise<string | undefined> {
    return openEndpoint(endpoint, this.#dialing, this.deadline()).then(
      ({ stream }) => void stream.destroy(),
      describeDialError,
    )
  }

  /** Runs the dialer's handshake on a stream. If the multiaddr `to` ends in a peer id, the peer must prove it. */
  initiate(opened: OpenedStream, to: string, signal: AbortSignal = this.deadline()): Promise<Connection> {
    return this.#upgrade(opened, to, 'outbound', (raw) => this.#components.upgrader.upgradeOutbound(raw, { signal }))
  }

  /** Runs the listener's handshake on a stream. */
  accept(opened: OpenedStream, from: string): Promise<void> {
    const { signal } = this.#stopping
    return this.#upgrade(opened, from, 'inbound', (raw) => this.#components.upgrader.upgradeInbound(raw, { signal }))
  }

  async #upgrade<Result>(
    opened: OpenedStream,
    address: string,
    direction: Connection['direction'],
    upgrade: (raw: DuplexConnection) => Promise<Result>,
  ): Promise<Result> {
    try {
      const log = this.#components.logger.forComponent('roost:connection')
      return await upgrade(new DuplexConnection(opened, { remoteAddr: multiaddr(address), direction, log }))
    } catch (thrown) {
      opened.stream.destroy(thrown as Error)
      throw thrown
    }
  }
}
