import type { Connection, Libp2p, PeerId as Libp2pPeerId, StreamHandler, Topology } from '@libp2p/interface'
import type { KadDHTComponents } from '@libp2p/kad-dht'
import { repeat, type Repeating } from '../../../lib/common/index.ts'
import type { Log } from '../../../overlay/contract/index.ts'
import { RoostError, asRoostError } from '../../../overlay/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import { answerAdmission, askAdmission, type Presenting } from './handshake.ts'
import { ADMISSION_PROTOCOL, type PeerVersions } from './protocol-version.ts'
import { askPull } from './roster-pull.ts'
import { abortConnection, SETUP_TIMEOUT_MS, type Admission, type Admitted, type Counters } from '../base/index.ts'

/**
 * The connection gate restricts protocols to grid members. The exceptions are admission with its roster pull, join,
 * upgrade offers, identify and ping (the last two reveal nothing that a connection does not), and relaying for peers
 * that want to join (`JoinRelay`).
 *
 * It applies in both directions. An inbound stream on an unadmitted connection is aborted before its handler sees it.
 * libp2p's services (kad-dht, gossipsub) get a registrar that reports only admitted peers, and a connection manager
 * that opens streams only after admission.
 *
 * Admission is per connection rather than per peer, because a restarted peer has forgotten us. It costs two round
 * trips. The connection is closed when the peer's credentials expire by the local clock.
 */

/**
 * How long an unadmitted connection may stay open: enough to join over it, or for a busy machine to request admission.
 */
export const UNADMITTED_MS = SETUP_TIMEOUT_MS
/** The maximum number of unadmitted connections. Above it, new inbound ones are aborted. */
export const UNADMITTED_COUNT_MAX = 64
/** The maximum number of streams per connection that wait for admission. Further ones are aborted. */
const WAITING_STREAMS_COUNT_MAX = 32
/** How long a rejected connection stays open, so that the abort does not overtake the error message. */
const REFUSED_MS = 250
/** The interval between expiry checks. Credentials last for days, so 1 s is precise enough. */
const SWEEP_MS = 1_000

type Registrar = KadDHTComponents['registrar']
type ConnectionManager = KadDHTComponents['connectionManager']

interface Entry {
  readonly connection: Connection
  readonly openedMs: number
  /** When `keep` was last called. */
  keptMs?: number
  admitted: Admitted | undefined
  /** Resolves when the connection is admitted, and rejects once it cannot be. */
  readonly outcome: PromiseWithResolvers<void>
  isSettled: boolean
  /** Whether either side has started the admission handshake. */
  isAsked: boolean
  waitingStreamsCount: number
}

export interface GateDependencies {
  readonly admission: Pick<Admission, 'present' | 'check' | 'catchUp' | 'onFailed'>
  readonly log: Log
  readonly counters: Counters
  readonly versions: PeerVersions
}

export class Gate {
  readonly #admission: Pick<Admission, 'present' | 'check' | 'catchUp' | 'onFailed'>
  readonly #log: Log
  readonly #counters: Counters
  readonly #versions: PeerVersions
  readonly #entries = new Map<Connection, Entry>()
  readonly #admittedListeners = new Set<(peer: PeerId) => void>()
  readonly #lostListeners = new Set<(peer: PeerId) => void>()
  readonly #connectionListeners = new Set<(connection: Connection) => void>()
  /** The address of each probe in progress. Several may have the same one. */
  readonly #probed: string[] = []
  #sweep: Repeating | undefined
  #joinsOpenCount = 0

  constructor({ admission, log, counters, versions }: GateDependencies) {
    this.#versions = versions
    this.#admission = admission
    this.#log = log
    this.#counters = counters
  }

  /** Attaches the gate to a libp2p node. Call it before the node starts. */
  async attach(node: Libp2p): Promise<void> {
    this.#versions.attach(node)
    node.addEventListener('connection:open', (event) => this.#opened(event.detail))
    node.addEventListener('connection:close', (event) => this.#closed(event.detail))
    await node.handle(
      ADMISSION_PROTOCOL,
      (stream, connection) => {
        const entry = this.#entry(connection)
        entry.isAsked = true
        if (entry.isSettled || connection.direction === 'outbound')
          stream.abort(new Error('admission has already been decided'))
        else
          void this.#settleBy(
            entry,
            answerAdmission(stream, connection.remotePeer.toString(), this.#admissionOn(connection)),
          )
      },
      { runOnLimitedConnection: true },
    )
    this.#sweep = repeat(() => this.#closeExpired(), SWEEP_MS)
  }

  stop(): void {
    this.#sweep?.stop()
    this.#admittedListeners.clear()
    this.#lostListeners.clear()
    this.#connectionListeners.clear()
    for (const entry of this.#entries.values()) this.#settle(entry, new RoostError('CANCELLED', 'the node is stopping'))
  }

  isAdmitted(connection: Connection): boolean {
    const until = this.#entries.get(connection)?.admitted
    return until !== undefined && connection.status === 'open' && Date.now() < until.untilMs
  }

  /** Returns the newest admitted connection to a peer, preferring direct ones. */
  connectionTo(peer: PeerId): Connection | undefined {
    const connections = this.connections().filter((connection) => connection.remotePeer.toString() === peer)
    return connections.findLast((connection) => connection.direct) ?? connections.at(-1)
  }

  /** Returns all admitted connections, oldest first. */
  connections(): readonly Connection[] {
    return [...this.#entries.keys()].filter((connection) => this.isAdmitted(connection))
  }

  peers(): readonly PeerId[] {
    return [...new Set(this.connections().map((connection) => connection.remotePeer.toString()))]
  }

  get unadmittedCount(): number {
    let count = 0
    for (const entry of this.#entries.values()) if (entry.admitted === undefined) count++
    return count
  }

  /** Calls `listener` when a peer gains its first admitted connection. Returns a function that unsubscribes. */
  onAdmitted(listener: (peer: PeerId) => void): () => void {
    this.#admittedListeners.add(listener)
    return () => this.#admittedListeners.delete(listener)
  }

  /** Calls `listener` when a peer's last admitted connection closes. Returns a function that unsubscribes. */
  onLost(listener: (peer: PeerId) => void): () => void {
    this.#lostListeners.add(listener)
    return () => this.#lostListeners.delete(listener)
  }

  /** Calls `listener` for every admitted connection. Returns a function that unsubscribes. */
  onConnection(listener: (connection: Connection) => void): () => void {
    this.#connectionListeners.add(listener)
    return () => this.#connectionListeners.delete(listener)
  }

  /** Runs a reachability probe. Meanwhile, connections to `address` skip admission, and the caller must close them. */
  async whileProbing<Result>(address: string, probe: () => Promise<Result>): Promise<Result> {
    this.#probed.push(address)
    try {
      return await probe()
    } finally {
      this.#probed.splice(this.#probed.indexOf(address), 1)
    }
  }

  isProbe({ direction, remoteAddr }: Pick<Connection, 'direction' | 'remoteAddr'>): boolean {
    // Only the last peer id is removed, so that connections through a probed relay do not match.
    return direction === 'outbound' && this.#probed.includes(remoteAddr.toString().replace(/\/p2p\/\w+$/, ''))
  }

  /** Returns whether admission has failed for a connection. */
  isRefused(connection: Connection): boolean {
    const entry = this.#entry(connection)
    return entry.isSettled && entry.admitted === undefined
  }

  /**
   * Returns whether a connection is admitted or its handshake has started. Members start it before any other stream.
   */
  mayBeAdmitted(connection: Connection): boolean {
    const { isAsked, isSettled, admitted } = this.#entry(connection)
    return isSettled ? admitted !== undefined : isAsked
  }

  /** Waits until a connection is admitted. Rejects with the error of the side that rejected it. */
  admitted(connection: Connection): Promise<void> {
    return this.#entry(connection).outcome.promise
  }

  /**
   * Runs a join. Meanwhile, rejected connections stay open, because the join needs them, possibly to reach a relay.
   * They are closed afterwards, so that the node reconnects as a member.
   */
  async whileJoining<Result>(join: () => Promise<Result>): Promise<Result> {
    this.#joinsOpenCount++
    try {
      return await join()
    } finally {
      this.#joinsOpenCount--
      for (const { connection } of [...this.#entries.values()])
        if (connection.direction === 'outbound' && this.isRefused(connection))
          this.#abandon(connection, new RoostError('NOT_ADMITTED', 'join finished'))
    }
  }

  /**
   * Keeps a connection open for another `UNADMITTED_MS`, although it is not admitted. It is for a node of the grid that
   * has another protocol version, and is in the middle of an upgrade request.
   */
  keep(connection: Connection): void {
    const entry = this.#entry(connection)
    entry.keptMs = performance.now()
    // Dials must not wait for an admission that will never start.
    if (!entry.isAsked) this.#settle(entry, new RoostError('NOT_ADMITTED', 'the connection is only for upgrades'))
  }

  /** Returns a connection that `keep` is holding open, in whichever direction. */
  keptTo(peer: PeerId): Connection | undefined {
    return [...this.#entries.values()].findLast(
      ({ connection, keptMs = -Infinity }) =>
        performance.now() - keptMs < UNADMITTED_MS / 2 &&
        connection.status === 'open' &&
        connection.remotePeer.toString() === peer,
    )?.connection
  }

  /**
   * Wraps a handler so that it sees only admitted peers. A stream that arrives during the handshake is paused until it
   * ends.
   */
  handler(inner: StreamHandler): StreamHandler {
    return async (stream, connection) => {
      if (!this.isAdmitted(connection)) {
        const entry = this.#entry(connection)
        const mayWait = !entry.isSettled && entry.waitingStreamsCount < WAITING_STREAMS_COUNT_MAX
        const isIn = mayWait && (await this.#outcomeWith(entry, stream))
        if (!isIn) {
          this.#counters.add('gate_refused_streams')
          stream.abort(new RoostError('NOT_ADMITTED', 'this peer is not admitted'))
          return
        }
      }
      await inner(stream, connection)
    }
  }

  /**
   * Wraps a libp2p service's components so that it sees only admitted peers. A custom `handler` can accept other peers'
   * streams.
   */
  guard<Components extends { registrar: Registrar; connectionManager: ConnectionManager }>(
    components: Components,
    handler = (inner: StreamHandler): StreamHandler => this.handler(inner),
  ): Components {
    const registrar = this.#guardRegistrar(components.registrar, handler)
    const connectionManager = this.#guardConnectionManager(components.connectionManager)
    return new Proxy(components, {
      get: (target, name) => {
        if (name === 'registrar') return registrar
        if (name === 'connectionManager') return connectionManager
        return Reflect.get(target, name)
      },
    })
  }

  #guardRegistrar(registrar: Registrar, handler: (inner: StreamHandler) => StreamHandler): Registrar {
    return override(registrar, {
      handle: (protocol, inner, options) => registrar.handle(protocol, handler(inner), options),
      register: (protocol, topology, options) => registrar.register(protocol, this.#guardTopology(topology), options),
    })
  }

  #guardTopology(topology: Topology): Topology {
    const notified = new Set<string>()
    return {
      ...topology,
      onConnect: async (peer, connection) => {
        try {
          await this.admitted(connection)
        } catch {
          return
        }
        if (!this.isAdmitted(connection)) return
        notified.add(peer.toString())
        await topology.onConnect?.(peer, connection)
      },
      onDisconnect: async (peer: Libp2pPeerId) => {
        if (notified.delete(peer.toString())) await topology.onDisconnect?.(peer)
      },
    }
  }

  #guardConnectionManager(manager: ConnectionManager): ConnectionManager {
    return override(manager, {
      openStream: async (peer, protocol, options) => {
        const connection = await manager.openConnection(peer, options)
        await this.admitted(connection)
        return await connection.newStream(protocol, options)
      },
    })
  }

  async #outcomeWith(entry: Entry, stream: Parameters<StreamHandler>[0]): Promise<boolean> {
    entry.waitingStreamsCount++
    try {
      stream.pause()
      await entry.outcome.promise
      stream.resume()
      return this.isAdmitted(entry.connection)
    } catch {
      return false
    } finally {
      entry.waitingStreamsCount--
    }
  }

  #opened(connection: Connection): void {
    const entry = this.#entry(connection)
    if (this.isProbe(connection)) {
      this.#settle(entry, new RoostError('NOT_ADMITTED', 'the connection is only a reachability probe'))
    } else if (connection.direction === 'outbound') {
      void this.#settleBy(entry, this.#ask(connection))
    } else if (this.unadmittedCount > UNADMITTED_COUNT_MAX) {
      this.#counters.add('gate_overflow_connections')
      abortConnection(connection, new RoostError('BUSY', 'too many connections are awaiting admission'))
    }
  }

  async #ask(connection: Connection): Promise<Admitted> {
    if (this.#admission.present() === undefined)
      throw new RoostError('NOT_ADMITTED', 'this node has no credentials and must join first')
    const stream = await this.#versions.open(connection, ADMISSION_PROTOCOL)
    const peer = connection.remotePeer.toString()
    try {
      return await askAdmission(stream, peer, this.#admissionOn(connection))
    } catch (thrown) {
      if (asRoostError(thrown).code === 'CREDENTIAL_REVOKED')
        await this.#admission.catchUp?.(peer, (request) => askPull(connection, request)).catch(() => {})
      throw thrown
    }
  }

  #admissionOn(connection: Connection): Presenting {
    return {
      present: () => this.#admission.present(),
      check: (peer, presented) => this.#admission.check(peer, presented, (request) => askPull(connection, request)),
    }
  }

  async #settleBy(entry: Entry, admission: Promise<Admitted>): Promise<void> {
    const { connection } = entry
    const peer = connection.remotePeer.toString()
    try {
      const admitted = await admission
      await admitted.confirm?.().catch((thrown: unknown) => {
        abortConnection(connection, asRoostError(thrown))
        throw thrown
      })
      if (entry.isSettled) return
      const isNew = !this.peers().includes(peer)
      entry.admitted = admitted
      admitted.onAdmitted?.()
      if (!isNew) this.#closeOtherRuns(entry)
      this.#settle(entry)
      this.#counters.add('gate_admitted_connections')
      if (isNew) this.#notify(this.#admittedListeners, peer)
      this.#notify(this.#connectionListeners, connection)
    } catch (thrown) {
      const error = asRoostError(thrown)
      this.#admission.onFailed?.(error)
      if (entry.isSettled) return
      this.#settle(entry, error)
      this.#counters.add('gate_refused_connections')
      // `PeerVersions` logs a mismatch once.
      if (error.code !== 'PROTOCOL_MISMATCH')
        this.#log.info(
          { peer, code: error.code, err: error, direction: connection.direction },
          'connection not admitted',
        )
      if (connection.direction === 'outbound') setTimeout(() => this.#abandon(connection, error), REFUSED_MS).unref()
    }
  }

  /** The other run is dead, or else the two are clones, and will be compared when it dials again. */
  #closeOtherRuns({ connection: { remotePeer }, admitted: current }: Entry): void {
    for (const { connection, admitted } of this.#entries.values())
      if (current?.run && admitted?.run && admitted.run !== current.run && connection.remotePeer.equals(remotePeer))
        abortConnection(connection, new RoostError('CONNECTION_LOST', 'the peer has restarted'))
  }

  #settle(entry: Entry, error?: RoostError): void {
    if (entry.isSettled) return
    entry.isSettled = true
    if (error === undefined) entry.outcome.resolve()
    else entry.outcome.reject(error)
  }

  /** Closes a rejected outbound connection, unless it is kept or a join may be using it. It is then closed later. */
  #abandon(connection: Connection, reason: RoostError): void {
    const isKept = this.#entries.get(connection)?.keptMs !== undefined
    if (this.#joinsOpenCount === 0 && !isKept) abortConnection(connection, reason)
  }

  #notify<Event>(listeners: ReadonlySet<(event: Event) => void>, event: Event): void {
    for (const listener of listeners) {
      try {
        listener(event)
      } catch (thrown) {
        this.#log.error({ err: thrown }, 'connection gate listener failed')
      }
    }
  }

  #entry(connection: Connection): Entry {
    const known = this.#entries.get(connection)
    if (known !== undefined) return known
    const entry: Entry = {
      connection,
      openedMs: performance.now(),
      admitted: undefined,
      outcome: Promise.withResolvers<void>(),
      isSettled: false,
      isAsked: connection.direction === 'outbound',
      waitingStreamsCount: 0,
    }
    // Avoid an unhandled rejection if nothing awaits the outcome.
    entry.outcome.promise.catch(() => {})
    if (connection.status === 'open') this.#entries.set(connection, entry)
    else this.#settle(entry, lost())
    return entry
  }

  #closed(connection: Connection): void {
    const entry = this.#entries.get(connection)
    if (entry === undefined) return
    this.#entries.delete(connection)
    this.#settle(entry, lost())
    const peer = connection.remotePeer.toString()
    if (entry.admitted !== undefined && !this.peers().includes(peer)) this.#notify(this.#lostListeners, peer)
  }

  #closeExpired(): void {
    for (const { connection, admitted, openedMs, keptMs = openedMs } of this.#entries.values()) {
      if (connection.status !== 'open') {
        this.#closed(connection)
      } else if (admitted === undefined) {
        if (performance.now() - keptMs > UNADMITTED_MS)
          abortConnection(connection, new RoostError('NOT_ADMITTED', 'admission timed out'))
      } else if (Date.now() >= admitted.untilMs) {
        this.#counters.add('gate_expired_connections')
        this.#log.info({ peer: connection.remotePeer.toString() }, 'credentials expired')
        abortConnection(connection, new RoostError('CREDENTIAL_EXPIRED', "the peer's credentials have expired"))
      }
    }
  }
}

function lost(): RoostError {
  return new RoostError('CONNECTION_LOST', 'the connection closed before it was admitted')
}

/**
 * Returns a proxy that replaces some methods. The others stay bound to `target`, so its private fields keep working.
 */
function override<Target extends object>(target: Target, methods: Partial<Target>): Target {
  return new Proxy(target, {
    get: (inner, name) => {
      if (Object.hasOwn(methods, name)) return Reflect.get(methods, name)
      const value: unknown = Reflect.get(inner, name)
      return typeof value === 'function' ? value.bind(inner) : value
    },
  })
}
