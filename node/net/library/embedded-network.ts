import type { Connection, Logger, Stream } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import type { Multiaddr } from '@multiformats/multiaddr'
import { BoundedMap, RoostError, type Log, type PeerId, type ProtocolHost } from '../../../overlay/index.ts'
import { createRuntime, keyFromSeed } from '../../keys/index.ts'
import { PeerScorer } from '../admission/index.ts'
import { Counters, isRelayed, outwardAddresses, SETUP_TIMEOUT_MS, Versions } from '../base/index.ts'
import { parseAddress } from '../connections/index.ts'
import { Driver } from '../messaging/index.ts'
import type { ResourceDiscoveryComponents, ResourceDiscoveryInit } from './types.ts'

/** The maximum number of peers with recorded addresses. The least recently updated is evicted. */
const KNOWN_PEERS_COUNT_MAX = 20_000
const STREAM_OPTIONS = { maxInboundStreams: 4, maxOutboundStreams: 4, runOnLimitedConnection: true }

/**
 * Runs the daemon's messaging on an application's libp2p. The connections belong to the application, so refusing or
 * banning a peer closes only this service's streams.
 */
export class EmbeddedNetwork {
  readonly host: ProtocolHost
  readonly scorer: PeerScorer
  readonly log: Log
  readonly #components: ResourceDiscoveryComponents
  readonly #admit: NonNullable<ResourceDiscoveryInit['admit']>
  readonly #protocol: string
  readonly #driver: Driver
  readonly #known = new BoundedMap<PeerId, readonly string[]>(KNOWN_PEERS_COUNT_MAX)
  readonly #opening = new Set<PeerId>()
  readonly #listedAddressesOf: (peer: PeerId) => readonly string[] | undefined

  constructor(
    components: ResourceDiscoveryComponents,
    { admit = () => true, protocolPrefix = 'roost' }: ResourceDiscoveryInit,
    listedAddressesOf: (peer: PeerId) => readonly string[] | undefined,
  ) {
    this.#components = components
    this.#admit = admit
    this.#protocol = `/${protocolPrefix}/discovery/1`
    this.#listedAddressesOf = listedAddressesOf
    this.log = adaptLogger(components.logger.forComponent('roost:discovery'))
    const runtime = createRuntime(keyFromSeed(components.privateKey.raw.subarray(0, 32)))
    const shared = { log: this.log, counters: new Counters(), nowMs: () => runtime.nowMs }
    this.scorer = new PeerScorer({ ...shared, disconnect: (peer, reason) => this.#abortStreams(peer, reason) })
    this.#driver = new Driver({
      ...shared,
      runtime,
      versions: new Versions({
        ...shared,
        onMismatch: (mismatch) => this.log.warn({ mismatch }, 'no protocol version in common with a peer'),
      }),
      peerName: (peer) => peer,
      open: (peer) => this.#open(peer),
      isHandshaking: (peer) => this.isOpening(peer) && this.#connectionsWith(peer).length > 0,
      penalize: (peer, protocol, reason) => this.scorer.penalize(peer, protocol, reason),
    })
    this.host = {
      self: runtime.self,
      runtime,
      mount: (wire, protocol, onEvent) => this.#driver.mount(wire, protocol, onEvent),
      serve: (wire, service) => this.#driver.serve(wire, service),
    }
  }

  start(): Promise<void> {
    const accept = async (stream: Stream, connection: Connection): Promise<void> => {
      if (await this.admits(connection.remotePeer.toString())) this.#driver.accept(stream, connection)
      else stream.abort(new Error('not admitted'))
    }
    return this.#components.registrar.handle(this.#protocol, accept, STREAM_OPTIONS)
  }

  stop(): Promise<void> {
    this.#driver.stop()
    return this.#components.registrar.unhandle(this.#protocol)
  }

  /** Returns the addresses for this node's descriptor. Only relayed ones need its id. */
  ownAddresses(): readonly string[] {
    const addresses = outwardAddresses(this.#components.addressManager.getAddresses().map(String))
    return addresses.map((address) => (isRelayed(address) ? address : address.replace(`/p2p/${this.host.self}`, '')))
  }

  know(peer: PeerId, addresses: readonly string[]): void {
    if (addresses.length > 0) this.#known.renew(peer, addresses)
  }

  addressesOf(peer: PeerId): Multiaddr[] {
    const addresses = new Set([...(this.#listedAddressesOf(peer) ?? []), ...(this.#known.get(peer) ?? [])])
    return [...addresses].flatMap((address) => parseAddress(peer, address))
  }

  /** Returns whether this service is opening a stream to a peer. */
  isOpening(peer: PeerId): boolean {
    return this.#opening.has(peer)
  }

  async admits(peer: PeerId): Promise<boolean> {
    try {
      this.scorer.requireNotBanned(peer)
      return await this.#admit(peerIdFromString(peer))
    } catch (error) {
      this.log.warn({ peer, error }, 'refused a peer')
      return false
    }
  }

  async #open(peer: PeerId): Promise<{ stream: Stream; connection: Connection }> {
    if (!(await this.admits(peer))) throw new RoostError('NOT_ADMITTED', `${peer} is not admitted`)
    this.#opening.add(peer)
    try {
      const signal = AbortSignal.timeout(SETUP_TIMEOUT_MS)
      const addresses = this.addressesOf(peer)
      const target = addresses.length > 0 ? addresses : peerIdFromString(peer)
      const connection =
        this.#connectionsWith(peer).toSorted((one, other) => Number(other.direct) - Number(one.direct))[0] ??
        (await this.#components.connectionManager.openConnection(target, { signal }))
      return { connection, stream: await connection.newStream(this.#protocol, { ...STREAM_OPTIONS, signal }) }
    } catch (cause) {
      throw new RoostError('PEER_UNREACHABLE', `cannot reach ${peer}`, { cause })
    } finally {
      this.#opening.delete(peer)
    }
  }

  #abortStreams(peer: PeerId, reason: string): void {
    for (const stream of this.#connectionsWith(peer).flatMap(({ streams }) => streams))
      if (stream.protocol === this.#protocol) stream.abort(new Error(reason))
  }

  #connectionsWith(peer: PeerId): Connection[] {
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
