/**
 * Full membership, as in Serf and memberlist: every node stores the record of every other, and searches its own table.
 * A new node downloads the table from a seed, probes detect failures, changes are broadcast, and periodic anti-entropy
 * repairs what was lost. A node that is wrongly declared dead signs a newer record.
 *
 * It deviates from memberlist to send less, so that it is a hard rival. memberlist gossips each change to a node several
 * times and exchanges whole tables; here a change arrives once, and anti-entropy compares digests first. Records are
 * signed, as roost's are, but nothing else resists attackers.
 */
import { type PeerId, pick, type Protocol, shuffle } from '../../../overlay/env/index.ts'
import { BoundedMap } from '../../../overlay/index.ts'
import { ignoreEvents } from '../../engine/index.ts'
import { Confirmations } from '../confirmations.ts'
import type { DiscoveryProtocol, FindRequest, Found, NodeContext } from '../protocol.ts'
import { callWire } from '../wires.ts'
import { Broadcast } from './broadcast.ts'
import { Catalogue, type Entry, HASH_BITS } from './catalogue.ts'
import { MemberTable } from './member-table.ts'
import { type Changes, type FullEnv, type FullMessage, type FullTimer, fullWire, noticeOf } from './messages.ts'
import { Prober } from './prober.ts'

const PARAMETERS = {
  probeMs: { default: 2_000, min: 200, max: 600_000 },
  batchMs: { default: 1_000, min: 1, max: 60_000 },
  exchangeMs: { default: 10_000, min: 500, max: 3_600_000 },
  resendMs: { default: 0, min: 0, max: 600_000 },
}
type Parameters = Readonly<Record<keyof typeof PARAMETERS, number>>

/** A new node asks its seeds at this interval. If none has a table after `JOIN_COUNT_MAX` attempts, it starts its own. */
const JOIN_MS = 500
const JOIN_COUNT_MAX = 20
const SERVED_COUNT_MAX = 64
/** The number of members that a node has declared dead and still tries to reach, which heals partitions. */
const LOST_COUNT_MAX = 8
/** Carries no calls. It supplies the clock on which confirmations wait. */
const clockWire = callWire<never, undefined>('/baseline/clock/1')

export const full: DiscoveryProtocol<keyof typeof PARAMETERS> = {
  name: 'full',
  parameters: PARAMETERS,
  setup({ parameters }) {
    const catalogue = new Catalogue()
    return {
      startNode(node) {
        const table = new MemberTable(catalogue)
        const membership = new FullMembership(node, catalogue, table, parameters)
        const env = node.host.mount(fullWire, membership, ignoreEvents)
        const clock = node.host.serve(clockWire, { answer: () => undefined })
        return {
          find: (query) => find(node, table, new Confirmations(node, clock, query), query),
          storedCount: () => table.liveCount,
          update: () => void membership.renew(env),
        }
      },
    }
  },
}

async function find(node: NodeContext, table: MemberTable, results: Confirmations, query: FindRequest): Promise<Found> {
  const matches = table.members().filter(({ attributes }) => node.matches(query.where, attributes))
  results.add(shuffle(matches, node.host.runtime.rng))
  while (results.isWaiting) await results.changed()
  return { peers: results.confirmed }
}

class FullMembership implements Protocol<FullMessage, FullTimer, never> {
  readonly #node: NodeContext
  readonly #catalogue: Catalogue
  readonly #table: MemberTable
  readonly #parameters: Parameters
  readonly #broadcast: Broadcast
  readonly #prober: Prober
  /** When each of the latest new nodes was sent the table. */
  readonly #servedMs = new BoundedMap<PeerId, number>(SERVED_COUNT_MAX)
  #own: Entry
  #hasJoined = false
  #joinCount = 0
  #lost: readonly PeerId[] = []

  constructor(node: NodeContext, catalogue: Catalogue, table: MemberTable, parameters: Parameters) {
    const { runtime } = node.host
    this.#node = node
    this.#catalogue = catalogue
    this.#table = table
    this.#parameters = parameters
    this.#broadcast = new Broadcast(table, () => this.#own, parameters.batchMs)
    this.#prober = new Prober(table)
    this.#own = catalogue.sign(node.profile, Math.floor(runtime.wallMs), runtime)
    table.add(this.#own)
  }

  start(env: FullEnv): void {
    this.#askSeed(env)
  }

  wake(timer: FullTimer, env: FullEnv): void {
    if (timer.type === 'unrelayed') this.#broadcast.onTimeout(timer.round, env)
    else if (timer.type === 'flush') this.#broadcast.flush(env)
    else if (timer.type === 'join') this.#askSeed(env)
    else if (timer.type === 'probe') this.#probe(env)
    else if (timer.type === 'catch-up') this.#exchange(env)
    else {
      env.wakeAfter(this.#parameters.exchangeMs, timer)
      this.#exchange(env)
      this.#reconnect(env)
    }
  }

  receive(from: PeerId, message: FullMessage, env: FullEnv): void {
    switch (message.type) {
      case 'join':
        return this.#sendTable(from, env)
      case 'table':
        this.#apply(message, from, env)
        return this.#finishJoining(env)
      case 'changes':
        return void this.#apply(message, from, env)
      case 'relay':
        env.send(from, { type: 'relayed', round: message.round })
        // Several nodes may detect one failure, so only the first notice is forwarded.
        return this.#broadcast.relay({ ...message, dead: this.#apply(message, from, env) }, message.bits, env)
      case 'relayed':
        return this.#broadcast.onRelayed(from, message.round)
      case 'summary':
        return this.#onSummary(from, message.digests, env)
      case 'holdings':
        return this.#onHoldings(from, message, env)
      case 'want': {
        const records = message.hashes.flatMap((prefix) => this.#table.members({ prefix, bits: HASH_BITS }))
        return env.send(from, { type: 'repair', records, dead: [] })
      }
      case 'repair':
        // After a partition, each side lists the other as dead. Only a member itself can refute that.
        for (const notice of this.#apply(message, from, env))
          env.send(notice.peer, { type: 'changes', records: [], dead: [notice] })
        return
      default:
        this.#prober.receive(from, message, env)
    }
  }

  #askSeed(env: FullEnv): void {
    const { seeds } = this.#node
    if (this.#hasJoined || seeds.length === 0 || this.#joinCount === JOIN_COUNT_MAX) return this.#finishJoining(env)
    env.send(seeds[this.#joinCount++ % seeds.length]!, { type: 'join' })
    env.wakeAfter(JOIN_MS, { type: 'join' })
  }

  /** Sends the table, but not again within `resendMs`. A repeated request may mean loss, or only a slow uplink. */
  #sendTable(to: PeerId, env: FullEnv): void {
    if (!this.#hasJoined || env.nowMs - (this.#servedMs.get(to) ?? -Infinity) < this.#parameters.resendMs) return
    this.#servedMs.set(to, env.nowMs)
    env.send(to, { type: 'table', records: this.#table.members(), dead: [] })
  }

  #finishJoining(env: FullEnv): void {
    if (this.#hasJoined) return
    const { probeMs, batchMs, exchangeMs } = this.#parameters
    this.#hasJoined = true
    this.#broadcast.send({ records: [this.#own], dead: [] }, env)
    env.wakeAfter(env.rng.below(probeMs), { type: 'probe' })
    env.wakeAfter(env.rng.below(exchangeMs), { type: 'sync' })
    // The seed's table lacked the changes that were still on their way.
    env.wakeAfter(2 * batchMs, { type: 'catch-up' })
  }

  #probe(env: FullEnv): void {
    env.wakeAfter(this.#parameters.probeMs, { type: 'probe' })
    const failed = this.#prober.probe(this.#own, env).filter((member) => this.#table.markDead(member))
    if (failed.length === 0) return
    this.#lost = [...this.#lost, ...failed.map(({ peer }) => peer)].slice(-LOST_COUNT_MAX)
    this.#broadcast.send({ records: [], dead: failed.map(noticeOf) }, env)
  }

  /** Applies changes, and returns the notices about other nodes that were new. */
  #apply({ records, dead }: Changes, from: PeerId, env: FullEnv): Changes['dead'] {
    for (const record of records) this.#table.add(record)
    if (dead.some(({ peer, sequence }) => peer === env.self && sequence === this.#own.sequence))
      env.send(from, { type: 'changes', ...this.renew(env) })
    return dead.filter((notice) => notice.peer !== env.self && this.#table.markDead(notice))
  }

  /** Signs and broadcasts a newer record of this node. */
  renew(env: FullEnv): Changes {
    this.#own = this.#catalogue.sign(this.#node.profile, this.#own.sequence + 1, env)
    this.#table.add(this.#own)
    const changes = { records: [this.#own], dead: [] }
    this.#broadcast.send(changes, env)
    return changes
  }

  #exchange(env: FullEnv): void {
    const partner = this.#table.pickOther(this.#own, env.rng)
    if (partner !== undefined) env.send(partner.peer, { type: 'summary', digests: this.#table.summary() })
  }

  /** Contacts a seed or a member that seems dead. An empty summary is small, and gets all its hashes in reply. */
  #reconnect(env: FullEnv): void {
    const isMissing = (peer: PeerId): boolean => {
      const known = this.#table.versionOf(peer)
      return known === undefined || !this.#table.isAlive(known)
    }
    const peer = pick([...this.#node.seeds, ...this.#lost].filter(isMissing), env.rng)
    if (peer !== undefined) env.send(peer, { type: 'summary', digests: this.#table.summary(0) })
  }

  #onSummary(from: PeerId, digests: readonly number[], env: FullEnv): void {
    const bits = Math.log2(digests.length)
    const buckets = this.#table.summary(bits).flatMap((digest, bucket) => (digest === digests[bucket] ? [] : bucket))
    if (buckets.length === 0) return
    const hashes: number[] = []
    for (const prefix of buckets) for (const { hash } of this.#table.members({ prefix, bits })) hashes.push(hash)
    env.send(from, { type: 'holdings', bits, buckets, hashes })
  }

  #onHoldings(from: PeerId, message: FullMessage & { readonly type: 'holdings' }, env: FullEnv): void {
    const { records, dead, wanted } = this.#table.compare(message.buckets, message.bits, message.hashes)
    if (records.length + dead.length > 0) env.send(from, { type: 'repair', records, dead: dead.map(noticeOf) })
    if (wanted.length > 0) env.send(from, { type: 'want', hashes: wanted })
  }
}
