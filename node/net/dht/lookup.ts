/**
 * Kademlia's iterative lookup (Maymounkov and Mazières, 2002, section 2.3), over kad-dht's routing table and protocol. It
 * asks the closest nodes that it knows for closer ones, until the closest have all answered.
 *
 * kad-dht's own query is not used for this. It asks at least 20 nodes, each of which costs a connection, cannot end
 * before every silent one has timed out, and leaves those in the routing table.
 */
import { hash } from 'node:crypto'
import type { PeerStore } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { BoundedMap, isGone, type NodeInfo, type PeerId } from '../../../overlay/index.ts'
import type { Counters } from '../base/index.ts'
import { ADDRESSES_COUNT_MAX } from '../connections/index.ts'
import { KAD_PROTOCOL, positionOf, positionOfPeer, servesDht, type Dht } from './kad.ts'
import { exchange, type Contact, type RoutingReply, type RoutingRequest } from './routing-rpc.ts'

/**
 * How long a request may hold up a lookup before the next node is asked instead. A new connection takes about seven
 * round trips. On a slow network the limit is twice the time of the slowest answer.
 */
const STALL_MS_MIN = 1_500
const LOOKUP_MS = 10_000
const REQUEST_MS = 8_000
/** The limit on the requests of one lookup, whatever the replies claim. */
const REQUESTS_COUNT_MAX = 64
/** The number of entries that a lookup takes from the routing table, and from each reply. */
const TABLE_COUNT = 40
const CLOSER_COUNT_MAX = 20
/** How long a node that failed is passed over. Other nodes keep naming it until they have tried it themselves. */
const SILENT_MS = 300_000
const SILENT_COUNT_MAX = 1_024

export interface LookupsDependencies {
  readonly self: PeerId
  readonly dht: Pick<Dht, 'components' | 'routingTable'>
  readonly store: Pick<PeerStore, 'merge'>
  readonly counters: Counters
  /** Returns the members of the home cell. */
  readonly members: () => readonly NodeInfo[]
}

export interface LookupOptions {
  /** The number of closest nodes that must answer. As many requests run at a time. */
  readonly count: number
  /** Default: `find-node`. */
  readonly type?: RoutingRequest['type']
  /** Ends the lookup early, given the replies of those of the `count` closest nodes that have answered. */
  readonly isEnough?: (replies: readonly Reply[]) => boolean
}

export interface Reply extends RoutingReply {
  readonly from: PeerId
}

interface Candidate {
  readonly id: PeerId
  readonly distance: number
  /** 1 if this node knew the candidate, and otherwise one more than for the node that named it. */
  readonly hopCount: number
  readonly contact: () => Contact
  state: 'new' | 'asked' | 'stalled' | 'answered' | 'failed'
  askedMs?: number
  reply?: Reply
}

export class Lookups {
  readonly #parts: LookupsDependencies
  /** When each silent node last failed. */
  readonly #silent = new BoundedMap<PeerId, number>(SILENT_COUNT_MAX)
  #isStopped = false

  constructor(parts: LookupsDependencies) {
    this.#parts = parts
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Returns the nodes that answer a lookup, closest first. */
  async closest(key: Uint8Array, count: number): Promise<PeerId[]> {
    return (await this.run(key, { count })).map(({ from }) => from)
  }

  /** Stores a node's addresses, so that it can be dialed. Rejects if one is invalid. */
  async learn({ id, addresses }: Contact): Promise<void> {
    const multiaddrs = addresses.slice(0, ADDRESSES_COUNT_MAX).map((address) => multiaddr(address))
    if (multiaddrs.length > 0) await this.#parts.store.merge(id, { multiaddrs })
  }

  /** Runs a lookup and returns all replies, closest first. Never rejects. */
  async run(key: Uint8Array, options: LookupOptions): Promise<Reply[]> {
    const { count, type = 'find-node', isEnough } = options
    const list = this.#startList(key)
    const untilMs = performance.now() + LOOKUP_MS
    const failed: PeerId[] = []
    let stallMs = STALL_MS_MIN
    let askedCount = 0
    let changed = Promise.withResolvers<void>()
    const ask = async (candidate: Candidate): Promise<void> => {
      const askedMs = performance.now()
      askedCount++
      candidate.state = 'asked'
      candidate.askedMs = askedMs
      const reply = await this.#send(candidate, { type, key })
      candidate.state = reply ? 'answered' : 'failed'
      if (reply) {
        candidate.reply = reply
        stallMs = Math.max(stallMs, 2 * (performance.now() - askedMs))
        for (const peer of reply.closer.slice(0, CLOSER_COUNT_MAX))
          list.add(peer.id.toString(), candidate.hopCount + 1, () => peer)
      } else failed.push(candidate.id)
      // Without any answer, the fault may be this node's.
      if (list.answered().length > 0) for (const id of failed.splice(0)) this.#forget(id)
      changed.resolve()
    }
    while (!this.#isStopped && performance.now() < untilMs) {
      list.markStalled(performance.now() - stallMs)
      const nearest = list.nearest(count)
      const replies = nearest.flatMap(({ reply }) => reply ?? [])
      if (replies.length === count || isEnough?.(replies)) break
      for (const one of nearest) if (one.state === 'new' && askedCount < REQUESTS_COUNT_MAX) void ask(one)
      const waiting = nearest.filter(({ state }) => state === 'asked')
      if (waiting.length === 0 && (replies.length > 0 || !list.hasStalled)) break
      const wakeMs = Math.min(untilMs, ...waiting.map(({ askedMs }) => askedMs! + stallMs))
      const timer = setTimeout(changed.resolve, Math.ceil(wakeMs - performance.now())).unref()
      await changed.promise
      clearTimeout(timer)
      changed = Promise.withResolvers()
    }
    const answered = list.answered()
    this.#count(askedCount, answered.slice(0, count))
    return answered.map(({ reply }) => reply!)
  }

  /** Lists the closest entries of the routing table, and the live members. The failure detector has the last word on those. */
  #startList(key: Uint8Array): Shortlist {
    const { self, dht } = this.#parts
    const members = this.#parts.members()
    const states = new Map(members.map(({ id, state }) => [id, state]))
    const list = new Shortlist(positionOf(key), (id) => {
      const state = states.get(id)
      const isSilent = performance.now() - (this.#silent.get(id) ?? -Infinity) < SILENT_MS
      return id !== self && (state === undefined ? !isSilent : !isGone(state))
    })
    for (const { id, addresses } of members.filter(servesDht))
      list.add(id, 1, () => ({
        id: peerIdFromString(id),
        addresses: addresses.map((one) => one.replace(`/p2p/${id}`, '')),
      }))
    for (const id of dht.routingTable.closestPeers(hash('sha256', key, 'buffer'), { count: TABLE_COUNT })) {
      // A silent node enters the table again only by connecting.
      this.#silent.delete(id.toString())
      list.add(id.toString(), 1, () => ({ id, addresses: [] }))
    }
    return list
  }

  async #send({ id: from, contact }: Candidate, request: RoutingRequest): Promise<Reply | undefined> {
    try {
      const peer = contact()
      await this.learn(peer)
      const options = { signal: AbortSignal.timeout(REQUEST_MS) }
      const stream = await this.#parts.dht.components.connectionManager.openStream(peer.id, KAD_PROTOCOL, options)
      return { from, ...(await exchange(stream, request, options)) }
    } catch {
      // Whatever the reason, the lookup continues with other nodes.
      return undefined
    }
  }

  #forget(id: PeerId): void {
    this.#silent.renew(id, performance.now())
    // Removing fails only if the node has stopped.
    this.#parts.dht.routingTable.remove(peerIdFromString(id)).catch(() => {})
  }

  /** A lookup has as many hops as the longest chain of referrals to one of its results. */
  #count(askedCount: number, results: readonly Candidate[]): void {
    const { counters } = this.#parts
    if (askedCount === 0) return
    const hopCount = Math.max(1, ...results.map((result) => result.hopCount))
    counters.add('dht_lookups')
    counters.add('dht_lookup_requests', askedCount)
    counters.add('dht_lookup_hops', hopCount)
    if (hopCount > 1) counters.add('dht_multi_hop_lookups')
  }
}

/** The nodes that one lookup has heard of, closest first. */
class Shortlist {
  readonly #position: number
  readonly #isUsable: (id: PeerId) => boolean
  readonly #ids = new Set<PeerId>()
  readonly #candidates: Candidate[] = []

  constructor(position: number, isUsable: (id: PeerId) => boolean) {
    this.#position = position
    this.#isUsable = isUsable
  }

  get hasStalled(): boolean {
    return this.#candidates.some(({ state }) => state === 'stalled')
  }

  add(id: PeerId, hopCount: number, contact: Candidate['contact']): void {
    if (this.#ids.has(id) || !this.#isUsable(id)) return
    this.#ids.add(id)
    const distance = (positionOfPeer(id) ^ this.#position) >>> 0
    const before = this.#candidates.findLastIndex((other) => other.distance <= distance)
    this.#candidates.splice(before + 1, 0, { id, distance, hopCount, contact, state: 'new' })
  }

  markStalled(askedMsMax: number): void {
    for (const one of this.#candidates) if (one.state === 'asked' && one.askedMs! <= askedMsMax) one.state = 'stalled'
  }

  /** Returns the closest nodes that have neither failed nor stalled. */
  nearest(count: number): Candidate[] {
    return this.#candidates.filter(({ state }) => state !== 'failed' && state !== 'stalled').slice(0, count)
  }

  answered(): Candidate[] {
    return this.#candidates.filter(({ state }) => state === 'answered')
  }
}
