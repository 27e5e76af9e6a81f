import { randomUUID } from 'node:crypto'
import { duplexPair, type Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Connection } from '@libp2p/interface'
import { staggered } from '../../../lib/common/index.ts'
import { RoostError, shape, type NodeInfo, type PeerId, type Runtime, type ShapeOf } from '../../../overlay/index.ts'
import type { Gate } from '../admission/index.ts'
import { isLoopback, isRelayed, type Counters, type RelayLimits } from '../base/index.ts'
import type { Dialer } from '../connections/index.ts'
import { isComplete, openTunnel, TUNNELS_PER_PEER_MAX, type StreamSocket } from '../streams/index.ts'
import { forwarderOf, pathOf, type SocketTransport } from '../transport/index.ts'
import { DetourChoice } from './detour-choice.ts'
import { TunnelChain } from './tunnel-chain.ts'

/**
 * Forwarding lets a node that can dial only part of the grid reach the rest, as through an SSH jump host. Circuit relay
 * cannot do that: it reaches only nodes with a reservation, and a node that its neighbours can dial makes none. A detour is a
 * forwarded connection between two nodes that could dial each other if the link between them worked.
 *
 * The caller opens a tunnel to a forwarder, which opens a second one to the target. Both run on admitted connections,
 * and the request names a node, never an address. The two ends then run a handshake and admission of their own.
 *
 * The forwarder applies its relay limits to each tunnel. The caller asks for the next one halfway to those limits.
 */
export const FORWARD_PROTOCOL = '/roost/forward/1'

/** `chain` is a random id that all tunnels of one connection share. */
export const forwardRequestShape = shape.record({ to: shape.peerId, chain: shape.optional(shape.text(36)) })
type ForwardRequest = ShapeOf<typeof forwardRequestShape>

/** How long an ordinary dial runs alone. It gets longer if the peer has relays of its own, which should be used. */
const HEAD_START_MS = 500
const RELAYED_HEAD_START_MS = 3_000
const FORWARDERS_COUNT_MAX = 2
/** How long a dial waits for a detour, so that a silent forwarder delays its error little. The attempt continues. */
const DETOUR_WAIT_MS = 5_000

export interface ForwardingDependencies {
  readonly runtime: Runtime
  readonly counters: Counters
  readonly isClient: boolean
  readonly gate: Gate
  readonly dialer: Dialer
  readonly transport: SocketTransport
  readonly limits: RelayLimits
  readonly isReachable: () => boolean
  /** Returns the failure detector's members, or undefined if this node runs none. */
  readonly members: () => readonly NodeInfo[] | undefined
}

export class Forwarding {
  readonly #parts: ForwardingDependencies
  /** The connections that are being set up, by target. Concurrent dials share them. */
  readonly #pending = new Map<PeerId, Promise<Connection>>()
  /** The forwarded connections of which this node is the target, by id. */
  readonly #chains = new Map<string, TunnelChain>()
  /** Whether a peer has ever been reached only through a forwarder. */
  #hasForwarded = false
  readonly #choice: DetourChoice

  constructor(parts: ForwardingDependencies) {
    this.#parts = parts
    this.#choice = new DetourChoice(parts.runtime)
  }

  /** Runs `dial`, and also tries forwarders if it fails or is slow. Rejects with the error of `dial`. */
  async around(
    peer: PeerId,
    dial: () => Promise<Connection>,
    further: () => readonly Connection[] = () => [],
  ): Promise<Connection> {
    const forwarders = this.#forwardersTo(peer)
    if (forwarders.length === 0) return dial()
    const hasRelays = this.#parts.dialer.addressesOf(peer)?.some((address) => isRelayed(address.toString()))
    // On a slow link or a busy machine, forwarding would double every dial of a node that does not need it.
    const isLikelyDirect = !this.#hasForwarded && this.#dialedCount() > FORWARDERS_COUNT_MAX
    return staggered(
      [dial, async () => this.#parts.gate.connectionTo(peer) ?? this.#connect(peer, [...forwarders, ...further()])],
      hasRelays || isLikelyDirect ? RELAYED_HEAD_START_MS : HEAD_START_MS,
    ).catch(({ errors }: AggregateError) => Promise.reject(errors[0]))
  }

  /**
   * Runs `dial` like `around`, and also tries a detour if it fails or is slow. Do not use it for a dial that its caller may
   * cancel, which would look like a broken link.
   */
  async aroundOrDetour(peer: PeerId, dial: () => Promise<Connection>): Promise<Connection> {
    const { gate, dialer, transport, members } = this.#parts
    if (this.#forwardersTo(peer).length > 0) return this.around(peer, dial, () => this.#chooseDetours(peer, members()))
    const dialing = dial()
    const detour = async (): Promise<Connection> => {
      // The link works and the peer is busy. A second handshake would only add to its load.
      const late = transport.isHandshakingWith(peer) ? await dialing.catch(() => undefined) : undefined
      const known = late ?? gate.connectionTo(peer)
      if (known !== undefined) return known
      const forwarders = dialer.knowsAddressOf(peer) ? this.#chooseDetours(peer, members()) : []
      if (forwarders.length === 0) return dialing
      const givenUp = sleep(DETOUR_WAIT_MS, undefined, { ref: false }).then(() => dialing)
      return Promise.race([this.#connect(peer, forwarders), givenUp])
    }
    return staggered([() => dialing, detour], RELAYED_HEAD_START_MS).catch(() => dialing)
  }

  /** Returns an admitted connection through a third node, or undefined if none can be opened now. Never rejects. */
  async detourTo(peer: PeerId): Promise<Connection | undefined> {
    const { gate, members } = this.#parts
    const known = gate.connections().findLast(({ direct, remotePeer }) => !direct && remotePeer.toString() === peer)
    if (known !== undefined) return known
    const forwarders = this.#chooseDetours(peer, members() ?? [])
    if (forwarders.length === 0) return undefined
    try {
      const connection = await this.#connect(peer, forwarders)
      await gate.admitted(connection)
      return connection
    } catch {
      // The peer is down, or no forwarder reaches it either.
      return undefined
    }
  }

  /** Answers an admitted peer's request, as the target or as the forwarder. */
  async answer(from: PeerId, value: unknown): Promise<Duplex> {
    const { runtime, isClient, dialer, limits } = this.#parts
    const request = forwardRequestShape(value, 'request')
    if (request.to === runtime.self) return this.#accept(from, request.chain ?? randomUUID())
    if (isClient) throw new RoostError('DENIED', 'this machine is a client, which serves no other nodes')
    const tunnel = await this.#tunnel(await dialer.connect(request.to, { mayForward: false }), request)
    return tunnel.limit(limits)
  }

  /** Starts or continues an inbound connection, and returns the stream to join to its tunnel. */
  #accept(forwarder: PeerId, id: string): Duplex {
    const sides = duplexPair()
    for (const side of sides)
      side
        .on('error', () => {})
        .once('close', () => {
          if (!isComplete(side)) for (const each of sides) each.destroy()
        })
    const [tunnel, tunnelEnd] = sides
    const known = this.#chains.get(id)
    if (known) known.accept(tunnel)
    else {
      const stream = new TunnelChain(tunnel).once('close', () => this.#chains.delete(id))
      this.#chains.set(id, stream)
      this.#parts.transport.accept({ stream, path: 'relayed', forwarder }, '/p2p-circuit').catch(() => {})
    }
    return tunnelEnd
  }

  /** Returns the number of peers that this node has dialed without a proxy or a relay. */
  #dialedCount(): number {
    const dialed = this.#parts.gate.connections().filter((one) => one.direction === 'outbound' && pathOf(one) === 'tcp')
    return new Set(dialed.map(({ remotePeer }) => remotePeer.toString())).size
  }

  /** Returns the connections that cross a proxy or, unless this node is reachable, perhaps a firewall. */
  #forwardersTo(peer: PeerId): Connection[] {
    const { gate, isReachable } = this.#parts
    const dialed = gate
      .connections()
      .filter(({ direction, remotePeer }) => direction === 'outbound' && remotePeer.toString() !== peer)
    const proxied = dialed.filter((connection) => ['websocket', 'proxy'].includes(pathOf(connection)))
    const plain = isReachable()
      ? []
      : dialed.filter((one) => pathOf(one) === 'tcp' && !isLoopback(String(one.remoteAddr)))
    return [...new Map([...proxied, ...plain].map((one) => [String(one.remotePeer), one])).values()].slice(
      0,
      FORWARDERS_COUNT_MAX,
    )
  }

  #chooseDetours(peer: PeerId, members: readonly NodeInfo[] | undefined): Connection[] {
    if (members === undefined) return []
    const { gate } = this.#parts
    const neighbours = gate
      .connections()
      .filter(({ direct }) => direct)
      .map(({ remotePeer, direction }) => ({ peer: remotePeer.toString(), isDialed: direction === 'outbound' }))
    return this.#choice.choose(peer, members, neighbours).flatMap((forwarder) => gate.connectionTo(forwarder) ?? [])
  }

  async #connect(peer: PeerId, forwarders: readonly Connection[]): Promise<Connection> {
    const { gate, transport, counters } = this.#parts
    const known = this.#pending.get(peer)
    if (known !== undefined) return known
    counters.add('detour_attempts')
    const attempts = [...new Map(forwarders.map((one) => [String(one.remotePeer), one])).values()].map(
      (forwarder) => async () => {
        const stream = await this.#openChain(forwarder, peer)
        return transport.initiate(
          { stream, path: 'relayed', forwarder: String(forwarder.remotePeer) },
          `/p2p/${String(forwarder.remotePeer)}/p2p-circuit/p2p/${peer}`,
        )
      },
    )
    const connecting = staggered(attempts, RELAYED_HEAD_START_MS)
    void connecting
      .then(async (connection) => {
        await gate.admitted(connection)
        this.#hasForwarded ||= gate.connectionTo(peer)?.direct === false
        this.#choice.noteSuccess(forwarderOf(connection))
      })
      .catch(() => this.#choice.noteFailure(peer))
      .then(() => this.#pending.delete(peer))
    this.#pending.set(peer, connecting)
    return connecting
  }

  async #openChain(forwarder: Connection, to: PeerId): Promise<TunnelChain> {
    const { connectionBytesMax, connectionMsMax } = this.#parts.limits
    const halfway = { connectionBytesMax: connectionBytesMax / 2, connectionMsMax: connectionMsMax / 2 }
    const request = { to, chain: randomUUID() }
    const open = async (): Promise<Duplex> =>
      (await this.#tunnel(forwarder, request)).limit(halfway, () => chain.offer(open()))
    const chain = new TunnelChain(await open())
    return chain
  }

  async #tunnel(connection: Connection, request: ForwardRequest): Promise<StreamSocket> {
    const stream = await connection.newStream(FORWARD_PROTOCOL, {
      signal: this.#parts.transport.deadline(),
      runOnLimitedConnection: true,
      maxOutboundStreams: TUNNELS_PER_PEER_MAX,
    })
    return openTunnel(stream, connection.remotePeer.toString(), request)
  }
}
