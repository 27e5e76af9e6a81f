import type { Connection, Logger, Stream } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import type { Multiaddr } from '@multiformats/multiaddr'
import { ADDRESS_COUNT_MAX, BoundedMap, RoostError } from '../../../overlay/index.ts'
import type { CallEnv, CallWire, Log, PeerId, ProtocolHost } from '../../../overlay/index.ts'
import { PeerScorer } from '../admission/index.ts'
import { AddressChooser, bridgeRankOf, Counters, hostOf, isRelayed, outwardAddresses } from '../base/index.ts'
import { SETUP_TIMEOUT_MS } from '../base/index.ts'
import { parseAddress } from '../connections/index.ts'
import { Driver } from '../messaging/index.ts'
import { inTime, messageOf, type Reporter } from './callbacks.ts'
import { Clones, relayChallenge } from './clones.ts'
import { PROTOCOL_PREFIX } from './options.ts'
import { createPortableRuntime } from './runtime.ts'
import { Stalls } from './stalls.ts'
import type { ResourceDiscoveryComponents, ResourceDiscoveryInit } from './types.ts'

/** The maximum number of peers with recorded addresses. The least recently updated is evicted. */
const KNOWN_PEERS_COUNT_MAX = 20_000
const STREAM_OPTIONS = { maxInboundStreams: 4, maxOutboundStreams: 4, runOnLimitedConnection: true }

/** An empty call that shows whether a peer runs this overlay and admits the caller. */
const presenceWire: CallWire<null, null> = {
  id: '/roost/presence/1',
  messageBytesMax: 16,
  parseRequest: () => null,
  parseReply: () => null,
}

/**
 * Runs the daemon's messaging on an application's libp2p. The connections belong to the application, so refusing or
 * banning a peer closes only this service's streams.
 */
export class EmbeddedNetwork {
  readonly host: ProtocolHost
  readonly scorer: PeerScorer
  readonly log: Log
  readonly protocol: string
  readonly driver: Driver
  readonly counters = new Counters()
  readonly chooser = new AddressChooser()
  readonly stalls: Stalls
  readonly clones: Clones
  readonly #challengeProtocol: string
  readonly #components: ResourceDiscoveryComponents
  readonly #admit: NonNullable<ResourceDiscoveryInit['admit']>
  readonly #reporter: Reporter
  readonly #presence: CallEnv<null, null>
  readonly #known = new BoundedMap<PeerId, readonly string[]>(KNOWN_PEERS_COUNT_MAX)
  /** What `admit` has last returned for each peer. */
  readonly #verdicts = new BoundedMap<PeerId, boolean>(KNOWN_PEERS_COUNT_MAX)
  readonly #opening = new Set<PeerId>()
  /** The peers that `canDial` is dialing. */
  readonly #checking = new Set<PeerId>()
  /** The peers for which `admit` is deciding whether this node may open a stream. */
  readonly #admitting = new Set<PeerId>()
  readonly #dialed = new WeakSet<Connection>()
  readonly #listedAddressesOf: (peer: PeerId) => readonly string[] | undefined

  constructor(
    components: ResourceDiscoveryComponents,
    { admit = () => true, protocolPrefix = PROTOCOL_PREFIX }: ResourceDiscoveryInit,
    listedAddressesOf: (peer: PeerId) => readonly string[] | undefined,
    reporter: Reporter,
  ) {
    this.#reporter = reporter
    this.#components = components
    this.#admit = admit
    this.protocol = `/${protocolPrefix}/discovery/1`
    this.#challengeProtocol = `/${protocolPrefix}/discovery/challenge/1`
    this.#listedAddressesOf = listedAddressesOf
    this.log = adaptLogger(components.logger.forComponent('roost:discovery'))
    const runtime = createPortableRuntime(components.privateKey)
    this.stalls = new Stalls(runtime)
    this.clones = new Clones(runtime, reporter)
    const shared = { log: this.log, counters: this.counters, nowMs: () => runtime.nowMs }
    this.scorer = new PeerScorer({ ...shared, disconnect: (peer, reason) => this.#abortStreams(peer, reason) })
    this.driver = new Driver({
      ...shared,
      runtime,
      peerName: (peer) => peer,
      open: (peer) => this.#open(peer),
      isHandshaking: (peer) =>
        this.#admitting.has(peer) || (this.#opening.has(peer) && this.connectionsWith(peer).length > 0),
      penalize: (peer, protocol, reason) => this.scorer.penalize(peer, protocol, reason),
    })
    this.host = {
      self: runtime.self,
      runtime,
      mount: (wire, protocol, onEvent) => this.driver.mount(wire, protocol, onEvent),
      serve: (wire, service) => this.stalls.retrying(this.driver.serve(wire, service)),
    }
    this.#presence = this.host.serve(presenceWire, { answer: () => null })
  }

  /** Starts answering the challenges that reveal a clone. */
  start(): Promise<void> {
    return this.#handle(this.#challengeProtocol, (stream, { remotePeer: peer }) => {
      this.clones.answer(stream).catch((error: unknown) => this.log.debug({ peer, error }, 'a challenge has failed'))
    })
  }

  /** Lets peers open streams to this node, which a client does not. */
  acceptStreams(): Promise<void> {
    return this.#handle(this.protocol, (stream, connection) => {
      this.driver.accept(stream, connection)
      const peer = connection.remotePeer.toString()
      const other = this.connectionsWith(peer).find((one) => one !== connection && this.#hasStream(one))
      if (other === undefined) return
      relayChallenge([other, connection], this.#challengeProtocol).catch((error: unknown) =>
        this.log.debug({ peer, error }, 'found no clone behind a second connection'),
      )
    })
  }

  async stop(): Promise<void> {
    this.driver.stop()
    for (const protocol of [this.protocol, this.#challengeProtocol]) await this.#components.registrar.unhandle(protocol)
  }

  #handle(protocol: string, accept: (stream: Stream, connection: Connection) => void): Promise<void> {
    const guarded = async (stream: Stream, connection: Connection): Promise<void> => {
      if (await this.admits(connection.remotePeer.toString())) accept(stream, connection)
      else stream.abort(new Error('not admitted'))
    }
    return this.#components.registrar.handle(protocol, guarded, STREAM_OPTIONS)
  }

  #hasStream({ streams }: Connection): boolean {
    return streams.some(({ protocol }) => protocol === this.protocol)
  }

  /** Returns the addresses for this node's descriptor. Only relayed ones need its id. */
  ownAddresses(): readonly string[] {
    const addresses = outwardAddresses(this.#components.addressManager.getAddresses().map(String))
    const all = addresses.map((address) =>
      isRelayed(address) ? address : address.replace(`/p2p/${this.host.self}`, ''),
    )
    const chosen = this.chooser.choose(all)
    this.#reportOmitted(all, chosen)
    return chosen
  }

  /** Reports the hosts that are not advertised with any transport, except for those of bridges. */
  #reportOmitted(all: readonly string[], chosen: readonly string[]): void {
    const hosts = new Set(chosen.map(hostOf))
    const omitted = all.filter((address) => !hosts.has(hostOf(address)) && bridgeRankOf(address) === 0)
    if (omitted.length === 0) return
    const message = `resourceDiscovery: a node advertises at most ${ADDRESS_COUNT_MAX} addresses, so peers will not learn ${omitted.join(', ')}`
    const hint = "choose the addresses with libp2p's addresses.listen or addresses.announceFilter"
    this.#reporter.report('addresses', new RoostError('USAGE', message, { hint }))
  }

  /** Returns whether this node has an address that needs no relay. */
  isListening(): boolean {
    return this.ownAddresses().some((address) => !isRelayed(address))
  }

  /** Opens a stream to a peer. Rejects unless it runs this overlay and admits this node. */
  async connect(peer: PeerId): Promise<void> {
    await this.#presence.call(peer, null, { timeoutMs: SETUP_TIMEOUT_MS })
  }

  /** Returns whether a new connection to a peer at these addresses succeeds, and closes it again. */
  async canDial(peer: PeerId, addresses: readonly string[]): Promise<boolean> {
    const multiaddrs = addresses.flatMap((address) => parseAddress(peer, address))
    if (multiaddrs.length === 0) return false
    const before = this.connectionsWith(peer)
    this.#checking.add(peer)
    try {
      const options = { force: true, signal: AbortSignal.timeout(SETUP_TIMEOUT_MS) }
      const connection = await this.#components.connectionManager.openConnection(multiaddrs, options)
      // Both ends prefer an older connection for their streams, unless only the new one is direct.
      const isSpare = before.some(({ status, direct }) => status === 'open' && (direct || !connection.direct))
      if (isSpare && !before.includes(connection)) await connection.close().catch((error) => connection.abort(error))
      else this.#dialed.add(connection)
      return true
    } catch (error) {
      this.log.debug({ peer, error }, 'cannot dial a peer at its advertised addresses')
      return false
    } finally {
      this.#checking.delete(peer)
    }
  }

  /** Returns the peers with which this service has a stream. */
  connectedPeers(): PeerId[] {
    const connections = this.#components.connectionManager
      .getConnections()
      .filter((connection) => connection.status === 'open' && this.#hasStream(connection))
    return [...new Set(connections.map(({ remotePeer }) => remotePeer.toString()))]
  }

  /** Returns whether this service opened a connection, rather than the application or the peer. */
  hasDialed(connection: Connection): boolean {
    return this.#dialed.has(connection)
  }

  know(peer: PeerId, addresses: readonly string[]): void {
    if (addresses.length > 0) this.#known.renew(peer, addresses)
  }

  addressesOf(peer: PeerId): Multiaddr[] {
    const addresses = new Set([...(this.#listedAddressesOf(peer) ?? []), ...(this.#known.get(peer) ?? [])])
    return [...addresses].flatMap((address) => parseAddress(peer, address))
  }

  /** Returns whether this service is opening a stream or a connection to a peer. */
  isOpening(peer: PeerId): boolean {
    return this.#opening.has(peer) || this.#checking.has(peer)
  }

  /** Returns whether the application has chosen to leave a peer out, so that an answer without it is complete. */
  hasRefused(peer: PeerId): boolean {
    return this.#verdicts.get(peer) === false
  }

  async admits(peer: PeerId): Promise<boolean> {
    try {
      this.scorer.requireNotBanned(peer)
    } catch (error) {
      this.log.warn({ peer, error }, 'refused a peer')
      return false
    }
    try {
      const isAdmitted = Boolean(await inTime(this.#admit(peerIdFromString(peer)), 'admit'))
      this.#verdicts.renew(peer, isAdmitted)
      return isAdmitted
    } catch (cause) {
      const message = `resourceDiscovery: refused ${peer}, because admit() failed: ${messageOf(cause)}`
      const options = { cause, data: { peer }, hint: 'return false to refuse a peer without this report' }
      this.#reporter.report('admit', new RoostError('NOT_ADMITTED', message, options))
      return false
    }
  }

  async #open(peer: PeerId): Promise<{ stream: Stream; connection: Connection }> {
    this.#admitting.add(peer)
    const isAdmitted = await this.admits(peer)
    this.#admitting.delete(peer)
    if (!isAdmitted) throw new RoostError('NOT_ADMITTED', `${peer} is not admitted`)
    this.#opening.add(peer)
    try {
      const signal = AbortSignal.timeout(SETUP_TIMEOUT_MS)
      const [open] = this.connectionsWith(peer).toSorted((one, other) => Number(other.direct) - Number(one.direct))
      const connection = open ?? (await this.#dial(peer, signal))
      return { connection, stream: await connection.newStream(this.protocol, { ...STREAM_OPTIONS, signal }) }
    } catch (cause) {
      throw new RoostError('PEER_UNREACHABLE', `cannot reach ${peer}`, { cause })
    } finally {
      this.#opening.delete(peer)
    }
  }

  async #dial(peer: PeerId, signal: AbortSignal): Promise<Connection> {
    const addresses = this.addressesOf(peer)
    const target = addresses.length > 0 ? addresses : peerIdFromString(peer)
    const connection = await this.#components.connectionManager.openConnection(target, { signal })
    this.#dialed.add(connection)
    return connection
  }

  #abortStreams(peer: PeerId, reason: string): void {
    for (const stream of this.connectionsWith(peer).flatMap(({ streams }) => streams))
      if (stream.protocol === this.protocol) stream.abort(new Error(reason))
  }

  connectionsWith(peer: PeerId): Connection[] {
    return this.#components.connectionManager
      .getConnections(peerIdFromString(peer))
      .filter(({ status }) => status === 'open')
  }
}

function adaptLogger(logger: Logger): Log {
  const info: Log['info'] = (fields, message) => logger('%s %o', message, fields)
  const error: Log['error'] = (fields, message) => logger.error('%s %o', message, fields)
  return { debug: info, info, warn: error, error }
}
