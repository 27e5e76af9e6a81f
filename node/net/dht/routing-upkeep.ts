/**
 * Keeps kad-dht's routing table useful. Its own upkeep runs lookups, each of which dials 20 nodes or more, and it dials
 * every node that a reply mentions. A node that knows all members needs neither: before a query, it adds the members
 * closest to the key. Other nodes look up their own key and a random one periodically (Kademlia, section 2.3), which
 * makes them known to their neighbours in the key space, and removes the neighbours that have left.
 */
import type { PeerId as Libp2pPeerId, PeerStore } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import type { CID } from 'multiformats/cid'
import { repeat, type Repeating } from '../../../lib/common/index.ts'
import { isGone, type NodeInfo, type PeerId } from '../../../overlay/index.ts'
import type { Topology } from '../base/index.ts'
import type { ClosestPeers } from './closest.ts'
import { servesDht, type Dht } from './kad.ts'
import type { Lookups } from './lookup.ts'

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
/** The interval between refreshes grows, because the first can come before the peers have filled their own tables. Once
 * two refreshes agree, it is the longest. */
const REFRESH = { msMin: 3_000, msMax: 300_000, factor: 3 } as const
/** The number of neighbours that a refresh meets. It covers the nodes that hold a record or a shard with this one. */
const NEIGHBOUR_COUNT = 8
/** Two refreshes agree if they have this many neighbours in common. */
const AGREEING_COUNT = 6
/** How long `isAlive` reuses the list of members. Each reply of the DHT asks about 20 nodes. */
const ALIVE_MS = 250

export interface RoutingUpkeepDependencies {
  readonly self: Libp2pPeerId
  readonly dht: Dht
  readonly store: PeerStore
  readonly closest: ClosestPeers
  readonly lookups: Lookups
  readonly topology: () => Topology | undefined
}

export class RoutingUpkeep {
  readonly #parts: RoutingUpkeepDependencies
  #checks: Repeating | undefined
  #dueMs = 0
  #intervalMs: number = REFRESH.msMin
  #neighbours: readonly PeerId[] = []
  #alive = { atMs: -Infinity, ids: new Set<PeerId>() }

  constructor(parts: RoutingUpkeepDependencies) {
    this.#parts = parts
    const { dht } = parts
    dht.get = this.#prepared(dht.get)
    dht.put = this.#prepared(dht.put)
    dht.provide = this.#prepared(dht.provide)
    dht.findProviders = this.#prepared(dht.findProviders)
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
    if (performance.now() - this.#alive.atMs >= ALIVE_MS) this.#noteAlive(this.#members())
    return this.#alive.ids.has(peer)
  }

  #noteAlive(members: readonly NodeInfo[]): void {
    const ids = new Set(members.flatMap(({ id, state }) => (state === 'alive' ? id : [])))
    this.#alive = { atMs: performance.now(), ids }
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
    this.#noteAlive(others)
    const known = others.filter(servesDht).map(({ id }) => id)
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
    const { dht, topology } = this.#parts
    // Discovery keeps this node connected, and libp2p would keep redialing the closest peers after they have left.
    if (topology()?.partners?.() || topology()?.hasSeveralCells?.()) dht.routingTable.closestPeerTagger?.stop()
    if (topology()?.hasSeveralCells?.() === false || dht.routingTable.size === 0) return
    if (performance.now() < this.#dueMs) return
    this.#dueMs = Infinity
    void this.#refresh()
  }

  async #refresh(): Promise<void> {
    const { self, lookups } = this.#parts
    if (this.#intervalMs === REFRESH.msMax)
      await lookups.closest(crypto.getRandomValues(new Uint8Array(32)), NEIGHBOUR_COUNT)
    const found = await lookups.closest(self.toMultihash().bytes, NEIGHBOUR_COUNT)
    const neighbours = found.slice(0, NEIGHBOUR_COUNT)
    const knownCount = neighbours.filter((id) => this.#neighbours.includes(id)).length
    if (knownCount >= AGREEING_COUNT) this.#intervalMs = REFRESH.msMax
    this.#neighbours = neighbours
    this.#dueMs = performance.now() + this.#intervalMs
    this.#intervalMs = Math.min(REFRESH.msMax, REFRESH.factor * this.#intervalMs)
  }
}
