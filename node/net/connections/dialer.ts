import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import type { Multiaddr } from '@multiformats/multiaddr'
import { BoundedMap, protocolMismatch, RoostError, asRoostError } from '../../../overlay/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import { abortConnection, hostOf, isRelayed, isWebSocket, SETUP_TIMEOUT_MS } from '../base/index.ts'
import type { Gate } from '../admission/index.ts'

/** Dials peers at their advertised addresses, falling back to libp2p's peer store and the DHT. */

/**
 * The maximum number of peers with known addresses. The least recently updated is evicted and must then be found by
 * libp2p.
 */
const KNOWN_PEERS_COUNT_MAX = 20_000
/** The maximum number of addresses per peer. Peers advertise their best addresses first. */
export const ADDRESSES_COUNT_MAX = 16
/**
 * The timeout for looking up and dialing a peer without known addresses. A peer that is not found quickly is usually
 * gone.
 */
const LOOKUP_MS = 3_000
/**
 * The timeout for local-subnet addresses before relays and URLs. A real neighbour answers immediately, but the address
 * may belong to another network with the same numbering.
 */
const NEAR_MS = 1_500
/**
 * How long to avoid a peer that has banned this node. It is short compared with the minimum ban of 1 minute, and long
 * compared with a handshake.
 */
export const BAN_BACKOFF_MS = 10_000
/** The maximum number of bans remembered. The least recently used is evicted. */
const BANS_COUNT_MAX = 1_024

export interface DialerDependencies {
  /** Returns a peer's name for error messages. */
  readonly peerName: (peer: PeerId) => string
  /** Throws if the peer is banned. */
  readonly requireNotBanned: (peer: PeerId) => void
  /** Returns whether a host is in a local subnet. */
  readonly isNear: (host: string) => boolean
  readonly nowMs: () => number
  /** Wraps each dial; see `Forwarding.aroundOrDetour`. */
  readonly aroundDial: (peer: PeerId, dial: () => Promise<Connection>) => Promise<Connection>
}

export class Dialer {
  readonly #libp2p: Libp2p
  readonly #gate: Gate
  readonly #requireNotBanned: (peer: PeerId) => void
  readonly #peerName: (peer: PeerId) => string
  readonly #isNear: (host: string) => boolean
  readonly #aroundDial: DialerDependencies['aroundDial']
  readonly #remoteBans: RemoteBans
  readonly #known = new BoundedMap<PeerId, readonly Multiaddr[]>(KNOWN_PEERS_COUNT_MAX)
  #source: (peer: PeerId) => readonly string[] | undefined = () => undefined
  #lookupCount = 0
  readonly #holds = new Map<PeerId, Promise<void>>()

  constructor(
    libp2p: Libp2p,
    gate: Gate,
    { requireNotBanned, isNear, nowMs, peerName, aroundDial }: DialerDependencies,
  ) {
    this.#peerName = peerName
    this.#remoteBans = new RemoteBans(nowMs)
    this.#libp2p = libp2p
    this.#gate = gate
    this.#aroundDial = aroundDial
    this.#requireNotBanned = requireNotBanned
    this.#isNear = isNear
  }

  /** Records a peer's addresses. Returns true if they replace different ones. */
  know(peer: PeerId, addresses: readonly string[]): boolean {
    const parsed = addresses.slice(0, ADDRESSES_COUNT_MAX).flatMap((address) => parseAddress(peer, address))
    const before = this.#known.get(peer)
    this.#known.delete(peer)
    if (parsed.length === 0) return false
    this.#known.set(peer, parsed)
    return before !== undefined && before.join() !== parsed.join()
  }

  /** Sets a source of further addresses, which is consulted before each dial. */
  useAddresses(source: (peer: PeerId) => readonly string[] | undefined): void {
    this.#source = source
  }

  /** The number of dials that had to rely on the peer store and the DHT. */
  get lookupCount(): number {
    return this.#lookupCount
  }

  /** Returns the addresses last passed to `know` for a peer. */
  addressesOf(peer: PeerId): readonly Multiaddr[] | undefined {
    return this.#known.get(peer)
  }

  knowsAddressOf(peer: PeerId): boolean {
    return this.addressesToDial(peer).length > 0
  }

  /** Makes `connect` wait, because the peer's connection may be about to close. Returns the function that ends that. */
  hold(peer: PeerId): () => void {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#holds.set(peer, promise)
    return () => {
      this.#holds.delete(peer)
      resolve()
    }
  }

  /** Resolves once a peer is not on hold. */
  async released(peer: PeerId): Promise<void> {
    await this.#holds.get(peer)
  }

  /** Returns an admitted connection. Rejects with `PEER_UNREACHABLE` or with either side's admission error. */
  async connect(peer: PeerId, { mayForward = true } = {}): Promise<Connection> {
    if (this.#holds.has(peer)) await this.released(peer)
    const open = this.#gate.connectionTo(peer)
    if (open !== undefined) return open
    try {
      this.#requireNotBanned(peer)
    } catch (cause) {
      throw this.#unreachable(peer, cause)
    }
    this.#remoteBans.requireNone(peer)
    const dial = (force: boolean): Promise<Connection> =>
      mayForward ? this.#aroundDial(peer, () => this.#dial(peer, force)) : this.#dial(peer, force)
    let connection = await dial(false)
    // libp2p may have reused a connection that was rejected before one side had valid credentials.
    if (this.#gate.isRefused(connection)) connection = await dial(true)
    try {
      await this.#gate.admitted(connection)
      return connection
    } catch (thrown) {
      const error = this.#refusal(peer, asRoostError(thrown))
      this.#remoteBans.note(peer, error)
      throw error.code === 'CONNECTION_LOST' || error.code === 'CALL_TIMEOUT' ? this.#unreachable(peer, error) : error
    }
  }

  /** Returns a connection for upgrade requests. It is not admitted if the peer has another protocol version. */
  async reach(peer: PeerId, hasOtherVersion: boolean): Promise<Connection> {
    let connection = this.#gate.connectionTo(peer) ?? this.#gate.keptTo(peer)
    if (!connection && !hasOtherVersion)
      connection = await this.connect(peer).catch((thrown: unknown) => {
        if (asRoostError(thrown).data?.['protocol'] === undefined) throw thrown
        return undefined
      })
    this.#requireNotBanned(peer)
    connection ??= await this.#dial(peer, true)
    this.#gate.keep(connection)
    return connection
  }

  /** Opens a stream on an admitted connection. Rejects with the errors of `connect`, or `PROTOCOL_UNKNOWN`. */
  async open(peer: PeerId, protocol: string, streamsMax: number): Promise<{ stream: Stream; connection: Connection }> {
    const connection = await this.connect(peer)
    try {
      const stream = await connection.newStream(protocol, {
        signal: AbortSignal.timeout(SETUP_TIMEOUT_MS),
        runOnLimitedConnection: true,
        maxOutboundStreams: streamsMax,
      })
      return { stream, connection }
    } catch (cause) {
      if (!(cause instanceof Error) || cause.name !== 'UnsupportedProtocolError') throw this.#unreachable(peer, cause)
      throw new RoostError('PROTOCOL_UNKNOWN', `${this.#peerName(peer)} does not serve ${protocol}`, { cause })
    }
  }

  /**
   * Dials a peer directly while it is connected through a relay, which works if that peer is reachable. Returns
   * whether a new direct connection was established.
   */
  async upgradeToDirect(peer: PeerId): Promise<boolean> {
    const direct = this.addressesToDial(peer).filter((address) => !isRelayed(address.toString()))
    if (direct.length === 0 || this.#gate.connectionTo(peer)?.direct === true) return false
    try {
      const connection = await this.#libp2p.dial(direct, { signal: AbortSignal.timeout(SETUP_TIMEOUT_MS), force: true })
      await this.#gate.admitted(connection)
      return connection.direct
    } catch {
      return false
    }
  }

  /** Returns whether the peer answers at an address. The probe connection is closed immediately. */
  async answersAt(peer: PeerId, address: string, timeoutMs: number): Promise<boolean> {
    try {
      return await this.#gate.whileProbing(address, async () => {
        const target = multiaddr(`${address}/p2p/${peer}`)
        const connection = await this.#libp2p.dial(target, { signal: AbortSignal.timeout(timeoutMs), force: true })
        // libp2p may return the connection of a concurrent dial to the same peer.
        if (!this.#gate.isProbe(connection)) return false
        abortConnection(connection, new Error('probe succeeded'))
        return true
      })
    } catch {
      return false
    }
  }

  async #dial(peer: PeerId, force: boolean): Promise<Connection> {
    const addresses = this.addressesToDial(peer)
    if (addresses.length === 0) {
      this.#lookupCount++
      return await this.#dialBy(peer, peerIdFromString(peer), { force, timeoutMs: LOOKUP_MS })
    }
    const near = addresses.filter((address) => this.#mayBeNear(address.toString()))
    if (near.length > 0 && addresses.map(String).some((address) => isRelayed(address) || isWebSocket(address))) {
      const neighbour = await this.#dialBy(peer, near, { force, timeoutMs: NEAR_MS }).catch(() => undefined)
      if (neighbour !== undefined) return neighbour
      const others = addresses.filter((address) => !near.includes(address))
      return await this.#dialBy(peer, others, { force, timeoutMs: SETUP_TIMEOUT_MS })
    }
    return await this.#dialBy(peer, [...addresses], { force, timeoutMs: SETUP_TIMEOUT_MS })
  }

  /** Returns the recorded addresses and the source's, because either may be out of date. */
  addressesToDial(peer: PeerId): readonly Multiaddr[] {
    const listed = (this.#source(peer) ?? []).flatMap((address) => parseAddress(peer, address))
    const all = [...(this.#known.get(peer) ?? []), ...listed]
    return [...new Map(all.map((address) => [address.toString(), address])).values()].slice(0, ADDRESSES_COUNT_MAX)
  }

  async #dialBy(
    peer: PeerId,
    target: Parameters<Libp2p['dial']>[0],
    { force, timeoutMs }: { readonly force: boolean; readonly timeoutMs: number },
  ): Promise<Connection> {
    try {
      return await this.#libp2p.dial(target, { signal: AbortSignal.timeout(timeoutMs), force })
    } catch (cause) {
      throw this.#unreachable(peer, cause)
    }
  }

  /** To every caller, a peer with another protocol version is one that cannot be reached. */
  #refusal(peer: PeerId, error: RoostError): RoostError {
    if (error.code !== 'PROTOCOL_MISMATCH') return error
    const protocol = Number(error.data?.['protocol'])
    const { message, hint } = protocolMismatch(this.#peerName(peer), protocol)
    return new RoostError('PEER_UNREACHABLE', message, { hint, data: { protocol }, cause: error })
  }

  #unreachable(peer: PeerId, cause: unknown): RoostError {
    return new RoostError('PEER_UNREACHABLE', `cannot reach ${this.#peerName(peer)}`, { cause })
  }

  #mayBeNear(address: string): boolean {
    const host = hostOf(address)
    return !isRelayed(address) && !isWebSocket(address) && host !== undefined && this.#isNear(host)
  }
}

/** Returns a peer's address with its id, or nothing if it is malformed or names another peer. */
export function parseAddress(peer: PeerId, address: string): Multiaddr[] {
  try {
    const parsed = multiaddr(address)
    const named = parsed.getComponents().findLast((component) => component.name === 'p2p')?.value
    if (named === undefined) return [parsed.encapsulate(`/p2p/${peer}`)]
    return named === peer ? [parsed] : []
  } catch {
    return []
  }
}

/**
 * Remembers the peers that have banned this node, so that each message to them does not cost another failed handshake.
 */
class RemoteBans {
  readonly #nowMs: () => number
  readonly #bans = new BoundedMap<PeerId, { readonly error: RoostError; readonly atMs: number }>(BANS_COUNT_MAX)

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** Records a ban or another protocol version. Other errors, such as invalid credentials, may be fixed at any time. */
  note(peer: PeerId, error: RoostError): void {
    const isLasting = error.data?.['isCutOff'] === true || error.data?.['protocol'] !== undefined
    if (isLasting) this.#bans.renew(peer, { error, atMs: this.#nowMs() })
  }

  /** Throws the peer's ban error if it was received recently. */
  requireNone(peer: PeerId): void {
    const ban = this.#bans.use(peer)
    if (ban !== undefined && this.#nowMs() - ban.atMs < BAN_BACKOFF_MS) throw ban.error
  }
}
