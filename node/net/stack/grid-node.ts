import { circuitRelayServer, circuitRelayTransport } from '@libp2p/circuit-relay-v2'
import type { CircuitRelayService } from '@libp2p/circuit-relay-v2'
import { privateKeyFromRaw } from '@libp2p/crypto/keys'
import { gossipsub } from '@libp2p/gossipsub'
import type { GossipSub } from '@libp2p/gossipsub'
import { identify } from '@libp2p/identify'
import type { Identify } from '@libp2p/identify'
import type { Connection, Libp2p, PeerId } from '@libp2p/interface'
import { kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { noise } from '@libp2p/noise'
import { ping } from '@libp2p/ping'
import type { Ping } from '@libp2p/ping'
import { multiaddr } from '@multiformats/multiaddr'
import { yamux } from '@libp2p/yamux'
import { createLibp2p } from 'libp2p'
import { RoostError } from '../../../overlay/index.ts'
import {
  bridgeRankOf,
  compareAddresses,
  isRelayed,
  SETUP_TIMEOUT_MS,
  type Counters,
  type NetworkOptions,
  type RelayLimits,
} from '../base/index.ts'
import { EVENT_BYTES_MAX, RPC_LIMITS, TOPICS } from '../pubsub/index.ts'
import { JoinRelay, type Gate } from '../admission/index.ts'
import { withBackpressure } from './circuit-relay.ts'
import { GridDatastore } from './datastore.ts'
import { withLateStreams } from './late-streams.ts'
import {
  cachePeers,
  JOB_NAMESPACE,
  KAD_PROTOCOL,
  NO_PEER_EXPIRY,
  NO_SELF_QUERY,
  RecordStore,
  type Dht,
} from '../dht/index.ts'
import { lazyTls } from './lazy-tls.ts'
import { noiseCrypto } from './noise-crypto.ts'
import type { ReservationStore } from './reservation-store.ts'
import { SocketTransport, type MakeTransport } from '../transport/index.ts'

/** Configures the libp2p node. The settings are based on measurements. */

/** The maximum number of connections, about 100 KB each. Above it, libp2p closes the least valuable ones. */
export const CONNECTIONS_COUNT_MAX = 1_000
/**
 * Inbound connections per second from one host. libp2p's default of 5 rejects most of a grid that starts on one
 * machine.
 */
const INBOUND_THRESHOLD = 200
/** The maximum number of concurrent inbound handshakes. */
const INBOUND_PENDING_COUNT_MAX = 64
/** The maximum number of inbound streams per connection. */
const INBOUND_STREAMS_COUNT_MAX = 256
/**
 * The maximum flow control window, which is also what a paused reader buffers. A larger one does not help on
 * low-latency links.
 */
const STREAM_WINDOW_BYTES_MAX = 1_048_576
/** The write buffer size at which a stream is reset. Our writers respect backpressure and stay far below it. */
const STREAM_WRITE_BYTES_MAX = 4_194_304
/** The maximum number of concurrent pings per connection. A busy peer may be pinged again before it has answered. */
const PINGS_COUNT_MAX = 8

/**
 * The default relay limits. A relay carries each byte twice. Connections between members are long-lived but carry
 * little; a bulk transfer is cut after 1 GiB and continues on a new connection.
 */
export const RELAY_LIMITS: RelayLimits = {
  reservationsMax: 64,
  connectionBytesMax: 1_073_741_824,
  connectionMsMax: 21_600_000,
}
/** The maximum number of connections to one peer through one relay. */
const RELAYED_STREAMS_COUNT_MAX = 256
/**
 * The lifetime of a relay reservation, and so the longest that a dead node holds one. It is renewed 5 minutes before
 * expiry.
 */
const RESERVATION_MS = 900_000
/** The timeout for establishing a relayed connection. */
const HOP_MS = 5_000

export interface GridServices extends Record<string, unknown> {
  readonly dht: Dht
  readonly pubsub: GossipSub
  readonly identify: Identify
  readonly ping: Ping
  readonly relay: CircuitRelayService
}

export interface GridNode {
  readonly libp2p: Libp2p<GridServices>
  readonly records: RecordStore
  readonly transport: SocketTransport
  readonly relayLimits: RelayLimits
  /** This node's relay reservations. */
  readonly reservations: ReservationStore
  /** Closes the database if this node opened it. */
  closeStore(): Promise<void>
}

/** Returns whether the new value is at least as recent as the stored one. */
type Prefer = (keptValue: Uint8Array, newValue: Uint8Array) => boolean

export interface GridNodeDependencies {
  readonly gate: Gate
  readonly counters: Counters
  /** Throws unless the value is a valid job record for the key. */
  readonly validate: (key: Uint8Array, value: Uint8Array) => void
  readonly prefer: Prefer
  /** Returns whether this node is reachable and can therefore act as a relay. */
  readonly isReachable: () => boolean
  readonly isNear: (host: string) => boolean
  /** Returns whether a peer is known to be up, so that the DHT need not ping it. */
  readonly isAlive: (peer: string) => boolean
  /** Wraps the DHT's dials; see `Forwarding.around`. */
  readonly aroundDial: (peer: string, dial: () => Promise<Connection>) => Promise<Connection>
  /** Replaces TCP and WebSockets. */
  readonly makeTransport?: MakeTransport | undefined
}

/** Creates the libp2p node without starting it, so it has no sockets or timers yet. */
export async function makeGridNode(
  settings: NetworkOptions,
  { gate, counters, validate, prefer, isReachable, isNear, isAlive, aroundDial, makeTransport }: GridNodeDependencies,
): Promise<GridNode> {
  const { privateKey, listen, announce = [], store, relay, isClient = false } = settings
  const limits = { ...RELAY_LIMITS, ...relay }
  const joinRelay = new JoinRelay(gate, counters)
  let reservations: ReservationStore | undefined
  const datastore = store === undefined ? undefined : new GridDatastore(store)
  let records: RecordStore | undefined
  if (typeof store === 'string') await datastore!.open()
  let sockets: SocketTransport | undefined
  const key = privateKeyFromRaw(privateKey)
  const self = `/p2p/${key.publicKey.toString()}`
  const libp2p = await createLibp2p<GridServices>({
    start: false,
    privateKey: key,
    addresses: {
      listen: [...listen],
      // libp2p would withhold an interface's public address until AutoNAT, which roost does not run, has confirmed it.
      announceFilter() {
        // A relay's clients and the DHT use only the first few.
        const own = sockets!
          .addresses()
          .map(String)
          .toSorted((one, other) => bridgeRankOf(one) - bridgeRankOf(other))
        return [...new Set([...announce, ...own])].map((one) => multiaddr(one + self))
      },
    },
    ...(datastore !== undefined && { datastore }),
    peerStore: NO_PEER_EXPIRY,
    transports: [
      (components) => (sockets = makeTransport?.(components, settings) ?? new SocketTransport(components, settings)),
      (components) => {
        const transport = circuitRelayTransport({
          maxInboundStopStreams: RELAYED_STREAMS_COUNT_MAX,
          maxOutboundStopStreams: RELAYED_STREAMS_COUNT_MAX,
        })(gate.guard(components))
        reservations = (transport as unknown as { reservationStore: ReservationStore }).reservationStore
        // libp2p does not recognise a relayed address if the relay's URL has a path.
        transport.dialFilter = (addresses) => addresses.filter((address) => isRelayed(address.toString()))
        return transport
      },
    ],
    // Non-members can be relayed to members, but cannot make reservations.
    connectionGater: {
      denyInboundRelayReservation: (peer) => !isReachable() || !gate.peers().includes(peer.toString()),
    },
    // Prefer Noise. Its handshake takes 16 to 24 ms of CPU across both ends, against 39 to 47 ms for TLS. Throughput is
    // similar.
    connectionEncrypters: [noise({ crypto: noiseCrypto }), lazyTls()],
    streamMuxers: [
      withLateStreams(
        yamux({
          // `Keepalive` pings the connections that are quiet. Only yamux's first ping matters: without a round-trip
          // time, it never grows a window beyond 256 KiB.
          keepAliveInterval: 86_400_000,
          maxInboundStreams: INBOUND_STREAMS_COUNT_MAX,
          streamOptions: {
            maxStreamWindowSize: STREAM_WINDOW_BYTES_MAX,
            maxReadBufferLength: 2 * STREAM_WINDOW_BYTES_MAX,
            maxWriteBufferLength: STREAM_WRITE_BYTES_MAX,
          },
        }),
      ),
    ],
    connectionManager: {
      maxConnections: CONNECTIONS_COUNT_MAX,
      dialTimeout: SETUP_TIMEOUT_MS,
      addressDialTimeout: SETUP_TIMEOUT_MS,
      inboundUpgradeTimeout: SETUP_TIMEOUT_MS,
      outboundStreamProtocolNegotiationTimeout: SETUP_TIMEOUT_MS,
      inboundStreamProtocolNegotiationTimeout: SETUP_TIMEOUT_MS,
      inboundConnectionThreshold: INBOUND_THRESHOLD,
      maxIncomingPendingConnections: INBOUND_PENDING_COUNT_MAX,
      addressSorter: (left, right) => compareAddresses(String(left.multiaddr), String(right.multiaddr), isNear),
      // In a single-machine grid, all peers connect from the same address.
      allow: ['/ip4/127.0.0.0/ipcidr/8'],
    },
    // libp2p's monitor closes a connection on any ping error, even too many concurrent pings, so a busy machine loses
    // all its connections. `Keepalive` replaces it.
    connectionMonitor: { enabled: false },
    services: {
      identify: identify({ timeout: SETUP_TIMEOUT_MS }),
      ping: ping({ maxInboundStreams: PINGS_COUNT_MAX, maxOutboundStreams: PINGS_COUNT_MAX }),
      relay: (components) => {
        const makeServer = circuitRelayServer({
          hopTimeout: HOP_MS,
          maxInboundHopStreams: RELAYED_STREAMS_COUNT_MAX,
          maxOutboundStopStreams: RELAYED_STREAMS_COUNT_MAX,
          reservations: {
            maxReservations: limits.reservationsMax,
            reservationTtl: RESERVATION_MS,
            defaultDataLimit: BigInt(limits.connectionBytesMax),
            defaultDurationLimit: limits.connectionMsMax,
          },
        })
        return withBackpressure(makeServer(gate.guard(components, (inner) => joinRelay.handler(inner))), limits)
      },
      dht: (components) => {
        records = new RecordStore(components.datastore, counters)
        const { datastore: guarded } = records
        const { connectionManager: manager } = components
        const forwarded = override(manager, 'openConnection', (peer, options) =>
          aroundDial(String(peer), () => manager.openConnection(peer, options)),
        )
        const components_ = override(
          gate.guard(override(components, 'connectionManager', forwarded)),
          'datastore',
          guarded,
        )
        // kad-dht pings every node that a reply names, before adding it. As in Kademlia, only contact should add one.
        const pinger: Ping = {
          async ping(peer, options) {
            if (isAlive(String(peer))) return 0
            if ((await dht.routingTable.find(peer as PeerId)) === undefined) throw new Error('not a contact')
            return components.ping.ping(peer, options)
          },
        }
        const dht = kadDHT({
          ...NO_SELF_QUERY,
          protocol: KAD_PROTOCOL,
          // The default mapper drops private addresses, which many grids use.
          peerInfoMapper: passthroughMapper,
          clientMode: isClient,
          validators: { [JOB_NAMESPACE]: (key, value) => validate(key, value) },
          selectors: { [JOB_NAMESPACE]: (_key, values) => best(values, prefer) },
        })(override(components_, 'ping', pinger)) as Dht
        return dht
      },
      pubsub: (components) =>
        gossipsub({
          // Publishers sign every event, so `from` can be trusted.
          globalSignaturePolicy: 'StrictSign',
          allowedTopics: [...TOPICS],
          decodeRpcLimits: RPC_LIMITS,
          fallbackToFloodsub: false,
          allowPublishToZeroTopicPeers: true,
          emitSelf: false,
          runOnLimitedConnection: true,
          // The colocation penalty would empty any mesh with more than 10 peers on one IP address.
          // Scores decay at the default rate, but in fewer steps.
          scoreParams: { IPColocationFactorWeight: 0, decayInterval: 5_000, behaviourPenaltyDecay: 0.2 ** 5 },
          maxInboundDataLength: 16 * EVENT_BYTES_MAX,
          maxOutboundBufferSize: 64 * EVENT_BYTES_MAX,
        })(gate.guard(components)),
    },
  })
  cachePeers(libp2p.peerStore)
  // libp2p takes a connection for direct if the relay's URL has a path.
  libp2p.addEventListener('connection:open', ({ detail }) => (detail.direct = !isRelayed(String(detail.remoteAddr))))
  return {
    libp2p,
    records: records!,
    transport: sockets!,
    relayLimits: limits,
    reservations: reservations!,
    closeStore: async () => {
      if (typeof store === 'string') await datastore!.close()
    },
  }
}

/** Starts the node. Rejects with `PORT_TAKEN` or `ADDRESS_UNAVAILABLE` if it cannot listen. */
export async function startGridNode(libp2p: Libp2p, listen: readonly string[]): Promise<void> {
  try {
    await libp2p.start()
  } catch (cause) {
    const text = `${String(cause)} ${cause instanceof AggregateError ? cause.errors.map(String).join(' ') : ''}`
    if (text.includes('EADDRINUSE'))
      throw new RoostError('PORT_TAKEN', `another program is listening on ${listen.join(', ')}`, { cause })
    throw new RoostError('ADDRESS_UNAVAILABLE', `cannot listen on ${listen.join(', ')}`, { cause })
  }
}

/** Returns the index of the first of the most recent values. kad-dht lists a new value before the stored one. */
function best(values: readonly Uint8Array[], prefer: Prefer): number {
  let bestIndex = 0
  for (let index = 1; index < values.length; index++) if (!prefer(values[index]!, values[bestIndex]!)) bestIndex = index
  return bestIndex
}

function override<Target extends object, Name extends keyof Target>(
  target: Target,
  name: Name,
  value: Target[Name],
): Target {
  return new Proxy(target, { get: (inner, asked) => (asked === name ? value : Reflect.get(inner, asked)) })
}
