/**
 * Publishes and finds kad-dht provider records. kad-dht routes to a key, and stores, serves and expires the records, so
 * released nodes hold them too. Its `provide` and `findProviders` are not used: they wait for every sleeping node, dial
 * 20 nodes, stop at 20 providers however stale, and do not replace lost holders. This sends the same messages to the
 * few nodes closest to the key.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Libp2p } from '@libp2p/interface'
import { MessageType, type PeerResponseEvent } from '@libp2p/kad-dht'
import { peerIdFromString } from '@libp2p/peer-id'
import type { CID } from 'multiformats/cid'
import { backoffMs, BoundedMap, RoostError, Semaphore, type PeerId } from '../../../overlay/index.ts'
import { isRelayed, type NodeProviders, type ProviderSettings } from '../base/index.ts'
import type { ClosestPeers } from './closest.ts'
import { contentKey, type Dht, type KadMessage } from './kad.ts'

/** The number of nodes that store a record. Each costs a connection. If half of all nodes fail, 98% of records remain. */
export const HOLDERS_COUNT = 6
/** How often holders are compared with the membership, which sends nothing unless they have changed. */
const CHECK_MS = 5_000
/** The interval for republishing, which gives a record three more chances before it expires. */
const RENEW_MS = 12 * 3_600_000
/** The range of the growing interval at which a publisher looks for closer holders in other cells. */
const REVIEW_MS_MIN = 300_000
const REVIEW_MS_MAX = 3_600_000
const REPAIR_GAP_MS = 100
const REQUEST_MS = 3_000
/** The minimum wait for the other holders once half have answered, with and without a provider. */
const STRAGGLER_MS = 250
const EMPTY_STRAGGLER_MS = 1_000
/** The limit on concurrent reads, and on writes. kad-dht accepts 32 streams from a peer. */
const CONCURRENCY = 8
const ROUTE_CACHE_MS = 30_000
const ROUTES_COUNT_MAX = 256
/** Labels events that belong to no path of a query. */
const NO_PATH = { index: -1, queued: 0, running: 0, total: 0 }

export interface DhtProvidersDependencies {
  readonly libp2p: Pick<Libp2p, 'peerId' | 'getMultiaddrs'>
  readonly dht: Dht
  readonly closest: ClosestPeers
  readonly vo: () => string
  readonly connect: (peer: PeerId) => Promise<void>
}

interface OwnRecord {
  readonly cid: CID
  /** The nodes that the last lookup found near the key. */
  route: readonly PeerId[]
  /** When each current holder was sent the record, in Unix time. */
  sentAtMs: Map<PeerId, number>
  /** When to look up the holders again, in Unix time. */
  dueAtMs: number
  reviewsCount: number
  failuresCount: number
}

interface Members {
  /** The live members of the home cell that serve the DHT. */
  readonly servers: readonly PeerId[]
  readonly all: ReadonlySet<PeerId>
}

export class DhtProviders implements NodeProviders {
  readonly #parts: DhtProvidersDependencies
  readonly #self: PeerId
  readonly #own = new Map<string, OwnRecord>()
  readonly #routes = new BoundedMap<string, { atMs: number; peers: Promise<PeerId[]> }>(ROUTES_COUNT_MAX)
  readonly #reads = new Semaphore(CONCURRENCY)
  readonly #writes = new Semaphore(CONCURRENCY)
  #settings: ProviderSettings | undefined
  #timer: NodeJS.Timeout | undefined
  #lastServers = ''

  constructor(parts: DhtProvidersDependencies) {
    this.#parts = parts
    this.#self = parts.libp2p.peerId.toString()
  }

  get hasFallback(): boolean {
    return this.#settings?.hasFallback ?? true
  }

  configure(settings: ProviderSettings): void {
    this.#settings = settings
  }

  stop(): void {
    this.#own.clear()
    clearTimeout(this.#timer)
  }

  async provide(key: string): Promise<void> {
    if (this.#own.has(key)) return
    const cid = this.#cidOf(key)
    const record: OwnRecord = { cid, route: [], sentAtMs: new Map(), dueAtMs: 0, reviewsCount: 0, failuresCount: 0 }
    this.#own.set(key, record)
    this.#scheduleRepair()
    await this.#writes.run(async () => this.#own.has(key) && this.#place(record, this.#members()))
  }

  withdraw(key: string): void {
    this.#own.delete(key)
  }

  async find(key: string): Promise<readonly PeerId[]> {
    const cid = this.#cidOf(key)
    const holders = await this.#holdersOf(cid, await this.#routeTo(cid), this.#members())
    const late = AbortSignal.timeout(REQUEST_MS)
    const found = await this.#reads.run(() => this.#readAll(cid, holders, late))
    return [...new Set(this.#own.has(key) ? [this.#self, ...found] : found)]
  }

  async #readAll(cid: CID, holders: readonly PeerId[], late: AbortSignal): Promise<PeerId[]> {
    const startMs = performance.now()
    const answers: PeerId[][] = []
    const enough = new AbortController()
    const signal = AbortSignal.any([late, enough.signal])
    let timer: NodeJS.Timeout | undefined
    const read = async (holder: PeerId): Promise<void> => {
      answers.push(await this.#read(holder, cid, signal))
      const isEmpty = answers.every((providers) => providers.length === 0)
      if (2 * answers.length < holders.length) return
      const waitMs = Math.max(isEmpty ? EMPTY_STRAGGLER_MS : STRAGGLER_MS, performance.now() - startMs)
      clearTimeout(timer)
      timer = setTimeout(() => enough.abort(), waitMs)
    }
    await Promise.allSettled(holders.map(read))
    clearTimeout(timer)
    if (answers.length > 0) return answers.flat()
    throw new RoostError('PEER_UNREACHABLE', `no node of the directory answered${late.aborted ? ' in time' : ''}`, {
      hint: 'see `roost nodes` for machines that are down, and try again',
    })
  }

  async #read(holder: PeerId, cid: CID, signal: AbortSignal): Promise<PeerId[]> {
    if (holder === this.#self) return (await this.#parts.dht.providers.getProviders(cid)).map(String)
    const { providers } = await this.#send(
      holder,
      { type: MessageType.GET_PROVIDERS, key: cid.multihash.bytes },
      signal,
    )
    return providers.map(({ id }) => id.toString())
  }

  #scheduleRepair(): void {
    if (this.#timer !== undefined || this.#own.size === 0) return
    const run = async (): Promise<void> => {
      await this.#repair()
      this.#timer = undefined
      this.#scheduleRepair()
    }
    this.#timer = setTimeout(() => void run(), this.#settings?.checkMs ?? CHECK_MS).unref()
  }

  async #repair(): Promise<void> {
    let members = this.#members()
    const servers = members.servers.toSorted().join()
    const hasChanged = servers !== this.#lastServers
    this.#lastServers = servers
    for (const record of this.#own.values()) {
      if (hasChanged) record.failuresCount = 0
      else if (Date.now() < record.dueAtMs) continue
      if (!(await this.#place(record, members))) continue
      await sleep(REPAIR_GAP_MS, undefined, { ref: false })
      members = this.#members()
    }
  }

  /** Sends a record to the holders that lack a recent copy, and returns whether there were any. Never rejects. */
  async #place(record: OwnRecord, members: Members): Promise<boolean> {
    const { libp2p } = this.#parts
    const multiaddrs = libp2p.getMultiaddrs().map((address) => address.decapsulate(`/p2p/${this.#self}`).bytes)
    // kad-dht ignores a provider without an address.
    if (multiaddrs.length === 0) return false
    const nowMs = Date.now()
    if (nowMs >= record.dueAtMs) {
      record.dueAtMs = nowMs + backoffMs(record.reviewsCount++, REVIEW_MS_MIN, REVIEW_MS_MAX)
      record.route = await this.#routeTo(record.cid)
    }
    // kad-dht would republish a local copy forever, even after a restart.
    const servers = members.servers.filter((id) => id !== this.#self)
    const holders = await this.#holdersOf(record.cid, record.route, { ...members, servers })
    record.sentAtMs = new Map(
      [...record.sentAtMs].filter(([id, atMs]) => holders.includes(id) && nowMs - atMs < RENEW_MS),
    )
    const lacking = holders.filter((id) => !record.sentAtMs.has(id))
    const providers = [{ id: libp2p.peerId.toMultihash().bytes, multiaddrs }]
    const message = { type: MessageType.ADD_PROVIDER, key: record.cid.multihash.bytes, providers }
    await Promise.allSettled(
      lacking.map(async (holder) => {
        await this.#send(holder, message, AbortSignal.timeout(REQUEST_MS))
        record.sentAtMs.set(holder, nowMs)
      }),
    )
    if (holders.every((id) => record.sentAtMs.has(id))) record.failuresCount = 0
    else record.dueAtMs = nowMs + backoffMs(record.failuresCount++, CHECK_MS, REVIEW_MS_MAX)
    return lacking.length > 0
  }

  /** Sends one message. Rejects as soon as `signal` aborts, even during a dial. */
  async #send(holder: PeerId, message: KadMessage, signal: AbortSignal): Promise<PeerResponseEvent> {
    const { dht, connect } = this.#parts
    const exchange = async (): Promise<PeerResponseEvent> => {
      await connect(holder)
      signal.throwIfAborted()
      const method = message.type === MessageType.ADD_PROVIDER ? 'sendMessage' : 'sendRequest'
      for await (const event of dht.network[method](peerIdFromString(holder), message, { signal, path: NO_PATH }))
        if (event.name === 'PEER_RESPONSE') return event
      throw new RoostError('PEER_UNREACHABLE', `node ${holder} did not answer a DHT request`)
    }
    signal.throwIfAborted()
    const { promise: aborted, reject } = Promise.withResolvers<never>()
    signal.addEventListener('abort', reject)
    return Promise.race([exchange(), aborted]).finally(() => signal.removeEventListener('abort', reject))
  }

  /** Returns the nodes that a Kademlia lookup finds near a key. A node that knows every member needs no lookup. */
  async #routeTo(cid: CID): Promise<readonly PeerId[]> {
    if (this.#settings?.nodes.hasSeveralCells?.() === false) return []
    const atMs = performance.now()
    const cached = this.#routes.get(cid.toString())
    if (cached !== undefined && atMs - cached.atMs < ROUTE_CACHE_MS) return cached.peers
    const peers = this.#parts.closest.walk(cid.multihash.bytes)
    this.#routes.renew(cid.toString(), { atMs, peers })
    return peers
  }

  #holdersOf(cid: CID, route: readonly PeerId[], { servers, all }: Members): Promise<readonly PeerId[]> {
    const known = [...servers, ...route.filter((id) => !all.has(id))]
    return this.#parts.closest.find(cid.multihash.bytes, {
      count: HOLDERS_COUNT,
      known,
      isPartial: false,
      except: () => false,
    })
  }

  #members(): Members {
    const nodes = this.#settings?.nodes.list() ?? []
    const servers = nodes.filter(({ state, addresses }) => state === 'alive' && !addresses.some(isRelayed))
    return { servers: servers.map(({ id }) => id), all: new Set(nodes.map(({ id }) => id)) }
  }

  #cidOf(key: string): CID {
    return contentKey(`roost-provider\n${this.#parts.vo()}\n${key}`)
  }
}
