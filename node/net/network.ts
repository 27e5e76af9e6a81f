import assert from 'node:assert/strict'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import type { Connection } from '@libp2p/interface'
import { RoostError, RoundTrips } from '../../overlay/index.ts'
import type {
  CallEnv,
  CallWire,
  Ban,
  Env,
  NodeInfo,
  PeerId,
  Plain,
  Protocol,
  Service,
  Runtime,
  Wire,
} from '../../overlay/index.ts'
import type { DirectConnections, Events, Fetch, JobDirectory, PeerPort } from '../../overlay/contract/index.ts'
import {
  ClosestPeers,
  DhtDirectory,
  DhtProviders,
  Lookups,
  PeerPruner,
  prefersJobValue,
  RoutingUpkeep,
  validateJobValue,
} from './dht/index.ts'
import {
  Counters,
  abortConnection,
  Subnets,
  type ConnectionPath,
  type ClosestAmong,
  type DirectPath,
  type Network,
  type NetworkDependencies,
  type NetworkOptions,
  type Reach,
  type Topology,
} from './base/index.ts'
import {
  connectAt,
  Dialer,
  SUSPECT_TIMEOUT_MS,
  Keepalive,
  MOVED_TIMEOUT_MS,
  SleepDetector,
} from './connections/index.ts'
import { DIRECT_PROTOCOL, DirectConnector, KEYS_PER_CONNECTION_MAX } from './direct/index.ts'
import { LinkMonitor } from './links/index.ts'
import { Driver, GRID_PROTOCOL } from './messaging/index.ts'
import {
  answerPull,
  ROSTER_PULL_PROTOCOL,
  askToJoin,
  dropUndeclaredProtocols,
  Gate,
  guardStreams,
  JOIN_PROTOCOL,
  PeerVersions,
  JoinServer,
  PeerScorer,
  UPGRADE_PROTOCOL,
  UpgradeStreams,
} from './admission/index.ts'
import {
  BulkSockets,
  HTTP_PROTOCOL,
  HttpClient,
  HttpServer,
  openTunnel,
  SOCKETS_PER_PEER_MAX,
  TUNNEL_PROTOCOL,
  TUNNELS_PER_PEER_MAX,
  TunnelServer,
  type ConnectTunnel,
} from './streams/index.ts'
import { makeGridNode, startGridNode, type GridNode, type GridNodeDependencies } from './stack/index.ts'
import { GossipEvents, guardPubsub } from './pubsub/index.ts'
import { Detours, followBestPath, FORWARD_PROTOCOL, Forwarding, Reachability } from './nat/index.ts'
import { pathOf, viaOf, type MakeTransport } from './transport/index.ts'
import { createGridPool } from './grid-pool.ts'
import { Trimmer } from './trimmer.ts'

/** The maximum number of grid streams per connection. One is in use, and a second exists while it is being replaced. */
const GRID_STREAMS_COUNT_MAX = 4
/** How long a new connection counts as still being set up. */
const HANDSHAKE_MS_MAX = 5_000
/** The longest gap between the completed dials of one burst. */
const BURST_MS = 1_000
/** The maximum number of join streams per connection: one for the join and one for a retry. */
const JOIN_STREAMS_COUNT_MAX = 2
/** The maximum number of roster pulls per connection: one in use, and earlier ones that are still closing. */
const PULL_STREAMS_COUNT_MAX = 4
/** The maximum number of upgrade streams per connection: a few comparisons, and a download of each package. */
const UPGRADE_STREAMS_COUNT_MAX = 16

/**
 * Creates and starts the network. Rejects with `PORT_TAKEN`, `ADDRESS_UNAVAILABLE` or `STORE_FAILED`, and leaves
 * nothing running in that case. The simulator passes `makeTransport` to replace the sockets.
 */
export async function createNetwork(
  options: NetworkOptions,
  dependencies: NetworkDependencies,
  makeTransport?: MakeTransport,
): Promise<Network> {
  const counters = new Counters()
  const { runtime, log, admission } = dependencies
  const scorer: PeerScorer = new PeerScorer({
    nowMs: () => runtime.nowMs,
    log,
    counters,
    disconnect: (peer, reason) => network.disconnect(peer, reason),
  })
  const versions = new PeerVersions(() => runtime.nowMs, log)
  const gate = new Gate({ log, counters, versions, admission: scorer.before(admission) })
  const subnets = new Subnets(() => runtime.nowMs)
  const node = await makeNode(options, dependencies, {
    gate,
    counters,
    makeTransport,
    // Only called after the node has started, when `network` is defined.
    isReachable: () => network.isReachable,
    aroundDial: (peer, dial) => network.aroundDhtDial(peer, dial),
    isAlive: (peer) => network.isAlive(peer),
    isNear: (host) => subnets.isNear(host),
  })
  const network: Libp2pNetwork = new Libp2pNetwork(
    node,
    { gate, scorer, counters, versions, subnets, isClient: options.isClient === true },
    dependencies,
  )
  try {
    await network.start(options, dependencies)
    return network
  } catch (thrown) {
    await network.stop()
    throw thrown
  }
}

async function makeNode(
  options: NetworkOptions,
  { runtime: { crypto }, vo }: NetworkDependencies,
  parts: Omit<GridNodeDependencies, 'validate' | 'prefer'>,
): Promise<GridNode> {
  try {
    return await makeGridNode(options, {
      ...parts,
      validate: (key, value) => validateJobValue(key, value, { crypto, vo: vo() }),
      prefer: (kept, fresh) => prefersJobValue(kept, fresh, crypto),
    })
  } catch (cause) {
    if (typeof options.store !== 'string') throw cause
    throw new RoostError('STORE_FAILED', `cannot open the database in ${options.store}`, { cause })
  }
}

class Libp2pNetwork implements Network {
  readonly self: PeerId
  readonly runtime: Runtime
  readonly forwarding: Forwarding
  readonly roundTrips = new RoundTrips()
  readonly links: LinkMonitor
  readonly #node: GridNode
  readonly #gate: Gate
  readonly #scorer: PeerScorer
  readonly #counters: Counters
  readonly otherVersions: PeerVersions
  readonly upgrades: UpgradeStreams
  readonly #dialer: Dialer
  readonly #driver: Driver
  readonly #directory: DhtDirectory
  readonly providers: DhtProviders
  readonly #events: GossipEvents
  readonly #direct: DirectConnector
  readonly #httpSockets: BulkSockets
  readonly #httpServer: HttpServer
  readonly #httpClient: HttpClient
  readonly #tunnels: TunnelServer
  readonly #forwardedTunnels: TunnelServer
  readonly #lookups: Lookups
  readonly #closest: ClosestPeers
  readonly #joinServer: JoinServer
  readonly #reachability: Reachability
  readonly #pruner: PeerPruner
  readonly #routing: RoutingUpkeep
  readonly #trimmer: Trimmer
  readonly #keepalive: Keepalive
  readonly #detours: Detours
  readonly #sleepDetector: SleepDetector
  #stopping: Promise<void> | undefined
  #topology: Topology | undefined

  constructor(
    node: GridNode,
    parts: {
      readonly gate: Gate
      readonly scorer: PeerScorer
      readonly counters: Counters
      readonly versions: PeerVersions
      readonly subnets: Subnets
      readonly isClient: boolean
    },
    { admission, runtime, vo, log, peerName = (peer) => peer }: NetworkDependencies,
  ) {
    const { gate, scorer, counters, versions, subnets } = parts
    const penalize = (peer: PeerId, protocol: string, reason: string): void => scorer.penalize(peer, protocol, reason)
    const { libp2p, records } = node
    const { dht, pubsub } = libp2p.services
    const { self, crypto } = runtime
    assert.equal(libp2p.peerId.toString(), self, 'the private key does not match runtime.self')
    this.self = self
    this.runtime = runtime
    this.#node = node
    this.#gate = gate
    this.#scorer = scorer
    this.#counters = counters
    this.otherVersions = versions
    this.#dialer = new Dialer(libp2p, gate, {
      peerName,
      aroundDial: (peer, dial) => this.forwarding.aroundOrDetour(peer, dial),
      requireNotBanned: (peer) => scorer.requireNotBanned(peer),
      isNear: (host) => subnets.isNear(host),
      nowMs: () => runtime.nowMs,
    })
    this.upgrades = new UpgradeStreams(gate, (peer) => this.#dialer.reach(peer, versions.of(peer) !== undefined))
    this.#driver = new Driver({
      peerName,
      runtime,
      log,
      counters,
      open: (peer) => this.#dialer.open(peer, GRID_PROTOCOL, GRID_STREAMS_COUNT_MAX),
      isHandshaking: (peer) => this.#isHandshaking(peer),
      penalize,
    })
    this.links = new LinkMonitor(this.#driver, this.roundTrips, {
      viaOf: (peer) => {
        const connection = gate.connectionTo(peer)
        return connection && viaOf(connection)
      },
      check: (peer) => this.#detours.check(peer),
    })
    libp2p.addEventListener('connection:open', ({ detail }) => this.links.watch(detail, () => gate.isAdmitted(detail)))
    this.#directory = new DhtDirectory({ self, crypto, vo, dht, records, counters, log })
    this.#events = new GossipEvents({ self, pubsub, counters, log, connect: (peer) => this.connect(peer), penalize })
    const guarding = { counters, penalize, nowMs: () => runtime.nowMs }
    guardPubsub(pubsub, guarding)
    libp2p.addEventListener('connection:open', ({ detail }) => guardStreams(detail, guarding))
    this.#direct = new DirectConnector({
      dialer: this.#dialer,
      findStream: (parent, id) => this.#httpSockets.find(parent, id),
      nowMs: () => runtime.nowMs,
      counters,
      log,
    })
    node.transport.serveDirect((socket) => this.#direct.accept(socket))
    libp2p.addEventListener('connection:close', ({ detail }) => this.#direct.closeChildren(detail))
    this.#httpSockets = new BulkSockets((parent, id) => this.#direct.continueStream(parent, id), this.links)
    this.#httpServer = new HttpServer(counters, penalize)
    this.#httpClient = new HttpClient({
      peerName,
      counters,
      open: async (peer) => {
        const { stream, connection } = await this.#dialer.open(peer, HTTP_PROTOCOL, SOCKETS_PER_PEER_MAX)
        return this.#httpSockets.create(stream, connection)
      },
    })
    this.#tunnels = new TunnelServer(counters, penalize)
    this.forwarding = new Forwarding({
      runtime,
      counters,
      gate,
      isClient: parts.isClient,
      dialer: this.#dialer,
      transport: node.transport,
      limits: node.relayLimits,
      isReachable: () => this.isReachable,
      members: () => this.#topology?.list(),
    })
    // The counters of tunnels describe applications, so these are not added to them.
    this.#forwardedTunnels = new TunnelServer(new Counters(), penalize)
    this.#forwardedTunnels.serve((peer, request) => this.forwarding.answer(peer, request))
    followBestPath(node, gate, (peer) => {
      this.#driver.leaveRelay(peer)
      this.#httpClient.retire(peer)
    })
    // A client has no topology, but learns the members from its gateway.
    const members = (): readonly NodeInfo[] => (this.#topology ?? this.providers.nodes)?.list() ?? []
    this.#lookups = new Lookups({ self, dht, store: libp2p.peerStore, counters, members })
    this.#closest = new ClosestPeers(this.#lookups, () => runtime.nowMs)
    this.providers = new DhtProviders({
      libp2p,
      dht,
      closest: this.#closest,
      lookups: this.#lookups,
      vo,
      connect: (peer) => this.connect(peer),
    })
    this.#joinServer = new JoinServer({ admission, counters, log })
    this.#reachability = new Reachability({
      node,
      gate,
      dialer: this.#dialer,
      driver: this.#driver,
      subnets,
      runtime,
      counters,
      log,
      disconnect: (peer, reason) => this.disconnect(peer, reason),
      onMoved: () => this.#recheckConnections(),
    })
    this.#pruner = new PeerPruner({
      store: libp2p.peerStore,
      log,
      providers: () => records.providers(),
      isInUse: async (peer) =>
        libp2p.getConnections(peer).length > 0 || (await dht.routingTable.find(peer)) !== undefined,
      currentAddresses: (peer) => this.#dialer.addressesOf(peer.toString()),
    })
    this.#routing = new RoutingUpkeep({
      self: libp2p.peerId,
      dht,
      store: libp2p.peerStore,
      closest: this.#closest,
      lookups: this.#lookups,
      topology: () => this.#topology,
    })
    this.#trimmer = new Trimmer({
      pool: createGridPool({ node, gate, dialer: this.#dialer, needs: (peer) => this.#needs(peer) }),
      driver: this.#driver,
      counters,
    })
    this.#keepalive = new Keepalive(counters)
    this.#detours = new Detours({
      gate,
      dialer: this.#dialer,
      driver: this.#driver,
      forwarding: this.forwarding,
      keepalive: this.#keepalive,
      runtime,
      counters,
      log,
    })
    this.#sleepDetector = new SleepDetector({
      nowMs: () => runtime.nowMs,
      wallMs: () => runtime.wallMs,
      onWake: (sleptMs) => {
        log.info({ sleptMs }, 'resumed after a suspend')
        this.#recheckConnections()
      },
    })
  }

  async start(
    { listen, announce = [], isClient = false, connections }: NetworkOptions,
    { admission, log }: NetworkDependencies,
  ): Promise<void> {
    const { libp2p } = this.#node
    await this.#gate.attach(libp2p)
    const streams = (count: number) => ({
      maxInboundStreams: count,
      maxOutboundStreams: count,
      // Relayed connections are treated like direct ones and pass the same gate.
      runOnLimitedConnection: true,
    })
    await libp2p.handle(JOIN_PROTOCOL, (stream, connection) => void this.#joinServer.answer(stream, connection), {
      ...streams(JOIN_STREAMS_COUNT_MAX),
    })
    await libp2p.handle(
      ROSTER_PULL_PROTOCOL,
      (stream, connection) => void answerPull(stream, connection, admission),
      streams(PULL_STREAMS_COUNT_MAX),
    )
    await libp2p.handle(
      UPGRADE_PROTOCOL,
      (stream, connection) => void this.upgrades.answer(stream, connection),
      streams(UPGRADE_STREAMS_COUNT_MAX),
    )
    await libp2p.handle(
      GRID_PROTOCOL,
      this.#gate.handler((stream, connection) => this.#driver.accept(stream, connection)),
      streams(GRID_STREAMS_COUNT_MAX),
    )
    await libp2p.handle(
      HTTP_PROTOCOL,
      this.#gate.handler((stream, connection) => this.#httpServer.accept(this.#httpSockets.create(stream, connection))),
      streams(SOCKETS_PER_PEER_MAX),
    )
    await libp2p.handle(
      DIRECT_PROTOCOL,
      this.#gate.handler((stream, connection) => void this.#direct.answer(stream, connection)),
      streams(KEYS_PER_CONNECTION_MAX),
    )
    await libp2p.handle(
      TUNNEL_PROTOCOL,
      this.#gate.handler((stream, connection) => this.#tunnels.accept(stream, connection)),
      streams(TUNNELS_PER_PEER_MAX),
    )
    await libp2p.handle(
      FORWARD_PROTOCOL,
      this.#gate.handler((stream, connection) => this.#forwardedTunnels.accept(stream, connection)),
      streams(TUNNELS_PER_PEER_MAX),
    )
    this.#detours.start()
    await startGridNode(libp2p, listen)
    for (const protocol of await dropUndeclaredProtocols(libp2p))
      log.error({ protocol }, 'not serving a protocol that does not declare who may use it')
    this.#directory.start()
    this.#reachability.start(announce, { usesRelays: !isClient })
    this.#sleepDetector.start()
    this.#pruner.start()
    this.#keepalive.start(() => libp2p.getConnections(), this.roundTrips)
    this.#routing.start()
    this.#trimmer.start(connections)
  }

  async aroundDhtDial(peer: PeerId, dial: () => Promise<Connection>): Promise<Connection> {
    await this.#dialer.released(peer)
    return this.forwarding.around(peer, dial)
  }

  isAlive(peer: PeerId): boolean {
    return this.isConnected(peer) || this.#routing.isAlive(peer)
  }

  get directory(): JobDirectory {
    return this.#directory
  }

  get events(): Events {
    return this.#events
  }

  addresses(): readonly string[] {
    return this.#reachability.addresses()
  }

  get isReachable(): boolean {
    return this.#reachability.isReachable
  }

  onAddresses(listener: (addresses: readonly string[]) => void): () => void {
    return this.#reachability.onAddresses(listener)
  }

  reach(): Reach {
    return this.#reachability.report()
  }

  checkReach(): Promise<Reach> {
    return this.#reachability.check()
  }

  checkUrls(): ReturnType<Network['checkUrls']> {
    return this.#reachability.checkUrls()
  }

  get peerPort(): PeerPort {
    return this.#node.transport
  }

  paths(): ReadonlyMap<PeerId, ConnectionPath> {
    const bestLast = this.#gate.connections().toSorted((one, other) => Number(one.direct) - Number(other.direct))
    return new Map(bestLast.map((connection) => [connection.remotePeer.toString(), pathOf(connection)]))
  }

  connectAt(address: string): Promise<PeerId> {
    this.#node.transport.trust(address)
    return connectAt(this.#node.libp2p, this.#gate, address)
  }

  know(peer: PeerId, addresses: readonly string[]): void {
    if (peer === this.self || !this.#dialer.know(peer, addresses)) return
    // The peer has moved, so its existing connections may be dead.
    void this.#keepalive.ping(this.#connectionsWith(peer), MOVED_TIMEOUT_MS)
  }

  useAddresses(source: (peer: PeerId) => readonly string[] | undefined): void {
    this.#dialer.useAddresses(source)
  }

  useTopology(topology: Topology): void {
    this.#topology = topology
  }

  async connect(peer: PeerId): Promise<void> {
    if (peer !== this.self) await this.#dialer.connect(peer)
  }

  disconnect(peer: PeerId, reason: string): void {
    for (const connection of this.#connectionsWith(peer)) abortConnection(connection, new Error(reason))
  }

  requestProbe(peer: PeerId): void {
    void this.#keepalive.ping(this.#connectionsWith(peer), SUSPECT_TIMEOUT_MS)
  }

  penalize(peer: PeerId, refusal: { readonly protocol: string; readonly reason: string }): void {
    if (peer !== this.self) this.#scorer.penalize(peer, refusal.protocol, refusal.reason)
  }

  block(peers: readonly PeerId[]): void {
    this.#scorer.block(peers)
  }

  isBlocked(peer: PeerId): boolean {
    return this.#scorer.isBlocked(peer)
  }

  cutOffs(): readonly Ban[] {
    return this.#scorer.cutOffs()
  }

  connected(): readonly PeerId[] {
    return this.#gate.peers()
  }

  isConnected(peer: PeerId): boolean {
    return this.#gate.connectionTo(peer) !== undefined
  }

  onAdmitted(listener: (peer: PeerId) => void): () => void {
    return this.#gate.onAdmitted(listener)
  }

  onLost(listener: (peer: PeerId) => void): () => void {
    return this.#gate.onLost((peer) => {
      if (!this.#trimmer.isTrimming(peer)) listener(peer)
    })
  }

  onDisconnected(listener: (peer: PeerId) => void): () => void {
    return this.#gate.onLost(listener)
  }

  mount<Message, Timer, Event>(
    wire: Wire<Message>,
    protocol: Protocol<Message, Timer, Event>,
    onEvent: (event: Event) => void,
  ): Env<Message, Timer, Event> {
    return this.#driver.mount(wire, protocol, onEvent)
  }

  serve<Request, Reply>(wire: CallWire<Request, Reply>, service: Service<Request, Reply>): CallEnv<Request, Reply> {
    return this.#driver.serve(wire, service)
  }

  unmount(wireId: string): void {
    this.#driver.unmount(wireId)
  }

  serveHttp(listener: (request: IncomingMessage, response: ServerResponse) => void): void {
    this.#httpServer.listen(listener)
  }

  peerFetch(peer: PeerId): Fetch {
    return this.#httpClient.fetchFrom(peer)
  }

  directOf(plugin: string): DirectConnections {
    return this.#direct.forPlugin(plugin)
  }

  checkDirect(peer: PeerId): Promise<DirectPath> {
    return this.#direct.check(peer)
  }

  serveTunnels(connect: ConnectTunnel): void {
    this.#tunnels.serve(connect)
  }

  async openTunnel(peer: PeerId, request: Plain, signal: AbortSignal): Promise<Duplex> {
    const { stream } = await this.#dialer.open(peer, TUNNEL_PROTOCOL, TUNNELS_PER_PEER_MAX)
    const abort = (): void => stream.abort(new Error('cancelled'))
    if (signal.aborted) abort()
    signal.addEventListener('abort', abort, { once: true })
    try {
      return await openTunnel(stream, peer, request)
    } finally {
      signal.removeEventListener('abort', abort)
    }
  }

  closest(key: Uint8Array, among: ClosestAmong): Promise<readonly PeerId[]> {
    return this.#closest.find(key, among)
  }

  async requestJoin(
    addresses: readonly string[],
    request: Plain,
  ): Promise<{ readonly peer: PeerId; readonly reply: unknown }> {
    return await this.#gate.whileJoining(() => askToJoin(this.#node.libp2p, this.otherVersions, addresses, request))
  }

  metrics(): Readonly<Record<string, number>> {
    return {
      ...Object.fromEntries(this.#counters.entries()),
      ...this.#scorer.metrics(),
      ...this.#driver.protocolMetrics,
      address_lookups: this.#dialer.lookupCount,
      connections_count: this.#node.libp2p.getConnections().length,
      streams_count: this.#node.libp2p.getConnections().reduce((sum, { streams }) => sum + streams.length, 0),
      admitted_peers_count: this.#gate.peers().length,
      unadmitted_connections_count: this.#gate.unadmittedCount,
      grid_links_count: this.#driver.linksCount,
      grid_open_calls_count: this.#driver.callsOpenCount,
      grid_waiting_bytes: this.#driver.waitingBytes,
      http_served_sockets_count: this.#httpServer.socketsCount,
      direct_connections_count: this.#direct.count,
      tunnels_served_count: this.#tunnels.count,
      forwarded_connections_count: this.#forwardedTunnels.count,
      http_asked_peers_count: this.#httpClient.poolsCount,
      ...this.#events.metrics(),
      relayed_peers_count: this.#node.libp2p.services.relay.reservations.size,
      dht_table_peers_count: this.#node.libp2p.services.dht.routingTable.size,
    }
  }

  async stop(): Promise<void> {
    this.#stopping ??= this.#stop()
    await this.#stopping
  }

  async #stop(): Promise<void> {
    this.#routing.stop()
    this.#sleepDetector.stop()
    this.#pruner.stop()
    this.#keepalive.stop()
    this.#detours.stop()
    this.#reachability.stop()
    this.#driver.stop()
    this.#trimmer.stop()
    this.#events.stop()
    this.#directory.stop()
    this.providers.stop()
    this.#gate.stop()
    this.#httpServer.stop()
    this.#direct.stop()
    this.#tunnels.stop()
    this.#forwardedTunnels.stop()
    this.#node.transport.abort()
    this.#lookups.stop()
    await this.#httpClient.stop()
    await this.#node.libp2p.stop()
    await this.#node.closeStore()
  }

  /** Pings all connections and retries relays after a suspend or a network change, when most connections are dead. */
  #recheckConnections(): void {
    this.#reachability.retryRelays()
    void this.#keepalive.ping(this.#node.libp2p.getConnections(), MOVED_TIMEOUT_MS)
  }

  #connectionsWith(peer: PeerId): Connection[] {
    return this.#node.libp2p.getConnections().filter((connection) => connection.remotePeer.toString() === peer)
  }

  /** A dial also counts while others are completing, because in a burst each handshake waits for the CPU. */
  #isHandshaking(peer: PeerId): boolean {
    return this.#node.libp2p.getConnections().some(({ remotePeer, direction, timeline }) => {
      const ageMs = Date.now() - timeline.open
      return remotePeer.toString() === peer ? ageMs < HANDSHAKE_MS_MAX : direction === 'outbound' && ageMs < BURST_MS
    })
  }

  #needs(peer: PeerId): boolean {
    const isNeighbour = this.#topology?.partners?.()?.all.includes(peer) ?? false
    return isNeighbour || this.#direct.has(peer) || this.#reachability.needs(peer) || this.#events.isListeningTo(peer)
  }
}
