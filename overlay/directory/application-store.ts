import type { Attributes } from '../attributes/index.ts'
import type { Expression } from '../classad/index.ts'
import type { PeerId, Runtime } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { matches } from '../live/index.ts'
import { PAGE_BYTES_MAX, PAGE_RECORDS_COUNT_MAX, SHARDS_COUNT, shardOf } from './application-messages.ts'
import type { Cursor } from './application-messages.ts'
import {
  identityOf,
  identityPrefix,
  isWithdrawal,
  ownerOf,
  queriedAttributes,
  remainingMs,
  recordBytesMax,
} from './application-record.ts'
import type { SignedApplicationRecord } from './application-record.ts'

/**
 * The limits of a replica's record store. The store is in memory, since publishers' renewals refill it after a restart.
 * At a limit it rejects new identities but still accepts renewals, so a flood cannot evict existing records.
 */
export interface ApplicationStoreLimits {
  readonly countMax: number
  readonly perPublisherCountMax: number
  /** The limit per name and owner. Other owners' records with that name do not count. */
  readonly perNameCountMax: number
}

/**
 * The default limits of a replica's record store. At 1 to 2 KB per record, a full store takes about 30 MB. One
 * publisher can use 5% of it.
 */
export const APPLICATION_STORE_LIMITS: ApplicationStoreLimits = {
  countMax: 20_000,
  perPublisherCountMax: 1_000,
  perNameCountMax: 1_024,
}

/** The time budget for a page. Most expressions take microseconds per record, but a hostile one can take 10 ms. */
const PAGE_MS_MAX = 5
/** How often expired records are deleted. Reads skip them in the meantime. */
const SWEEP_MS = 5_000

interface Held {
  readonly signed: SignedApplicationRecord
  readonly attributes: Attributes
  /** The expiry on the local monotonic clock, so that a publisher's clock cannot extend it. */
  readonly endsMs: number
}

class Shard {
  readonly byIdentity = new Map<string, Held>()
  #sorted: string[] | undefined

  /** Returns the identities of the stored records, sorted. */
  get sorted(): readonly string[] {
    return (this.#sorted ??= [...this.byIdentity.keys()].sort())
  }

  set(identity: string, held: Held): void {
    if (!this.byIdentity.has(identity)) this.#sorted = undefined
    this.byIdentity.set(identity, held)
  }

  delete(identity: string): void {
    if (this.byIdentity.delete(identity)) this.#sorted = undefined
  }
}

export interface PageRequest {
  readonly shards: readonly number[]
  readonly name?: string
  readonly owner?: string
  readonly where?: Expression
  readonly after?: Cursor
}

export interface Page {
  readonly records: readonly SignedApplicationRecord[]
  readonly next?: Cursor
}

type StoreRuntime = Pick<Runtime, 'self' | 'nowMs' | 'wallMs' | 'rng' | 'crypto'>

export class ApplicationStore {
  readonly #runtime: StoreRuntime
  readonly #limits: ApplicationStoreLimits
  readonly #shards = Array.from({ length: SHARDS_COUNT }, () => new Shard())
  readonly #publisherCounts = new Map<PeerId, number>()
  readonly #nameCounts = new Map<string, number>()
  #count = 0
  #sweptMs: number

  constructor(runtime: StoreRuntime, limits: ApplicationStoreLimits = APPLICATION_STORE_LIMITS) {
    this.#runtime = runtime
    this.#limits = limits
    this.#sweptMs = runtime.nowMs
  }

  /** The number of records, including withdrawals. */
  get count(): number {
    return this.#count
  }

  /** Stores a verified record. Throws `RECORD_STALE` if a newer one exists, and `BUSY` at a limit. */
  put(signed: SignedApplicationRecord): void {
    this.#sweepIfDue()
    const { record } = signed
    const { nowMs, wallMs, crypto } = this.#runtime
    const shard = this.#shards[shardOf(record.name, record.vo, crypto)]!
    const identity = identityOf(record)
    const kept = shard.byIdentity.get(identity)
    if (kept !== undefined && kept.signed.record.sequence > record.sequence)
      throw new RoostError('RECORD_STALE', `a newer record of ${record.name} is known`)
    if (kept === undefined) this.#admit(record)
    const endsMs = nowMs + remainingMs(record, wallMs)
    shard.set(identity, { signed, attributes: queriedAttributes(record), endsMs })
  }

  /** Returns the next page of records that match a name or expression. */
  page(request: PageRequest): Page {
    this.#sweepIfDue()
    const { shards, name, owner, after } = request
    const startMs = this.#runtime.nowMs
    const records: SignedApplicationRecord[] = []
    let cursor = after
    let bytes = 0
    const prefix = name === undefined ? '' : identityPrefix(name, owner)
    const begin = after === undefined ? 0 : shards.indexOf(after.shard)
    for (const shard of begin < 0 ? [] : shards.slice(begin)) {
      const { sorted, byIdentity } = this.#shards[shard]!
      const from = shard === after?.shard ? after.identity : prefix
      for (let index = firstAfter(sorted, from); index < sorted.length; index++) {
        const identity = sorted[index]!
        const held = byIdentity.get(identity)!
        if (!identity.startsWith(prefix)) break
        const isLate = this.#runtime.nowMs - startMs > PAGE_MS_MAX
        if (held.endsMs > startMs && this.#isWanted(held, request)) {
          bytes += recordBytesMax(held.signed)
          if (bytes > PAGE_BYTES_MAX || records.length === PAGE_RECORDS_COUNT_MAX)
            return { records, ...(cursor && { next: cursor }) }
          records.push(held.signed)
        }
        cursor = { shard, identity }
        if (isLate) return { records, next: cursor }
      }
    }
    return { records }
  }

  #isWanted({ signed: { record }, attributes }: Held, { name, owner, where }: PageRequest): boolean {
    if (name === undefined && isWithdrawal(record)) return false
    if (owner !== undefined && owner !== ownerOf(record)) return false
    return where === undefined || matches(where, attributes, this.#runtime)
  }

  #admit(record: SignedApplicationRecord['record']): void {
    const { publisher } = record
    const name = identityPrefix(record.name, ownerOf(record))
    const { countMax, perPublisherCountMax, perNameCountMax } = this.#limits
    const ofPublisher = this.#publisherCounts.get(publisher) ?? 0
    const ofName = this.#nameCounts.get(name) ?? 0
    if (this.#count >= countMax || ofPublisher >= perPublisherCountMax || ofName >= perNameCountMax)
      throw new RoostError('BUSY', `cannot store another record of ${record.name}: the directory's limit is reached`)
    this.#count++
    this.#publisherCounts.set(publisher, ofPublisher + 1)
    this.#nameCounts.set(name, ofName + 1)
  }

  #sweepIfDue(): void {
    const { nowMs } = this.#runtime
    if (nowMs - this.#sweptMs < SWEEP_MS) return
    this.#sweptMs = nowMs
    for (const shard of this.#shards)
      for (const [identity, { signed, endsMs }] of shard.byIdentity)
        if (endsMs <= nowMs) {
          shard.delete(identity)
          this.#count--
          countDown(this.#publisherCounts, signed.record.publisher)
          countDown(this.#nameCounts, identityPrefix(signed.record.name, ownerOf(signed.record)))
        }
  }
}

/** The index of the first entry greater than `text`. */
function firstAfter(sorted: readonly string[], text: string): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (sorted[middle]! > text) high = middle
    else low = middle + 1
  }
  return low
}

function countDown(counts: Map<string, number>, key: string): void {
  const left = (counts.get(key) ?? 1) - 1
  if (left === 0) counts.delete(key)
  else counts.set(key, left)
}
