import { randomBytes } from 'node:crypto'
import { addAbortListener } from 'node:events'
import type { Socket } from 'node:net'
import type { Connection, Stream } from '@libp2p/interface'
import { staggered } from '../../../lib/common/index.ts'
import type { DirectConnection, DirectConnections, Log } from '../../../overlay/contract/index.ts'
import { BoundedMap, RoostError, shape, type PeerId, type ShapeOf } from '../../../overlay/index.ts'
import { SETUP_TIMEOUT_MS, type Counters, type DirectPath, type Endpoint } from '../base/index.ts'
import type { Dialer } from '../connections/index.ts'
import { Exchange } from '../framing/index.ts'
import { dialedEndpointOf, endpointsOf } from './endpoints.ts'
import type { ConnectionKey, Grant, TlsConnection } from './tls.ts'

/**
 * Direct connections are TLS connections to the peer port that carry bulk data past libp2p. Each belongs to an admitted
 * libp2p connection, its *parent*. The dialer asks for a pre-shared key on a stream of the parent, and the key is valid
 * while that stream is open. Both ends close a direct connection when its parent closes, so revocation, expiry, bans and
 * broken links need no code here.
 */
export const DIRECT_PROTOCOL = '/roost/direct/1'

/** The limit on the streams, and so the valid keys, of one parent. */
export const KEYS_PER_CONNECTION_MAX = 32
const EXCHANGE = { messageBytesMax: 1_024, timeoutMs: SETUP_TIMEOUT_MS } as const
/** The limits on the connections of one parent, and on the incoming ones of all. Further ones are closed immediately. */
const CHILDREN_COUNT_MAX = 192
const ACCEPTED_COUNT_MAX = 1_024
/** How long a peer whose port is unreachable is not dialed again. */
const FALLBACK_MS = 300_000
/** How long one of a peer's addresses is tried before the next one is tried as well. */
const STAGGER_MS = 500
/** The number of peers whose last outcome is remembered. The oldest is evicted. */
const PEERS_COUNT_MAX = 4_096

/** A connection is for a plugin, continues the parent's HTTP stream with this id, or else only tests the path. */
const purposeShape = shape.record({ plugin: shape.optional(shape.text(64)), stream: shape.optional(shape.text(64)) })
const keyShape = shape.record({ identity: shape.text(64), key: shape.bytes(64) })

type Purpose = ShapeOf<typeof purposeShape>
type Accept = (connection: DirectConnection) => void

export interface DirectConnectorDependencies {
  readonly dialer: Pick<Dialer, 'connect' | 'addressesToDial'>
  /** Returns the function that continues an HTTP stream, if there is such a stream. */
  readonly findStream: (parent: Connection, id: string) => Accept | undefined
  readonly nowMs: () => number
  readonly counters: Counters
  readonly log: Log
}

export class DirectConnector {
  readonly #parts: DirectConnectorDependencies
  readonly #plugins = new Map<string, Accept>()
  readonly #grants = new Map<string, Grant>()
  readonly #children = new Map<Connection, Set<TlsConnection>>()
  /** All incoming sockets, including those that are still in the TLS handshake. */
  readonly #accepted = new Set<Socket>()
  /** The endpoint at which each peer answered last, or until when it is not dialed. */
  readonly #outcomes = new BoundedMap<PeerId, Endpoint | number>(PEERS_COUNT_MAX)
  #handshake: ((socket: Socket) => void) | undefined

  constructor(parts: DirectConnectorDependencies) {
    this.#parts = parts
  }

  get count(): number {
    return [...this.#children.values()].reduce((sum, { size }) => sum + size, 0)
  }

  has(peer: PeerId): boolean {
    return [...this.#children.keys()].some(({ remotePeer }) => remotePeer.toString() === peer)
  }

  forPlugin(plugin: string): DirectConnections {
    return {
      serve: (accept) => {
        this.#plugins.set(plugin, accept)
        return () => void this.#plugins.delete(plugin)
      },
      open: async (peer, signal) => {
        const aborted = Promise.withResolvers<undefined>()
        using _listener = addAbortListener(signal, () => aborted.resolve(undefined))
        const opening = this.#parts.dialer.connect(peer).then(
          (parent) => this.#open(parent, { plugin }),
          // The caller falls back on libp2p, which reports the reason.
          () => undefined,
        )
        const connection = await Promise.race([opening, aborted.promise])
        if (!connection) void opening.then((late) => late?.close())
        return connection
      },
    }
  }

  /** Opens a connection that continues an HTTP stream. Only the end that dialed the parent does, since it knows a way. */
  async continueStream(parent: Connection, stream: string): Promise<DirectConnection | undefined> {
    return dialedEndpointOf(parent) && this.#open(parent, { stream })
  }

  /** Tests the direct path to a peer. Rejects if the peer does not answer on libp2p either. */
  async check(peer: PeerId): Promise<DirectPath> {
    const parent = await this.#parts.dialer.connect(peer)
    const opened = await this.#dial(parent, {})
    opened?.connection.close()
    return { isOpen: opened !== undefined, port: (opened?.endpoint ?? this.#endpointsOf(parent)[0])?.port }
  }

  /** Issues a key on an admitted peer's stream. Never rejects. */
  async answer(stream: Stream, parent: Connection): Promise<void> {
    const exchange = new Exchange(stream, EXCHANGE)
    const [identity, key] = [randomBytes(16).toString('hex'), randomBytes(32)]
    try {
      const accept = this.#acceptorFor(purposeShape(await exchange.read(), 'purpose'), parent)
      // Imported lazily, because many nodes never move bulk data.
      const { createAcceptor } = await import('./tls.ts')
      this.#handshake ??= createAcceptor((given) => this.#grants.get(given))
      this.#grants.set(identity, {
        peer: parent.remotePeer.toString(),
        key,
        accept: (connection) => void (this.#adopt(parent, connection) && accept(connection)),
      })
      exchange.write({ identity, key })
      // The dialer closes the stream when it is done. The time limit and the loss of the parent end it too.
      await exchange.read().catch(() => {})
      exchange.close()
    } catch (thrown) {
      exchange.refuse(thrown)
    } finally {
      this.#grants.delete(identity)
    }
  }

  /** Takes a socket from the peer port. It has not been authenticated. */
  accept(socket: Socket): void {
    if (!this.#handshake || this.#accepted.size >= ACCEPTED_COUNT_MAX) return void socket.destroy()
    this.#accepted.add(socket.once('close', () => this.#accepted.delete(socket)))
    this.#handshake(socket)
  }

  /** Closes the direct connections of a libp2p connection that has closed. */
  closeChildren(parent: Connection): void {
    for (const connection of this.#children.get(parent) ?? []) connection.close()
  }

  stop(): void {
    for (const parent of this.#children.keys()) this.closeChildren(parent)
    for (const socket of this.#accepted) socket.destroy()
  }

  #acceptorFor({ plugin, stream }: Purpose, parent: Connection): Accept {
    if (plugin === undefined && stream === undefined) return (connection) => connection.end()
    const accept = stream === undefined ? this.#plugins.get(plugin!) : this.#parts.findStream(parent, stream)
    if (!accept) throw new RoostError('PROTOCOL_UNKNOWN', 'nothing here accepts this direct connection')
    return accept
  }

  async #open(parent: Connection, purpose: Purpose): Promise<DirectConnection | undefined> {
    const peer = parent.remotePeer.toString()
    // A failed dial may have met the broken link that led to this detour, so try again once that is over.
    if (!parent.direct) return void this.#outcomes.delete(peer)
    const outcome = this.#outcomes.get(peer)
    if (typeof outcome === 'number' && outcome > this.#parts.nowMs()) return undefined
    try {
      return (await this.#dial(parent, purpose))?.connection
    } catch (error) {
      this.#parts.log.debug({ peer, error }, 'got no key for a direct connection')
      return undefined
    }
  }

  /** Returns undefined if no endpoint answers. Rejects if the peer issues no key. */
  async #dial(
    parent: Connection,
    purpose: Purpose,
  ): Promise<{ connection: TlsConnection; endpoint: Endpoint } | undefined> {
    const [peer, endpoints] = [parent.remotePeer.toString(), this.#endpointsOf(parent)]
    if (endpoints.length === 0) return undefined
    const options = {
      signal: AbortSignal.timeout(SETUP_TIMEOUT_MS),
      maxOutboundStreams: KEYS_PER_CONNECTION_MAX,
      runOnLimitedConnection: true,
    }
    const [stream, { dial }] = await Promise.all([parent.newStream(DIRECT_PROTOCOL, options), import('./tls.ts')])
    const exchange = new Exchange(stream, EXCHANGE)
    using _exchange = { [Symbol.dispose]: () => exchange.close() }
    exchange.write(purpose)
    const key: ConnectionKey = keyShape(await exchange.read(), 'key')
    // A stream can continue on only one connection, and the peer could choose another than this node does.
    const attempts = endpoints
      .slice(0, purpose.stream === undefined ? undefined : 1)
      .map((endpoint) => async () => ({ endpoint, connection: await dial(peer, endpoint, key) }))
    const opened = await staggered(attempts, STAGGER_MS, (late) => late.connection.close()).catch(() => undefined)
    this.#outcomes.renew(peer, opened?.endpoint ?? this.#parts.nowMs() + FALLBACK_MS)
    return opened && this.#adopt(parent, opened.connection) ? opened : undefined
  }

  /** Returns where to dial a peer, best first. */
  #endpointsOf(parent: Connection): Endpoint[] {
    const peer = parent.remotePeer.toString()
    const known = [dialedEndpointOf(parent), this.#outcomes.get(peer)].filter((one) => typeof one === 'object')
    const all = [...known, ...endpointsOf(this.#parts.dialer.addressesToDial(peer).map(String))]
    return [...new Map(all.map((endpoint) => [`${endpoint.host} ${endpoint.port}`, endpoint])).values()]
  }

  /** Ties a connection to its parent. Closes it and returns false if the parent is gone or has too many. */
  #adopt(parent: Connection, connection: TlsConnection): boolean {
    const children = this.#children.get(parent) ?? new Set()
    if (parent.status !== 'open' || children.size >= CHILDREN_COUNT_MAX) {
      connection.close()
      return false
    }
    this.#children.set(parent, children.add(connection))
    this.#parts.counters.add('direct_opened_connections')
    void connection.closed.then(() => {
      children.delete(connection)
      if (children.size === 0) this.#children.delete(parent)
    })
    return true
  }
}
