/**
 * An in-memory replacement for TCP and Noise, on which the simulator runs whole grids in one process. A connection is an
 * ordered byte stream with latency. A machine that is unplugged sends nothing more, not even a reset.
 */
import { Duplex } from 'node:stream'
import { TypedEventEmitter } from '@libp2p/interface'
import type { Connection, DialTransportOptions, Listener, ListenerEvents, Logger } from '@libp2p/interface'
import { multiaddr, type Multiaddr } from '@multiformats/multiaddr'
import type { NetworkOptions } from '../base/index.ts'
import { CONNECT_MS } from './connect.ts'
import { DuplexConnection } from './duplex-connection.ts'
import { SocketTransport, type TransportComponents } from './socket-transport.ts'

/** The round trips before the muxer is negotiated: one for TCP, and one in place of the encryption handshake. */
const SETUP_ROUND_TRIPS = 2

/** libp2p derives a logger for each stream from that of its connection, which is slow with the default one. */
const SILENT: Logger = Object.assign(() => {}, { error() {}, trace() {}, enabled: false, newScope: () => SILENT })

/** Draws the one-way delay between two listen addresses, in milliseconds. */
export type Delay = (from: string, to: string) => number

export class MemoryNetwork {
  /** The payload of all connections, without the overhead of TCP and encryption. */
  sentBytes: number = 0
  connectionsCount: number = 0
  readonly delayMs: Delay
  readonly listeners: Map<string, MemoryTransport> = new Map()

  constructor(delayMs: Delay) {
    this.delayMs = delayMs
  }

  /** Creates the transport of a node, which listens on the first address of `options.listen`. */
  readonly makeTransport = (components: TransportComponents, options: NetworkOptions): SocketTransport =>
    new MemoryTransport(this, components, options)

  /** Silences the machine at an address. Bytes that it has already sent still arrive. */
  unplug(address: string): void {
    this.listeners.delete(address)
  }
}

class MemoryTransport extends SocketTransport {
  readonly #network: MemoryNetwork
  readonly #components: TransportComponents
  readonly #address: string

  constructor(network: MemoryNetwork, components: TransportComponents, options: NetworkOptions) {
    super(components, options)
    this.#network = network
    this.#components = components
    this.#address = options.listen[0]!
    network.listeners.set(this.#address, this)
  }

  get #isPlugged(): boolean {
    return this.#network.listeners.get(this.#address) === this
  }

  override addresses(): Multiaddr[] {
    return [multiaddr(this.#address)]
  }

  override createListener(): Listener {
    const events = new TypedEventEmitter<ListenerEvents>()
    return Object.assign(events, {
      listen: async () => void events.safeDispatchEvent('listening'),
      close: async () => void events.safeDispatchEvent('close'),
      getAddrs: () => this.addresses(),
      updateAnnounceAddrs: () => {},
    })
  }

  override async dial(address: Multiaddr, { signal }: DialTransportOptions): Promise<Connection> {
    const to = address.toString().replace(/\/p2p\/\w+$/, '')
    const remote = this.#network.listeners.get(to)
    const setupMs = remote && this.#isPlugged ? this.#setupMs(to) : Infinity
    const isLate = setupMs / SETUP_ROUND_TRIPS > CONNECT_MS
    await wait(isLate ? CONNECT_MS : setupMs, signal)
    if (remote === undefined || isLate) throw new Error('timed out')
    this.#network.connectionsCount++
    const near: MemorySocket = new MemorySocket((bytes) => this.#send(near, bytes, remote, far))
    const far: MemorySocket = new MemorySocket((bytes) => remote.#send(far, bytes, this, near))
    if (remote.#isPlugged) remote.#accept(far, this)
    const raw = this.#wrap(near, address, 'outbound')
    const options = { signal, skipEncryption: true, remotePeer: remote.#components.peerId }
    return this.#components.upgrader.upgradeOutbound(raw, options).catch((thrown: Error) => {
      near.destroy(thrown)
      throw thrown
    })
  }

  #setupMs(to: string): number {
    const { delayMs } = this.#network
    return SETUP_ROUND_TRIPS * (delayMs(this.#address, to) + delayMs(to, this.#address))
  }

  #accept(socket: MemorySocket, from: MemoryTransport): void {
    const raw = this.#wrap(socket, multiaddr(from.#address), 'inbound')
    const options = { signal: new AbortController().signal, skipEncryption: true, remotePeer: from.#components.peerId }
    this.#components.upgrader.upgradeInbound(raw, options).catch((thrown: Error) => socket.destroy(thrown))
  }

  #wrap(stream: MemorySocket, remoteAddr: Multiaddr, direction: Connection['direction']): DuplexConnection {
    return new DuplexConnection({ stream, path: 'tcp' }, { remoteAddr, direction, log: SILENT })
  }

  /** Delivers bytes, or the end of the stream, after everything that was sent before. */
  #send(from: MemorySocket, bytes: Buffer | null, remote: MemoryTransport, to: MemorySocket): void {
    if (!this.#isPlugged) return
    this.#network.sentBytes += bytes?.length ?? 0
    const nowMs = performance.now()
    from.arrivalMs = Math.max(from.arrivalMs, nowMs + this.#network.delayMs(this.#address, remote.#address))
    setTimeout(() => {
      if (remote.#isPlugged && !to.destroyed) to.push(bytes)
    }, from.arrivalMs - nowMs)
  }
}

class MemorySocket extends Duplex {
  /** When the last bytes written arrive at the other end. */
  arrivalMs = 0
  readonly #send: (bytes: Buffer | null) => void
  #hasEnded = false

  constructor(send: (bytes: Buffer | null) => void) {
    super()
    this.#send = send
  }

  override _read(): void {}

  override _writev(chunks: { chunk: Buffer }[], done: () => void): void {
    this.#send(Buffer.concat(chunks.map(({ chunk }) => chunk)))
    done()
  }

  override _final(done: () => void): void {
    this.#end()
    done()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.#end()
    done(error)
  }

  #end(): void {
    if (!this.#hasEnded) this.#send(null)
    this.#hasEnded = true
  }
}

function wait(ms: number, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted()
  const { promise, resolve, reject } = Promise.withResolvers<void>()
  const abort = (): void => reject(signal.reason)
  signal.addEventListener('abort', abort)
  setTimeout(resolve, ms)
  return promise.finally(() => signal.removeEventListener('abort', abort))
}
