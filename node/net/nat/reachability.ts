import { isIP } from 'node:net'
import type { Connection } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import type { CallEnv, PeerId, Runtime } from '../../../overlay/index.ts'
import type { Log } from '../../../overlay/contract/index.ts'
import {
  AddressChooser,
  dnsNameOf,
  endpointOf,
  isWebSocket,
  tcpAddress,
  type Network,
  hostOf,
  isRelayed,
  outwardAddresses,
  type Counters,
  type Reach,
  type Subnets,
} from '../base/index.ts'
import { DIAL_BACK_MS, DIAL_BACK_PORTS_COUNT_MAX, DialBack, dialBackWire } from '../dial-back.ts'
import type { DialBackReply, DialBackRequest } from '../dial-back.ts'
import type { Dialer } from '../connections/index.ts'
import type { Driver } from '../messaging/index.ts'
import type { Gate } from '../admission/index.ts'
import { KAD_PROTOCOL } from '../dht/index.ts'
import type { GridNode } from '../stack/index.ts'
import { ReachMonitor } from './reach-monitor.ts'
import type { DirectPeer } from './reach-monitor.ts'
import { Relays } from './relays.ts'
import { HolePuncher } from './hole-puncher.ts'
import { pathOf } from '../transport/index.ts'

/**
 * Adapts the node to its reachability. A reachable node is a DHT server and a relay. An unreachable node makes
 * reservations at relays, advertises their addresses, and tries to dial back directly when a peer connects through one.
 * If neither node can be dialed, they try hole punching.
 */

/** The timeout for a dial-back request: one dial per port in sequence, plus the round trip. */
const ASK_MS = DIAL_BACK_PORTS_COUNT_MAX * DIAL_BACK_MS + 2_000

export interface ReachabilityDependencies {
  readonly node: GridNode
  readonly gate: Gate
  readonly dialer: Dialer
  readonly driver: Driver
  readonly subnets: Subnets
  readonly runtime: Runtime
  readonly counters: Counters
  readonly log: Log
  readonly disconnect: (peer: PeerId, reason: string) => void
  /** Called when this machine's interface addresses change. */
  readonly onMoved: () => void
}

export class Reachability {
  readonly #parts: ReachabilityDependencies
  readonly #monitor: ReachMonitor
  readonly #relays: Relays
  readonly #chooser = new AddressChooser()
  readonly #listeners = new Set<(addresses: readonly string[]) => void>()
  #calls: CallEnv<DialBackRequest, DialBackReply> | undefined
  #announced: readonly string[] = []
  #puncher: HolePuncher | undefined
  #advertised = ''
  #usesRelays = true
  #networkLocation = ''
  #listening: { readonly location: string; readonly addresses: readonly string[] } | undefined

  constructor(parts: ReachabilityDependencies) {
    this.#parts = parts
    const { node, gate, subnets, runtime, log, disconnect } = parts
    const nowMs = (): number => runtime.nowMs
    this.#relays = new Relays({
      self: runtime.self,
      store: node.reservations,
      nowMs,
      log,
      candidates: () => (this.#usesRelays ? this.#candidates() : []),
      ping: (peer, signal) => node.libp2p.services.ping.ping(peerIdFromString(peer), { signal }),
      disconnect,
      onChange: () => this.#advertiseAddresses(),
    })
    this.#monitor = new ReachMonitor({
      nowMs,
      log,
      peers: () => this.#directPeers(),
      isConnected: () => gate.peers().length > 0,
      // Unless the URL is announced, other peers cannot use it, and this node still needs its relays.
      isReachedByUrl: () =>
        this.#announced.some(isWebSocket) &&
        gate.connections().some((one) => one.direction === 'inbound' && pathOf(one) === 'websocket'),
      isNear: (host) => subnets.isNear(host),
      networkLocation: () => subnets.own(),
      ports: () => this.#ports(),
      ask: (peer, ports) => this.#calls!.call(peer, { ports }, { timeoutMs: ASK_MS }),
      relays: this.#relays,
      onVerdict: (isReachable) => this.#setDhtMode(isReachable),
      onTick: () => this.#refresh(),
    })
  }

  /** Whether this node is known to be reachable. */
  get isReachable(): boolean {
    return this.#monitor.isReachable === true
  }

  /** Starts the checks. The `announce` multiaddrs are always advertised first, whatever the checks find. */
  start(announce: readonly string[], { usesRelays = true } = {}): void {
    this.#usesRelays = usesRelays
    const { gate, driver, dialer, runtime, node } = this.#parts
    this.#announced = announce.map((address) => multiaddr(`${address}/p2p/${runtime.self}`).toString())
    const service = new DialBack({
      nowMs: () => runtime.nowMs,
      hostOf: (peer) => this.#hostOf(peer),
      answersAt: (peer, host, port) => dialer.answersAt(peer, tcpAddress({ host, port }), DIAL_BACK_MS),
    })
    this.#calls = driver.serve(dialBackWire, service)
    this.#puncher = new HolePuncher(this.#parts)
    gate.onConnection((connection) => {
      this.#chooser.noteConnection(connection.remoteAddr.toString())
      this.#upgradeToDirect(connection)
    })
    // kad-dht would keep a peer that has switched to client mode until a query to it fails.
    node.libp2p.addEventListener('peer:update', ({ detail: { peer, previous } }) => {
      if (previous?.protocols.includes(KAD_PROTOCOL) !== true || peer.protocols.includes(KAD_PROTOCOL)) return
      node.libp2p.services.dht.routingTable.remove(peer.id).catch(() => {})
    })
    gate.onLost((peer) => node.libp2p.services.relay.reservations.delete(peerIdFromString(peer)))
    this.#advertised = this.addresses().join()
    this.#networkLocation = this.#parts.subnets.own()
    this.#monitor.start()
  }

  stop(): void {
    this.#monitor.stop()
    this.#relays.stop()
    this.#listeners.clear()
  }

  addresses(): readonly string[] {
    const { subnets, runtime } = this.#parts
    const { self } = runtime
    const direct = this.#direct()
    // There is no NAT within a local subnet, so an observed address there that we do not have is a former one.
    const isOutdated = (host: string): boolean => subnets.isNear(host) && !direct.some((own) => hostOf(own) === host)
    const seen = this.#monitor
      .seenAt()
      .filter(({ host }) => !isOutdated(host))
      .map(({ host, port }) => `${tcpAddress({ host, port })}/p2p/${self}`)
    const elsewhere = this.#monitor.isReachable === false ? this.#relays.addresses() : seen
    const all = [...this.#announced, ...outwardAddresses([...elsewhere, ...direct])]
    return this.#chooser.choose(all, [...this.#announced, ...elsewhere])
  }

  onAddresses(listener: (addresses: readonly string[]) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Returns whether a peer might be unable to dial this node again, or holds a relay reservation here. */
  needs(peer: PeerId): boolean {
    return !this.isReachable || this.#parts.node.libp2p.services.relay.reservations.has(peerIdFromString(peer))
  }

  /** Allows lost or unwilling relays to be tried again immediately. */
  retryRelays(): void {
    this.#relays.retry()
  }

  async check(): Promise<Reach> {
    await this.#monitor.check()
    return this.report()
  }

  checkUrls(): ReturnType<Network['checkUrls']> {
    const endpoints = this.#announced.flatMap((address) => endpointOf(address) ?? [])
    const { transport } = this.#parts.node
    return Promise.all(
      endpoints.flatMap(({ url, ...tcp }) =>
        url === undefined ? [] : transport.probe({ ...tcp, url }).then((problem) => ({ url, problem })),
      ),
    )
  }

  report(): Reach {
    return {
      state: this.#monitor.state(),
      addresses: this.addresses(),
      relays: this.#relays.peers(),
      witnesses: this.#monitor.witnesses(),
      relayedPeersCount: this.#parts.node.libp2p.services.relay.reservations.size,
    }
  }

  /** Serves DHT queries only while reachable. An unreachable server would only delay other nodes' lookups. */
  #setDhtMode(isReachable: boolean): void {
    const { node, log } = this.#parts
    node.libp2p.services.dht.setMode(isReachable ? 'server' : 'client').catch((thrown: unknown) => {
      log.warn({ err: thrown }, 'failed to switch the DHT mode')
    })
  }

  #upgradeToDirect(connection: Connection): void {
    if (connection.direct || connection.direction !== 'inbound') return
    const { dialer, counters } = this.#parts
    void dialer.upgradeToDirect(connection.remotePeer.toString()).then((isDirect) => {
      if (isDirect) counters.add('reach_straightened_connections')
    })
  }

  #refresh(): void {
    this.#puncher?.tick()
    const networkLocation = this.#parts.subnets.own()
    if (networkLocation !== this.#networkLocation) {
      this.#networkLocation = networkLocation
      this.#parts.onMoved()
    }
    this.#advertiseAddresses()
  }

  #advertiseAddresses(): void {
    const addresses = this.addresses()
    if (addresses.join() === this.#advertised) return
    this.#advertised = addresses.join()
    for (const listener of this.#listeners) listener(addresses)
  }

  /** Returns libp2p's non-relayed addresses for this node. Listing them is slow, and they change only with the interfaces. */
  #direct(): readonly string[] {
    const location = this.#parts.subnets.own()
    if (this.#listening?.location !== location) {
      const all = this.#parts.node.libp2p.getMultiaddrs().map(String)
      this.#listening = { location, addresses: all.filter((address) => !isRelayed(address)) }
    }
    return this.#listening.addresses
  }

  #ports(): number[] {
    const ports = this.#direct()
      .filter((address) => !isWebSocket(address))
      .flatMap((address) => /\/tcp\/(\d+)/.exec(address)?.[1] ?? [])
    return [...new Set(ports.map(Number))].slice(0, DIAL_BACK_PORTS_COUNT_MAX)
  }

  /** Leaves out punched connections, which do not show that either side can be dialed. */
  #directPeers(): DirectPeer[] {
    return this.#parts.gate
      .connections()
      .filter((connection) => connection.direct && pathOf(connection) !== 'punched')
      .flatMap(({ remotePeer, remoteAddr, direction, timeline }) => {
        const host = hostOf(remoteAddr.toString()) ?? dnsNameOf(remoteAddr.toString())
        if (host === undefined) return []
        return [
          { peer: remotePeer.toString(), host, isInbound: direction === 'inbound', ageMs: Date.now() - timeline.open },
        ]
      })
  }

  /** Returns a peer's IP address, preferring the source of an inbound connection to an address that we dialed. */
  #hostOf(peer: PeerId): string | undefined {
    const connections = this.#directPeers().filter((direct) => direct.peer === peer && isIP(direct.host) !== 0)
    return (connections.findLast(({ isInbound }) => isInbound) ?? connections.at(-1))?.host
  }

  /**
   * Returns relay candidates in random order, to spread the load. Peers outside the local subnets come first, as they
   * are more likely to be reachable.
   */
  #candidates(): PeerId[] {
    const { subnets, runtime } = this.#parts
    const dialed = this.#directPeers().filter(({ isInbound }) => !isInbound)
    return dialed
      .map(({ peer, host }) => ({ peer, rank: (subnets.isNear(host) ? 1_000 : 0) + runtime.rng.below(1_000) }))
      .toSorted((left, right) => left.rank - right.rank)
      .map(({ peer }) => peer)
  }
}
