import type { IncomingMessage, ServerResponse } from 'node:http'
import type { Duplex } from 'node:stream'
import type { Level } from 'level'
import type {
  DirectConnections,
  Events,
  Fetch,
  JobDirectory,
  Links,
  Log,
  PeerPort,
} from '../../../overlay/contract/index.ts'
import type {
  RoostError,
  Ban,
  Discovery,
  PeerId,
  Plain,
  ProtocolHost,
  Providers,
  RoundTrips,
  Runtime,
} from '../../../overlay/index.ts'

/** The interface between the daemon and the network. Code outside `node/net` does not depend on libp2p. */

/** Decides which peers are admitted. The network treats credentials as opaque values. */
export interface Admission {
  /** Returns this node's credentials, or undefined if it has not joined yet. */
  present(): Plain | undefined
  /**
   * Checks the credentials of an authenticated peer and returns the Unix time at which they expire. A `RoostError` such
   * as `CREDENTIAL_INVALID` or `CREDENTIAL_EXPIRED` is sent to the peer.
   */
  check(peer: PeerId, presented: unknown, pull: Pull): Admitted | Promise<Admitted>
  /** Called if a peer says that this node is revoked, to fetch the proof. */
  catchUp?(peer: PeerId, pull: Pull): Promise<void>
  /** Receives the error of a failed handshake, which may come from an untrusted peer. */
  onFailed?(error: RoostError): void
  /** Answers a `Pull` from an untrusted peer. */
  answerPull?(peer: PeerId, request: unknown): Plain
  /** Handles a join request from an untrusted peer. If absent, join requests fail with `NOT_ADMITTED`. */
  join?(peer: PeerId, request: unknown): Plain | Promise<Plain>
}

/** Requests that reach the grid's nodes whatever their protocol version. */
export interface UpgradeChannel {
  serve(service: UpgradeService): void
  ask(peer: PeerId, request: Plain): Promise<unknown>
  /** Sends a request to the peer's `Admission.answerPull`. */
  pullRoster(peer: PeerId, request: Plain): Promise<unknown>
}

export interface UpgradeService {
  /** Returns whether a peer may send requests. The gate has not checked it. */
  accepts(peer: PeerId): boolean
  answer(peer: PeerId, request: unknown): Promise<Plain>
}

/** Sends a request to the peer's `answerPull`, over the connection that is being admitted. */
type Pull = (request: Plain) => Promise<unknown>

export interface Admitted {
  readonly untilMs: number
  /** A last check after the handshake. The peer's streams wait for it, and the connection closes if it rejects. */
  readonly confirm?: () => Promise<void>
  /** Identifies the run of the peer's daemon. Admitting it closes the connections of its other runs. */
  readonly run?: string
  readonly onAdmitted?: () => void
}

export interface NetworkOptions {
  /** The ed25519 key of `runtime.self`, in the 64-byte form that `rawPrivateKey` returns. */
  readonly privateKey: Uint8Array
  /**
   * Multiaddrs to listen on, such as `/ip4/0.0.0.0/tcp/4510`. Port 0 picks a free one. If empty, the node only dials
   * out.
   */
  readonly listen: readonly string[]
  /** Multiaddrs to advertise ahead of the listen addresses, for example a forwarded port or a DNS name. */
  readonly announce?: readonly string[]
  /** Multiaddrs from the user's ticket. Like those given to `connectAt`, they may be loopback or link-local URLs. */
  readonly trusted?: readonly string[]
  /** Whether to stay unreachable: a client reserves no relays and serves no DHT records. */
  readonly isClient?: boolean
  /** Storage for DHT records and peers: a directory for a separate database, or an open database. Default: memory. */
  readonly store?: string | Level<string, Uint8Array>
  /** Overrides for `RELAY_LIMITS`. They apply to the connections that this node relays or forwards. */
  readonly relay?: Partial<RelayLimits>
  readonly proxy?: ProxySettings | undefined
  readonly connections?: ConnectionLimits
}

/** Connections that have carried nothing for `idleMs` are closed to stay within `countMax`. */
export interface ConnectionLimits {
  readonly countMax?: number | undefined
  readonly idleMs?: number
}

/** What discovery knows about the grid. */
export type Topology = Pick<Discovery, 'list' | 'hasSeveralCells' | 'partners'>

/** The values of `https_proxy` and `no_proxy`. */
export interface ProxySettings {
  readonly url: string
  readonly exemptions: string
}

/** How a connection reaches its peer. `proxy` is TCP or a WebSocket through this node's HTTP proxy. */
export type ConnectionPath = 'tcp' | 'websocket' | 'proxy' | 'punched' | 'relayed'

/** Limits on relaying for members. `JoinRelay` has stricter ones for non-members. */
export interface RelayLimits {
  /** The maximum number of reservations. Further nodes must use another relay. */
  readonly reservationsMax: number
  /** The bytes, in both directions together, after which a relayed connection is closed. The peers may reconnect. */
  readonly connectionBytesMax: number
  readonly connectionMsMax: number
}

/** The outcome of dialing a direct connection. */
export interface DirectPath {
  readonly isOpen: boolean
  /** The port that answered, or else the first that was tried. Undefined if the peer has no TCP address. */
  readonly port: number | undefined
}

/** This node's reachability. */
export interface Reach {
  /**
   * `reachable`: peers can dial it. `relayed`: peers connect through a relay. `cut-off`: peers cannot connect at all,
   * or it has lost all of them. `unknown`: no peer has tested it yet.
   */
  readonly state: 'reachable' | 'relayed' | 'cut-off' | 'unknown'
  /** The multiaddrs that this node advertises. */
  readonly addresses: readonly string[]
  /** The nodes that relay for this one. */
  readonly relays: readonly PeerId[]
  /** The results of the last dial-back check. Empty if inbound connections made a check unnecessary. */
  readonly witnesses: readonly DialBackResult[]
  /** The number of nodes for which this one is a relay. */
  readonly relayedPeersCount: number
}

/** The result of asking one peer to dial back. The API calls these `witnesses`. */
export interface DialBackResult {
  readonly peer: PeerId
  /** This node's IP address as seen by the peer. */
  readonly host: string | undefined
  /** The ports on which the peer reached this node. */
  readonly open: readonly number[]
  readonly answer: 'reached' | 'not-reached' | 'silent'
}

export interface NetworkDependencies {
  readonly admission: Admission
  /** The node's identity, clocks, random source and cryptography, which protocols receive in their `Env`. */
  readonly runtime: Runtime
  /**
   * Returns the authority's fingerprint, for directory records. It is a function because a joining node does not have
   * one yet.
   */
  readonly vo: () => string
  /** Returns a peer's name for error messages. Default: its id. */
  readonly peerName?: (peer: PeerId) => string
  readonly log: Log
}

/** This node's network. No input from a peer can make these methods throw unexpectedly or crash the process. */
export interface Network extends ProtocolHost {
  readonly directory: JobDirectory
  readonly providers: NodeProviders
  readonly events: Events
  readonly peerPort: PeerPort
  readonly roundTrips: RoundTrips
  readonly links: Required<Links> & { probe(peer: PeerId, signal: AbortSignal): Promise<void> }
  /** Returns the multiaddrs that peers can dial, each ending in `/p2p/<self>`. */
  addresses(): readonly string[]
  /** Calls `listener` when `addresses()` changes. Returns a function that unsubscribes. */
  onAddresses(listener: (addresses: readonly string[]) => void): () => void
  /** Returns the last known reachability. */
  reach(): Reach
  /** Asks peers to dial back and returns the reachability. Takes several seconds if the node is unreachable. */
  checkReach(): Promise<Reach>
  /** Opens each WebSocket URL that this node announces, and returns why it failed, if it did. */
  checkUrls(): Promise<{ readonly url: string; readonly problem: string | undefined }[]>
  /** Returns how each connected peer is reached. */
  paths(): ReadonlyMap<PeerId, ConnectionPath>
  /**
   * Ensures an admitted connection to whichever node listens at a multiaddr, and returns that node. Rejects like
   * `connect`, or with `USAGE` if it is this node.
   */
  connectAt(address: string): Promise<PeerId>
  /** Replaces the known addresses of a peer. Invalid multiaddrs are skipped. */
  know(peer: PeerId, addresses: readonly string[]): void
  /** Sets a source of further addresses, which is consulted before each dial. */
  useAddresses(source: (peer: PeerId) => readonly string[] | undefined): void
  /** Tells the network which connections to keep, which members the DHT can use without a lookup, and which get detours. */
  useTopology(topology: Topology): void
  /** Ensures an admitted connection to a peer. Rejects with `PEER_UNREACHABLE`, `NOT_ADMITTED` or `CREDENTIAL_...`. */
  connect(peer: PeerId): Promise<void>
  /** Treats exactly these peers as unreachable, to test a partition. */
  block(peers: readonly PeerId[]): void
  isBlocked(peer: PeerId): boolean
  /** Closes all connections to a peer. It may reconnect if `Admission.check` accepts it. */
  disconnect(peer: PeerId, reason: string): void
  /**
   * Probes the connections to a silent peer and closes those that do not respond within seconds, so that the next
   * message redials.
   */
  requestProbe(peer: PeerId): void
  /**
   * Counts a rejected message against a peer. The strings must not come from the peer. After too many, the peer is
   * banned temporarily: disconnected, denied admission and not dialed.
   */
  penalize(peer: PeerId, refusal: { readonly protocol: string; readonly reason: string }): void
  /** Returns the currently banned peers. Times are on the `runtime.nowMs` clock. */
  cutOffs(): readonly Ban[]
  /** The peers that were recently up with another protocol version than this node's, and their versions. */
  readonly otherVersions: {
    of(peer: PeerId): number | undefined
    list(): readonly PeerId[]
    watch(listener: (peer: PeerId) => void): () => void
  }
  readonly upgrades: UpgradeChannel
  /** Returns the peers with an admitted connection. */
  connected(): readonly PeerId[]
  isConnected(peer: PeerId): boolean
  /** Calls `listener` when a peer gains its first admitted connection. Returns a function that unsubscribes. */
  onAdmitted(listener: (peer: PeerId) => void): () => void
  /** Calls `listener` when a peer's last connection closes unexpectedly. Returns a function that unsubscribes. */
  onLost(listener: (peer: PeerId) => void): () => void
  /** Calls `listener` when a peer's last connection closes, also if it was idle. Returns a function that unsubscribes. */
  onDisconnected(listener: (peer: PeerId) => void): () => void

  /**
   * Stops a mounted protocol or service. Its handlers, timers and events no longer run, and pending calls fail with
   * `CANCELLED`.
   */
  unmount(wireId: string): void

  /** Passes admitted peers' HTTP requests to `listener`. `callerOf(request)` identifies the sender. */
  serveHttp(listener: (request: IncomingMessage, response: ServerResponse) => void): void
  /**
   * Returns a `fetch` that sends requests to a peer and ignores the URL's host. It fails with the same errors as an
   * RPC.
   */
  peerFetch(peer: PeerId): Fetch

  /** Returns a plugin's direct connections. */
  directOf(plugin: string): DirectConnections
  /** Opens and closes a direct connection to a peer. Rejects if the peer does not answer on libp2p either. */
  checkDirect(peer: PeerId): Promise<DirectPath>

  /**
   * Accepts tunnels from admitted peers. `connect` must validate the request and return the target stream. If it
   * rejects, the error is sent to the peer.
   */
  serveTunnels(connect: (peer: PeerId, request: unknown) => Promise<Duplex>): void
  /**
   * Opens a tunnel to a peer's `connect` handler. Rejects with the peer's error or an RPC error. `signal` cancels only
   * the opening.
   */
  openTunnel(peer: PeerId, request: Plain, signal: AbortSignal): Promise<Duplex>

  /**
   * Returns the `count` nodes closest to a DHT key, closest first. The candidates are `known` and, in a large grid, the
   * results of a DHT lookup other than those matching `except`.
   */
  closest(key: Uint8Array, among: ClosestAmong): Promise<readonly PeerId[]>

  /**
   * Sends a join request to the first address that answers. If an address ends in `/p2p/<id>`, the peer must have that
   * id. Rejects with the peer's error, `PEER_UNREACHABLE`, `CALL_TIMEOUT` or `CONNECTION_LOST`.
   */
  requestJoin(addresses: readonly string[], request: Plain): Promise<{ readonly peer: PeerId; readonly reply: unknown }>

  /** Returns counters and gauges for `/metrics`. Each name ends in its unit. */
  metrics(): Readonly<Record<string, number>>
  /** Stops the network, after which it no longer keeps the process alive. Idempotent. */
  stop(): Promise<void>
}

/** The candidates for `Network.closest`. */
export interface ClosestAmong {
  readonly count: number
  readonly known: readonly PeerId[]
  /** Whether `known` is only one cell of the grid. Default: guessed from its size. */
  readonly isPartial?: boolean | undefined
  readonly except: (peer: PeerId) => boolean
}

export interface NodeProviders extends Providers {
  configure(settings: ProviderSettings): void
}

export interface ProviderSettings {
  readonly nodes: Pick<Topology, 'list' | 'hasSeveralCells'>
  readonly hasFallback: boolean
  /** How often lost holders are replaced. Default: 5 s. */
  readonly checkMs?: number
}
