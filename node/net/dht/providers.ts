/**
 * Publishes and finds kad-dht provider records. kad-dht stores, serves and expires the records.
 * Its `provide` and `findProviders` are not used: they wait for every sleeping node, dial
 * 20 nodes, stop at 20 providers however stale, and do not replace lost holders. This sends the same messages to the
 * few nodes closest to the key.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Libp2p } from '@libp2p/interface'
import { MessageType, type PeerResponseEvent } from '@libp2p/kad-dht'
import { peerIdFromString } from '@libp2p/peer-id'
import type { CID } from 'multiformats/cid'
import { backoffMs, RoostError, Semaphore, type PeerId } from '../../../overlay/index.ts'
import type { NodeProviders, ProviderSettings } from '../base/index.ts'
import type { ClosestPeers } from './closest.ts'
import { contentKey, servesDht, type Dht, type KadMessage } from './kad.ts'
import type { Lookups } from './lookup.ts'

/** The number of nodes that store a record. Each costs a connection. If half of all nodes fail, 98% of records remain. */
export const HOLDERS_COUNT = 6
/** How often holders are compared with the membership, which sends nothing unless they have changed. */
const CHECK_MS = 5_000
/** The interval for republishing, which gives a record three more chances before it expires. */
const RENEW_MS = 12 * 3_600_000
/** The range of the growing interval at which a publisher looks for closer holders in other cells. */
const REVIEW_MS_MIN = 300_000
const REVIEW_MS_MAX = 3_600_000
/**
 * The share of the home cell that must come or go before a publisher looks for holders early. The cell is a sample of
 * the grid, so about as many of a record's holders have been replaced by then.
 */
const TURNOVER_SHARE = 0.25
const REPAIR_GAP_MS = 100
const REQUEST_MS = 3_000
/** The minimum wait for the other holders once half have answered, with and without a provider. */
const STRAGGLER_MS = 250
const EMPTY_STRAGGLER_MS = 1_000
/** The limit on concurrent reads, and on writes. kad-dht accepts 32 streams from a peer. */
const CONCURRENCY = 8
/** Labels events that belong to no path of a query. */
const NO_PATH = { index: -1, queued: 0, running: 0, total: 0 }

export interface DhtProvidersDependencies {
  readonly libp2p: Pick<Libp2p, 'peerId' | 'getMultiaddrs'>
  readonly dht: Dht
  readonly closest: ClosestPeers
  readonly lookups: Lookups
  readonly vo: () => string
  readonly connect: (peer: PeerId) => Promise<void>
}

interface OwnRecord {
  readonly cid: CID
  /** The nodes that the last lookup found near the key. */
  route: readonly PeerId[]
  /** The servers of the home cell at that lookup. */
  routedAmong: readonly PeerId[]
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

  get nodes(): ProviderSettings['nodes'] | undefined {
    return this.#settings?.nodes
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
    const record: OwnRecord = {
      cid,
      route: [],
      routedAmong: [],
      sentAtMs: new Map(),
      dueAtMs: 0,
      reviewsCount: 0,
      failuresCount: 0,
    }
    this.#own.set(key, record)
    this.#scheduleRepair()
    await this.#writes.run(async () => this.#own.has(key) && this.#place(record, this.#members()))
  }

  withdraw(key: string): void {
    this.#own.delete(key)
  }

  async find(key: string): Promise<readonly PeerId[]> {
    const cid = this.#cidOf(key)
    const found = this.#knowsAllNodes ? await this.#readFromMembers(cid) : await this.#readByLookup(cid)
    return [...new Set(this.#own.has(key) ? [this.#self, ...found] : found)]
  }

  /** A node that knows every member needs no lookup. */
  get #knowsAllNodes(): boolean {
    return this.#settings?.nodes.hasSeveralCells?.() === false
  }

  async #readFromMembers(cid: CID): Promise<PeerId[]> {
    const holders = await this.#holdersOf(cid, [], this.#members())
    const late = AbortSignal.timeout(REQUEST_MS)
    return this.#reads.run(() => this.#readAll(cid, holders, late))
  }

  /** Asks every node on the way to the key, until half of the holders have named providers or all have answered. */
  async #readByLookup(cid: CID): Promise<PeerId[]> {
    const { dht, lookups } = this.#parts
    const replies = await this.#reads.run(() =>
      lookups.run(cid.multihash.bytes, {
        count: HOLDERS_COUNT,
        type: 'get-providers',
        isEnough: (nearest) => 2 * nearest.filter(({ providers }) => providers.length > 0).length >= HOLDERS_COUNT,
      }),
    )
    const named = replies.flatMap(({ providers }) => providers)
    // A provider with an invalid address may still be reachable at one that this node knows.
    await Promise.allSettled(named.map((provider) => lookups.learn(provider)))
    const found = [...(await dht.providers.getProviders(cid)), ...named.map(({ id }) => id)].map(String)
    if (replies.length === 0 && found.length === 0) throw unansweredError('')
    return found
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
    throw unansweredError(late.aborted ? ' in time' : '')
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
    const { libp2p, lookups } = this.#parts
    const multiaddrs = libp2p.getMultiaddrs().map((address) => address.decapsulate(`/p2p/${this.#self}`).bytes)
    // kad-dht ignores a provider without an address.
    if (multiaddrs.length === 0) return false
    const nowMs = Date.now()
    if (turnoverOf(record.routedAmong, members.servers) >= TURNOVER_SHARE) record.dueAtMs = nowMs
    if (nowMs >= record.dueAtMs) {
      record.dueAtMs = nowMs + backoffMs(record.reviewsCount++, REVIEW_MS_MIN, REVIEW_MS_MAX)
      record.routedAmong = members.servers
      record.route = this.#knowsAllNodes ? [] : await lookups.closest(record.cid.multihash.bytes, HOLDERS_COUNT)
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
    if ((holders.length > 0 || this.#knowsAllNodes) && holders.every((id) => record.sentAtMs.has(id)))
      record.failuresCount = 0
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
    const servers = nodes.filter(servesDht)
    return { servers: servers.map(({ id }) => id), all: new Set(nodes.map(({ id }) => id)) }
  }

  #cidOf(key: string): CID {
    return contentKey(`roost-provider\n${this.#parts.vo()}\n${key}`)
  }
}

/** Returns the larger of the shares of nodes that have left and that have joined. */
function turnoverOf(before: readonly PeerId[], now: readonly PeerId[]): number {
  const stayedCount = before.length + now.length - new Set([...before, ...now]).size
  const count = Math.max(before.length, now.length)
  return count === 0 ? 0 : 1 - stayedCount / count
}

function unansweredError(when: string): RoostError {
  return new RoostError('PEER_UNREACHABLE', `no node of the directory answered${when}`, {
    hint: 'see `roost nodes` for machines that are down, and try again',
  })
}
