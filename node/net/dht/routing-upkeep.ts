/**
 * Keeps kad-dht's routing table useful. Its own upkeep runs lookups, each of which dials 20 nodes or more, and it dials
 * every node that a reply mentions. A node that knows all members needs neither: before a query, it adds the members
 * closest to the key. Other nodes look up their own key and a random one periodically (Kademlia, section 2.3).
 */
import type { PeerId as Libp2pPeerId, PeerStore } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import type { CID } from 'multiformats/cid'
import { repeat, type Repeating } from '../../../lib/common/index.ts'
import { isGone, type NodeInfo, type PeerId } from '../../../overlay/index.ts'
import { isRelayed, type Topology } from '../base/index.ts'
import type { ClosestPeers } from './closest.ts'
import type { Dht } from './kad.ts'

/** The kad-dht options that turn off its own lookups. The interval is the longest that a timer allows. */
export const NO_SELF_QUERY = {
  initialQuerySelfInterval: 2 ** 31 - 1,
  querySelfInterval: 2 ** 31 - 1,
  allowQueryWithZeroPeers: true,
}

/** Kademlia's k: the number of nodes that store a record. */
const CLOSEST_COUNT = 20
/** The delay after the first peer, in which nodes that start together enter its table. */
const FIRST_MS = 1_000
const CHECK_MS = 5_000
/** The interval between refreshes grows, because the first can come before the peers have filled their own tables. */
const REFRESH = { msMin: 3_000, msMax: 300_000, factor: 3 } as const
const LOOKUP_MS = 30_000

export interface RoutingUpkeepDependencies {
  readonly self: Libp2pPeerId
  readonly dht: Dht
  readonly store: PeerStore
  readonly closest: ClosestPeers
  readonly topology: () => Topology | undefined
}

export class RoutingUpkeep {
  readonly #parts: RoutingUpkeepDependencies
  #checks: Repeating | undefined
  #dueMs = 0
  #intervalMs: number = REFRESH.msMin

  constructor(parts: RoutingUpkeepDependencies) {
    this.#parts = parts
    const { dht } = parts
    dht.get = this.#prepared(dht.get)
    dht.put = this.#prepared(dht.put)
    dht.provide = this.#prepared(dht.provide)
    dht.findProviders = this.#prepared(dht.findProviders)
    dht.getClosestPeers = this.#prepared(dht.getClosestPeers)
  }

  start(): void {
    const events = this.#parts.dht.routingTable as unknown as EventTarget
    events.addEventListener('peer:add', () => setTimeout(() => this.#refreshIfDue(), FIRST_MS).unref(), { once: true })
    this.#checks = repeat(() => this.#refreshIfDue(), CHECK_MS)
  }

  stop(): void {
    this.#checks?.stop()
  }

  /** Returns whether the failure detector vouches for a peer, so that kad-dht need not dial it. */
  isAlive(peer: PeerId): boolean {
    return this.#members().some(({ id, state }) => id === peer && state === 'alive')
  }

  #members(): readonly NodeInfo[] {
    return this.#parts.topology()?.list() ?? []
  }

  #prepared<Key extends Uint8Array | CID, Rest extends unknown[], Event>(
    query: (key: Key, ...rest: Rest) => AsyncIterable<Event>,
  ): (key: Key, ...rest: Rest) => AsyncIterable<Event> {
    const prepare = (key: Uint8Array | CID): Promise<void> =>
      this.#addClosest(key instanceof Uint8Array ? key : key.multihash.bytes)
    return async function* (key, ...rest) {
      await prepare(key)
      yield* query(key, ...rest)
    }
  }

  /** Adds the live members closest to a key, and removes dead ones. Members behind relays serve no records. */
  async #addClosest(key: Uint8Array): Promise<void> {
    const { self, dht, store, closest } = this.#parts
    const others = this.#members().filter(({ id }) => id !== self.toString())
    const servers = others.filter(({ state, addresses }) => state === 'alive' && !addresses.some(isRelayed))
    const known = servers.map(({ id }) => id)
    const nearest = await closest.find(key, { count: CLOSEST_COUNT, known, isPartial: false, except: () => false })
    // A member with an invalid address is skipped.
    await Promise.allSettled(
      others.map(async ({ id, state, addresses }) => {
        if (isGone(state)) return dht.routingTable.remove(peerIdFromString(id))
        if (!nearest.includes(id) || addresses.length === 0) return
        const peer = peerIdFromString(id)
        await store.merge(peer, { multiaddrs: addresses.map((one) => multiaddr(one.replace(`/p2p/${id}`, ''))) })
        await dht.routingTable.add(peer)
      }),
    )
  }

  #refreshIfDue(): void {
    const { self, dht, topology } = this.#parts
    // The neighbours keep this node connected.
    if (topology()?.partners?.()) dht.routingTable.closestPeerTagger?.stop()
    if (topology()?.hasSeveralCells?.() === false || dht.routingTable.size === 0) return
    if (performance.now() < this.#dueMs) return
    this.#dueMs = performance.now() + this.#intervalMs
    this.#intervalMs = Math.min(REFRESH.msMax, REFRESH.factor * this.#intervalMs)
    // Even a lookup that times out adds the nodes that it has met.
    for (const key of [self.toMultihash().bytes, crypto.getRandomValues(new Uint8Array(32))]) this.#lookUp(key).catch(() => {})
  }

  async #lookUp(key: Uint8Array): Promise<void> {
    for await (const event of this.#parts.dht.getClosestPeers(key, { signal: AbortSignal.timeout(LOOKUP_MS) }))
      void event
  }
}
