import type { Expression } from '../classad/index.ts'
import { Semaphore, shuffle } from '../env/index.ts'
import type { AbortSignalLike, PeerId } from '../env/index.ts'
import { RoostError, asRoostError } from '../error/index.ts'
import { matches } from '../live/index.ts'
import { SHARDS_COUNT, shardKey, shardOf } from './application-messages.ts'
import type { ApplicationRequest, Cursor } from './application-messages.ts'
import { CALL_MS, nameKey, SHARD_REPLICA_COUNT } from './application-ports.ts'
import type { ApplicationEnv, ApplicationPorts } from './application-ports.ts'
import {
  checkApplicationRecord,
  identityOf,
  isWithdrawal,
  ownerOf,
  queriedAttributes,
  refusalOf,
} from './application-record.ts'
import type { SignedApplicationRecord } from './application-record.ts'
import type { Page, PageRequest } from './application-store.ts'

/**
 * The number of replicas read per shard. Their records are verified and merged, because a replica may be new, stale or
 * malicious. If none of them has a name, the remaining replicas are asked too. One request covers all shards on a node,
 * so three requests suffice in a small grid.
 */

const ANSWERS_COUNT = 3
/** The limit on pages read from one replica: 64,000 records, more than it can store. */
const PAGES_COUNT_MAX = 1_000
/** The number of a name's providers that are asked at a time. If the shard is read too, it stands in for the rest. */
const PROVIDERS_COUNT_MAX = 16
/** The minimum silence after which a lookup that has found a record stops waiting for other nodes. */
const STRAGGLER_MS = 500

export interface ResolveApplications {
  readonly timeoutMs: number
  readonly owner?: string
  readonly mustAnswer?: boolean
}

export interface FindApplications {
  readonly where: Expression
  /** The source text of `where`, which is sent to replicas. */
  readonly text: string
  readonly count: number
  readonly timeoutMs: number
  readonly signal?: AbortSignalLike
}

export interface FoundApplications {
  readonly records: readonly SignedApplicationRecord[]
  /** Whether these are all matches: every shard was read completely from at least one replica. */
  readonly isComplete: boolean
}

/** The records available locally. */
export interface LocalRecords {
  /** Reads this node's store. */
  read(request: PageRequest): Page
  /** Returns this node's own publications and withdrawals. */
  published(): readonly SignedApplicationRecord[]
}

type Read = Pick<Extract<ApplicationRequest, { type: 'read' }>, 'name' | 'owner' | 'where'>

interface ReadOptions {
  readonly take: (signed: SignedApplicationRecord, from: PeerId) => void
  /** Called after each reply from another node. */
  readonly onReply?: () => void
  /** Returns the number of replies currently wanted per shard. */
  readonly wantedCount: () => number
  /** The deadline in monotonic time. `isEnough` can end the read earlier. */
  readonly endsMs: number
  readonly isEnough?: () => boolean
  /** The parsed `where`, for reading the local store. */
  readonly expression?: Expression
}

/** The progress of reading one shard. */
interface ShardProgress {
  /** The replicas not asked yet. */
  readonly replicas: Set<PeerId>
  /** The number of replicas read completely. */
  answersCount: number
}

export class ApplicationReader {
  readonly #ports: ApplicationPorts
  readonly #env: ApplicationEnv
  readonly #here: LocalRecords

  constructor(ports: ApplicationPorts, env: ApplicationEnv, here: LocalRecords) {
    this.#ports = ports
    this.#env = env
    this.#here = here
  }

  /**
   * Returns the valid records of a name found before the timeout, optionally for one owner. With `mustAnswer`, throws
   * `PEER_UNREACHABLE` instead of returning nothing when no replica answered.
   */
  async resolve(
    name: string,
    { timeoutMs, owner, mustAnswer }: ResolveApplications,
  ): Promise<readonly SignedApplicationRecord[]> {
    const { vo, providers } = this.#ports
    const env = this.#env
    const isAskedFor = (record: SignedApplicationRecord['record']): boolean =>
      record.name === name && (owner === undefined || ownerOf(record) === owner)
    const newest = new RecordMerger(this.#env, this.#ports, isAskedFor)
    newest.seed(this.#here.published())
    const startMs = env.nowMs
    const found = Promise.withResolvers<void>()
    let heardMs = startMs
    let isOver = false
    let isAnswered = false
    const read = { name, ...(owner !== undefined && { owner }) }
    const how: ReadOptions = {
      take: (signed, from) => newest.take(signed, from),
      onReply: () => {
        heardMs = env.nowMs
        if (newest.hasActive) found.resolve()
      },
      wantedCount: () => (newest.count > 0 ? ANSWERS_COUNT : SHARD_REPLICA_COUNT),
      endsMs: startMs + timeoutMs,
      isEnough: () => isOver,
    }
    const confirmed = this.#askProviders(read, how)
    // Clients publish only to the shard, so the DHT alone cannot show that a name is unused.
    const decisive =
      providers?.hasFallback === false ? confirmed : this.#ask([shardOf(name, vo, env.crypto)], read, how)
    const work = Promise.all([confirmed, decisive.then((result) => (isAnswered = result))])
    const ended = Promise.allSettled([work]).then(() => {
      isOver = true
    })
    await env.sleep(timeoutMs, Promise.race([ended, found.promise]))
    const quietMs = Math.max(STRAGGLER_MS, 2 * (env.nowMs - startMs))
    const leftMs = (): number => (isOver ? 0 : Math.min(heardMs + quietMs, how.endsMs) - env.nowMs)
    for (let waitMs = leftMs(); waitMs >= 1; waitMs = leftMs()) await env.sleep(waitMs, ended)
    isOver = true
    // The shard's requests end at the deadline too, and earlier replies count.
    if (!newest.hasActive && decisive !== confirmed) await decisive
    if (mustAnswer && !isAnswered && newest.count === 0)
      throw new RoostError('PEER_UNREACHABLE', `cannot look up ${name}: no replica of the directory answered in time`, {
        hint: 'see `roost nodes` for machines that are down, and try again',
      })
    return newest.active()
  }

  /** Returns the records that match an expression, or a random `count` of them if there are more. */
  async find({ where, text, count, timeoutMs, signal }: FindApplications): Promise<FoundApplications> {
    const newest = new RecordMerger(this.#env, this.#ports, (record) =>
      matches(where, queriedAttributes(record), this.#env),
    )
    newest.seed(this.#here.published())
    const shards = shuffle(
      Array.from({ length: SHARDS_COUNT }, (_, shard) => shard),
      this.#env.rng,
    )
    const isComplete = await this.#ask(
      shards,
      { where: text },
      {
        take: (signed, from) => newest.take(signed, from),
        wantedCount: () => ANSWERS_COUNT,
        endsMs: this.#env.nowMs + timeoutMs,
        isEnough: () => signal?.aborted === true || newest.count > count,
        expression: where,
      },
    )
    if (signal?.aborted) throw new RoostError('CANCELLED', 'the search was cancelled')
    const records = newest.active()
    return { records: records.slice(0, count), isComplete: isComplete && records.length <= count }
  }

  /** Asks a name's providers in the DHT for their own records. Returns whether all that may be up have answered. */
  async #askProviders(read: Read & { readonly name: string }, how: ReadOptions): Promise<boolean> {
    const { providers, isGone } = this.#ports
    const found = await providers?.find(nameKey(read.name)).catch(() => undefined)
    if (found === undefined) return false
    how.onReply?.()
    const others = shuffle(
      found.filter((id) => id !== this.#env.self),
      this.#env.rng,
    )
    const asked = others.slice(0, providers?.hasFallback ? PROVIDERS_COUNT_MAX : Infinity).filter((id) => !isGone(id))
    const take: ReadOptions['take'] = (signed, from) => {
      if (signed.record.publisher === from) how.take(signed, from)
    }
    const permits = new Semaphore(PROVIDERS_COUNT_MAX)
    const confirm = (id: PeerId): Promise<boolean> => this.#readAll(id, { ...read, shards: [] }, { ...how, take })
    return (await Promise.all(asked.map((id) => permits.run(() => confirm(id))))).every(Boolean)
  }

  /** Queries replicas in rounds until each shard has enough replies. Returns whether each has at least one. */
  async #ask(shards: readonly number[], read: Read, how: ReadOptions): Promise<boolean> {
    const { vo, closest } = this.#ports
    const readings = new Map<number, ShardProgress>()
    for (const shard of shards)
      readings.set(shard, {
        replicas: new Set(await closest(shardKey(shard, vo, this.#env.crypto), SHARD_REPLICA_COUNT)),
        answersCount: 0,
      })
    const silent = new Set<PeerId>()
    // The first round's results decide whether more replicas are needed.
    for (let wantedCount = ANSWERS_COUNT; !this.#isOver(how); wantedCount = how.wantedCount()) {
      const round = planRound(readings, { silent, wantedCount })
      if (round.size === 0) break
      await Promise.all(
        [...round].map(async ([replica, some]) => {
          for (const shard of some) readings.get(shard)!.replicas.delete(replica)
          if (await this.#readAll(replica, { ...read, shards: some }, how))
            for (const shard of some) readings.get(shard)!.answersCount++
          else silent.add(replica)
        }),
      )
    }
    return [...readings.values()].every(({ answersCount }) => answersCount > 0)
  }

  async #readAll(
    replica: PeerId,
    read: Read & { readonly shards: readonly number[] },
    how: ReadOptions,
  ): Promise<boolean> {
    let after: Cursor | undefined
    try {
      for (let pagesCount = 0; pagesCount < PAGES_COUNT_MAX && !this.#isOver(how); pagesCount++) {
        const page = await this.#page(replica, { ...read, ...(after !== undefined && { after }) }, how)
        for (const signed of page.records) how.take(signed, replica)
        if (replica !== this.#env.self) how.onReply?.()
        if (page.next === undefined) return true
        if (after !== undefined && !isAfter(page.next, after, read.shards)) return false
        after = page.next
      }
      return false
    } catch (thrown) {
      const { code } = asRoostError(thrown)
      if (code === 'CANCELLED') throw thrown
      return false
    }
  }

  async #page(
    replica: PeerId,
    read: Omit<Extract<ApplicationRequest, { type: 'read' }>, 'type'>,
    { expression, endsMs }: ReadOptions,
  ): Promise<Page> {
    if (replica === this.#env.self) {
      const { where: _, ...rest } = read
      return this.#here.read({ ...rest, ...(expression !== undefined && { where: expression }) })
    }
    const timeoutMs = Math.min(CALL_MS, endsMs - this.#env.nowMs)
    const reply = await this.#env.call(replica, { type: 'read', ...read }, { timeoutMs })
    if (reply.type !== 'page') throw new RoostError('MESSAGE_MALFORMED', 'unexpected reply to a directory read')
    return reply
  }

  #isOver({ endsMs, isEnough }: ReadOptions): boolean {
    return this.#env.nowMs >= endsMs || isEnough?.() === true
  }
}

/**
 * Assigns shards to replicas so that each shard gets `wantedCount` replies. Greedily picks the node that covers the
 * most shards, preferring the closer one on a tie. Unresponsive nodes are skipped.
 */
function planRound(
  readings: ReadonlyMap<number, ShardProgress>,
  { silent, wantedCount }: { readonly silent: ReadonlySet<PeerId>; readonly wantedCount: number },
): Map<PeerId, number[]> {
  const missing = new Map([...readings].map(([shard, { answersCount }]) => [shard, wantedCount - answersCount]))
  const round = new Map<PeerId, number[]>()
  for (;;) {
    const helps = new Map<PeerId, number[]>()
    for (const [shard, { replicas }] of readings)
      if (missing.get(shard)! > 0)
        for (const replica of replicas)
          if (!silent.has(replica) && !round.has(replica)) helps.set(replica, [...(helps.get(replica) ?? []), shard])
    let best: [PeerId, number[]] | undefined
    for (const entry of helps) if (best === undefined || entry[1].length > best[1].length) best = entry
    if (best === undefined) return round
    round.set(...best)
    for (const shard of best[1]) missing.set(shard, missing.get(shard)! - 1)
  }
}

/** Returns whether a cursor has advanced, which guarantees that pagination ends. */
function isAfter(cursor: Cursor, before: Cursor, shards: readonly number[]): boolean {
  const [index, beforeIndex] = [shards.indexOf(cursor.shard), shards.indexOf(before.shard)]
  return index > beforeIndex || (index === beforeIndex && cursor.identity > before.identity)
}

/** Merges replies, keeping the newest matching record per identity from publishers that are not down. */
class RecordMerger {
  readonly #env: ApplicationEnv
  readonly #ports: ApplicationPorts
  readonly #isAskedFor: (record: SignedApplicationRecord['record']) => boolean
  readonly #records = new Map<string, SignedApplicationRecord>()
  /** This node's withdrawals, which apply locally before the replicas have received them. */
  readonly #withdrawnHere = new Map<string, number>()

  constructor(
    env: ApplicationEnv,
    ports: ApplicationPorts,
    isAskedFor: (record: SignedApplicationRecord['record']) => boolean,
  ) {
    this.#env = env
    this.#ports = ports
    this.#isAskedFor = isAskedFor
  }

  get count(): number {
    return this.#records.size
  }

  get hasActive(): boolean {
    return [...this.#records.values()].some(({ record }) => !isWithdrawal(record))
  }

  seed(published: readonly SignedApplicationRecord[]): void {
    for (const signed of published) {
      const { record } = signed
      if (isWithdrawal(record)) this.#withdrawnHere.set(identityOf(record), record.sequence)
      else if (this.#isAskedFor(record)) this.#records.set(identityOf(record), signed)
    }
  }

  take(signed: SignedApplicationRecord, from: PeerId): void {
    const { vo, checkMember, onRefused, isGone } = this.#ports
    const { record } = signed
    const identity = identityOf(record)
    const known = this.#records.get(identity)?.record.sequence ?? this.#withdrawnHere.get(identity) ?? -1
    if (known >= record.sequence || isGone(record.publisher)) return
    try {
      checkApplicationRecord(signed, { runtime: this.#env, vo, checkMember })
    } catch (thrown) {
      return onRefused(from, refusalOf(thrown))
    }
    if (this.#isAskedFor(record)) this.#records.set(identity, signed)
  }

  /** Returns the active records in random order, to spread the load. */
  active(): readonly SignedApplicationRecord[] {
    return shuffle(
      [...this.#records.values()].filter(({ record }) => !isWithdrawal(record)),
      this.#env.rng,
    )
  }
}
