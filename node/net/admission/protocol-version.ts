// Daemons connect only if they have the same protocol version, so no message needs a version of its own.
//
// The refusal is frozen, so that any two releases can read each other's. A daemon of version N serves
// `/roost/admission/N` and `/roost/join/N` and no other number, and lists them to any peer through libp2p's identify.
// A peer of another version therefore cannot open either stream, and finds N in that list.
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import type { Log } from '../../../overlay/contract/index.ts'
import { BoundedMap, PROTOCOL_VERSION, protocolMismatch, RoostError, type PeerId } from '../../../overlay/index.ts'
import { SETUP_TIMEOUT_MS } from '../base/index.ts'

export const ADMISSION_PROTOCOL = `/roost/admission/${PROTOCOL_VERSION}`
export const JOIN_PROTOCOL = `/roost/join/${PROTOCOL_VERSION}`
const ANY_ADMISSION_PROTOCOL = /^\/roost\/admission\/([1-9]\d{0,5})$/

/** How long a peer's other version is believed without news. It covers the restart in which the peer is upgraded. */
const BELIEVED_MS = 600_000
/** How long it is believed once the versions match. Until membership lists the peer, it would seem to be long gone. */
const REJOIN_MS = 30_000
/** The limit on remembered peers. The one with the oldest news is forgotten. */
const PEERS_COUNT_MAX = 4_096

/** Learns which peers have another protocol version, from the connections that either side opens. */
export class PeerVersions {
  readonly #nowMs: () => number
  readonly #log: Log
  readonly #others = new BoundedMap<PeerId, { readonly version: number; readonly untilMs: number }>(PEERS_COUNT_MAX)
  readonly #identified = new WeakMap<Connection, PromiseWithResolvers<number | undefined>>()
  readonly #listeners = new Set<(peer: PeerId) => void>()

  constructor(nowMs: () => number, log: Log) {
    this.#nowMs = nowMs
    this.#log = log
  }

  attach(node: Pick<Libp2p, 'addEventListener'>): void {
    node.addEventListener('peer:identify', ({ detail: { connection, protocols } }) => {
      const [version] = protocols.flatMap((id) => ANY_ADMISSION_PROTOCOL.exec(id)?.[1] ?? []).map(Number)
      this.#record(connection.remotePeer.toString(), version)
      this.#identificationOf(connection).resolve(version)
    })
  }

  /** Returns a peer's version if it was recently up with one that differs from this node's. */
  of(peer: PeerId): number | undefined {
    const other = this.#others.get(peer)
    return other && this.#nowMs() < other.untilMs ? other.version : undefined
  }

  /** Lists the peers for which `of` returns a version. */
  list(): PeerId[] {
    return [...this.#others.keys()].filter((peer) => this.of(peer) !== undefined)
  }

  /** Calls `listener` when a peer turns out to have another version. Returns a function that unsubscribes. */
  watch(listener: (peer: PeerId) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Opens the admission or join stream. Throws `PROTOCOL_MISMATCH` if the peer has another version. */
  async open(connection: Connection, protocol: string): Promise<Stream> {
    const signal = AbortSignal.timeout(SETUP_TIMEOUT_MS)
    try {
      return await connection.newStream(protocol, { signal, runOnLimitedConnection: true })
    } catch (cause) {
      if (!(cause instanceof Error) || cause.name !== 'UnsupportedProtocolError') throw cause
      const { promise, resolve } = this.#identificationOf(connection)
      signal.addEventListener('abort', () => resolve(undefined))
      const version = await promise
      if (version !== undefined && version !== PROTOCOL_VERSION) throw protocolMismatch('the other machine', version)
      throw new RoostError('PROTOCOL_UNKNOWN', `the other machine does not serve ${protocol}`, { cause })
    }
  }

  #record(peer: PeerId, version: number | undefined): void {
    const before = this.#others.get(peer)
    if (version !== undefined && version !== PROTOCOL_VERSION) {
      const isNews = this.of(peer) !== version
      this.#others.renew(peer, { version, untilMs: this.#nowMs() + BELIEVED_MS })
      if (!isNews) return
      this.#log.warn({ peer, version }, 'a peer has another protocol version')
      for (const listener of this.#listeners) listener(peer)
    } else if (before) {
      this.#others.set(peer, { ...before, untilMs: Math.min(before.untilMs, this.#nowMs() + REJOIN_MS) })
    }
  }

  #identificationOf(connection: Connection): PromiseWithResolvers<number | undefined> {
    const known = this.#identified.get(connection) ?? Promise.withResolvers<number | undefined>()
    this.#identified.set(connection, known)
    return known
  }
}
