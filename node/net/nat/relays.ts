import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import type { PeerId } from '../../../overlay/index.ts'
import type { Log } from '../../../overlay/contract/index.ts'
import { isRelayed, isWebSocket, outwardAddresses } from '../base/index.ts'
import type { ReservationStore, ReservedDetail } from '../stack/index.ts'

/**
 * Maintains the relays (circuit relay v2) of a node that cannot be dialed. It holds a reservation at each, advertises
 * their addresses and replaces a lost relay immediately.
 */

/** The number of reservations to hold. The second keeps the node reachable if one relay fails. */
const RELAYS_COUNT = 2
/** How long to wait before retrying a node that declined to relay. */
const RETRY_MS = 15_000
/** How often relays are pinged. A relay that disappears silently would leave this node unreachable. */
const PING_EVERY_MS = 10_000
const PING_MS = 5_000
/** How many of each relay's addresses are advertised. A descriptor holds 8 in total. */
const ADDRESSES_PER_RELAY_MAX = 2

export interface RelaysDependencies {
  readonly self: PeerId
  readonly store: ReservationStore
  readonly nowMs: () => number
  readonly log: Log
  /** Returns possible relays, best first. These are peers that this node has dialed. */
  readonly candidates: () => readonly PeerId[]
  readonly ping: (peer: PeerId, signal: AbortSignal) => Promise<unknown>
  readonly disconnect: (peer: PeerId, reason: string) => void
  /** Called when the relays or their addresses change. */
  readonly onChange: () => void
}

export class Relays {
  readonly #dependencies: RelaysDependencies
  readonly #held = new Map<PeerId, readonly string[]>()
  readonly #refusedMs = new Map<PeerId, number>()
  #isWanted = false
  #isAsking = false
  #pingedMs = -Infinity

  constructor(dependencies: RelaysDependencies) {
    this.#dependencies = dependencies
    const { store } = dependencies
    store.addEventListener('relay:created-reservation', (event) => this.#reserved(detailOf(event)))
    store.addEventListener('relay:removed', (event) => this.#lost(detailOf(event).relay.toString()))
  }

  peers(): readonly PeerId[] {
    return [...this.#held.keys()]
  }

  /** Returns this node's relayed multiaddrs: the first address of every relay, then the second of each. */
  addresses(): readonly string[] {
    const lists = [...this.#held.values()]
    return Array.from({ length: ADDRESSES_PER_RELAY_MAX }, (_, index) =>
      lists.flatMap((addresses) => addresses.slice(index, index + 1)),
    ).flat()
  }

  /** Holds `RELAYS_COUNT` reservations if `isWanted`, and otherwise none. Call it periodically. */
  keep(isWanted: boolean): void {
    this.#isWanted = isWanted
    if (isWanted) {
      void this.#fill()
      this.#pingAll()
    } else if (this.#held.size > 0) {
      this.#dependencies.store.cancelReservations()
      this.#held.clear()
      this.#dependencies.onChange()
    }
  }

  /** Clears the backoff for lost and unwilling relays, for example after a network change. */
  retry(): void {
    this.#refusedMs.clear()
  }

  stop(): void {
    this.#isWanted = false
    this.#held.clear()
  }

  async #fill(): Promise<void> {
    if (this.#isAsking) return
    this.#isAsking = true
    try {
      for (const peer of this.#dependencies.candidates()) {
        if (!this.#isWanted || this.#held.size >= RELAYS_COUNT) break
        if (!this.#held.has(peer) && !this.#wasRefused(peer)) await this.#ask(peer)
      }
    } finally {
      this.#isAsking = false
    }
  }

  async #ask(peer: PeerId): Promise<void> {
    const { store, nowMs, log } = this.#dependencies
    try {
      await store.addRelay(peerIdFromString(peer), 'configured')
      log.info({ peer }, 'relay reservation created')
    } catch (thrown) {
      this.#refusedMs.set(peer, nowMs())
      log.debug({ peer, err: thrown }, 'relay reservation failed')
    }
  }

  #wasRefused(peer: PeerId): boolean {
    const now = this.#dependencies.nowMs()
    for (const [refused, atMs] of this.#refusedMs) if (now - atMs > RETRY_MS) this.#refusedMs.delete(refused)
    return this.#refusedMs.has(peer)
  }

  #reserved({ relay, details }: ReservedDetail): void {
    const { self, onChange } = this.#dependencies
    const direct = details.reservation.addrs.map((bytes) => multiaddr(bytes).toString()).filter((it) => !isRelayed(it))
    const outward = outwardAddresses(direct)
    // Some peers can use only TCP and others only a URL, so start with one of each.
    const firsts = [outward.find((address) => !isWebSocket(address)), direct.find(isWebSocket)]
    const addresses = [...new Set([...firsts.filter((address) => address !== undefined), ...outward])]
      .slice(0, ADDRESSES_PER_RELAY_MAX)
      .map((address) => `${address}/p2p-circuit/p2p/${self}`)
    this.#held.set(relay.toString(), addresses)
    onChange()
  }

  #lost(peer: PeerId): void {
    if (!this.#held.delete(peer)) return
    this.#dependencies.log.info({ peer }, 'relay lost')
    this.#refusedMs.set(peer, this.#dependencies.nowMs())
    this.#dependencies.onChange()
    if (this.#isWanted) void this.#fill()
  }

  #pingAll(): void {
    const { nowMs, ping, disconnect } = this.#dependencies
    if (nowMs() - this.#pingedMs < PING_EVERY_MS) return
    this.#pingedMs = nowMs()
    for (const peer of this.#held.keys())
      ping(peer, AbortSignal.timeout(PING_MS)).catch(() => disconnect(peer, 'relay ping failed'))
  }
}

function detailOf(event: Event): ReservedDetail {
  return (event as CustomEvent<ReservedDetail>).detail
}
