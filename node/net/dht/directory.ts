import { setTimeout as sleep } from 'node:timers/promises'
import type { CID } from 'multiformats/cid'
import { equals } from 'uint8arrays/equals'
import { decode, encode } from '../../codec/index.ts'
import {
  JOB_RECORD_BYTES_MAX,
  RoostError,
  compareJobRecords,
  parseJobRecord,
  signJobRecord,
} from '../../../overlay/index.ts'
import type { Crypto, PeerId, Plain, SignedJobRecord } from '../../../overlay/index.ts'
import type { JobDirectory, JobRecord, Log } from '../../../overlay/contract/index.ts'
import type { Counters } from '../base/index.ts'
import { contentKey, JOB_NAMESPACE } from './kad.ts'
import type { Dht } from './kad.ts'
import type { RecordStore } from './record-store.ts'
import { withoutStragglers } from './stragglers.ts'

/**
 * The job directory in the DHT. It holds one signed record per job and, as provider records, the nodes that control
 * each user's jobs.
 *
 * A node answers lookups of its own records from memory and republishes them periodically, because kad-dht expires
 * values after 48 hours and their replicas may leave. In a grid of one node, publishing is deferred until the first
 * peer appears.
 */

/** The maximum number of job records to republish. Older ones are left to expire. */
const OWN_JOBS_COUNT_MAX = 10_000
const OWN_USERS_COUNT_MAX = 10_000
/**
 * The republish interval, which gives a record 12 attempts before it expires. At about 20 requests each, 10,000 records
 * cost 14 requests per second.
 */
const RENEW_MS = 4 * 3_600_000
/** The retry interval for failed puts. */
const RETRY_MS = 30_000
/**
 * The concurrency of republishing. With `RENEWAL_PAUSE_MS`, 10,000 records take about 20 minutes at negligible load.
 */
const RENEWAL_CONCURRENCY = 4
const RENEWAL_PAUSE_MS = 500
const PUT_MS = 20_000
const FIND_MS = 10_000
/**
 * A lookup stops after comparing this many records. A put reaches up to 20 nodes, a few of which may hold stale copies.
 */
const FIND_ANSWERS_COUNT = 4
const SWEEP_MS = 3_600_000

export interface DirectoryDependencies {
  readonly self: PeerId
  readonly crypto: Crypto
  readonly vo: () => string
  readonly dht: Dht
  readonly records: RecordStore
  readonly counters: Counters
  readonly log: Log
}

export class DhtDirectory implements JobDirectory {
  readonly #dependencies: DirectoryDependencies
  readonly #ownJobs = new Map<string, SignedJobRecord>()
  readonly #ownUsers = new Set<string>()
  /** Pending puts, keyed by `job ID` or `user ID`. */
  readonly #due = new Map<string, () => Promise<void>>()
  readonly #timers: NodeJS.Timeout[] = []
  readonly #ending = new AbortController()
  #isRenewing = false

  constructor(dependencies: DirectoryDependencies) {
    this.#dependencies = dependencies
  }

  start(): void {
    const { dht, records, log } = this.#dependencies
    const events = dht.routingTable as unknown as EventTarget
    events.addEventListener('peer:add', () => void this.#renewDue(), { signal: this.#ending.signal })
    const every = (ms: number, run: () => unknown): void => void this.#timers.push(setInterval(run, ms).unref())
    every(RENEW_MS, () => this.#renewAll())
    every(RETRY_MS, () => this.#renewDue())
    every(SWEEP_MS, () =>
      records
        .sweep(Date.now())
        .catch((thrown: unknown) => log.warn({ err: thrown }, 'failed to delete expired DHT records')),
    )
  }

  stop(): void {
    for (const timer of this.#timers) clearInterval(timer)
    this.#due.clear()
    this.#ending.abort()
  }

  async publishJob(record: Omit<JobRecord, 'sequence' | 'vo'>): Promise<void> {
    const { crypto, vo, self } = this.#dependencies
    if (record.controllers[0] !== self)
      throw new RoostError('RECORD_REFUSED', `only the first controller of job ${record.jobId} can publish its record`)
    const last = this.#ownJobs.get(record.jobId)?.record
    // The last sequence number is lost on restart, but the clock exceeds it unless it was set back.
    const sequence = Math.max((last?.sequence ?? 0) + 1, Date.now())
    const signed = signJobRecord({ ...record, sequence, vo: vo() }, crypto)
    this.#ownJobs.delete(record.jobId)
    this.#ownJobs.set(record.jobId, signed)
    forgetOldest(this.#ownJobs, OWN_JOBS_COUNT_MAX)
    await this.#putOrLater(`job ${record.jobId}`, () => this.#putJob(record.jobId))
  }

  async findJob(jobId: string): Promise<JobRecord> {
    const own = this.#ownJobs.get(jobId)
    if (own !== undefined) return own.record
    const found = this.#isAlone ? undefined : await this.#search(jobId)
    if (found === undefined) throw new RoostError('RECORD_NOT_FOUND', `no record of job ${jobId} was found`)
    return found.record
  }

  async announceUser(user: string): Promise<void> {
    if (this.#ownUsers.has(user)) return
    this.#ownUsers.add(user)
    forgetOldest(this.#ownUsers, OWN_USERS_COUNT_MAX)
    await this.#putOrLater(`user ${user}`, () => this.#provide(user))
  }

  async findControllers(user: string, { timeoutMs }: { readonly timeoutMs: number }): Promise<readonly PeerId[]> {
    const found = new Set<PeerId>(this.#ownUsers.has(user) ? [this.#dependencies.self] : [])
    if (this.#isAlone) return [...found]
    try {
      const { dht } = this.#dependencies
      const key = this.#userKey(user)
      for await (const event of withoutStragglers((options) => dht.findProviders(key, options), this.#limit(timeoutMs)))
        if (event.name === 'PROVIDER') for (const { id } of event.providers) found.add(id.toString())
    } catch {
      // The lookup timed out or had no peers to ask. Return the partial result.
    }
    return [...found]
  }

  get #isAlone(): boolean {
    return this.#dependencies.dht.routingTable.size === 0
  }

  async #putOrLater(name: string, put: () => Promise<void>): Promise<void> {
    this.#due.set(name, put)
    if (this.#isAlone) return
    await put()
    if (this.#due.get(name) === put) this.#due.delete(name)
  }

  /**
   * Resolves when the first node accepts the record, and continues with the rest in the background. If none accepts it
   * because a newer record exists, this node's is dropped. Rejects if none accepts it for another reason.
   */
  async #putJob(jobId: string): Promise<void> {
    const signed = this.#ownJobs.get(jobId)
    if (signed === undefined) return
    const value = encode(signed as unknown as Plain)
    const taken = Promise.withResolvers<void>()
    const all = this.#putEverywhere(jobId, value, taken.resolve)
    all.then(
      (cause) =>
        taken.reject(new RoostError('RECORD_REFUSED', `no node accepted the record of job ${jobId}`, { cause })),
      taken.reject,
    )
    try {
      await taken.promise
    } catch (thrown) {
      const newest = await this.#search(jobId)
      if (newest === undefined || compareJobRecords(newest, signed) <= 0) {
        this.#dependencies.counters.add('records_refused_puts')
        throw thrown
      }
      if (this.#ownJobs.get(jobId) === signed) this.#ownJobs.delete(jobId)
    }
  }

  /** Stores a record on the closest nodes. Never rejects; returns the error that interrupted it, if any. */
  async #putEverywhere(jobId: string, value: Uint8Array, onTaken: () => void): Promise<unknown> {
    try {
      for await (const event of this.#dependencies.dht.put(jobKey(jobId), value, { signal: this.#limit(PUT_MS) }))
        if (
          event.name === 'PEER_RESPONSE' &&
          event.messageName === 'PUT_VALUE' &&
          event.record &&
          equals(event.record.value, value)
        )
          onTaken()
      return undefined
    } catch (thrown) {
      return thrown
    }
  }

  async #search(jobId: string): Promise<SignedJobRecord | undefined> {
    let newest: SignedJobRecord | undefined
    let answersCount = 0
    const { dht } = this.#dependencies
    const take = (value: Uint8Array): void => {
      const record = readJobValue(value, this.#dependencies.crypto)
      if (record?.record.jobId !== jobId || record.record.vo !== this.#dependencies.vo()) return
      answersCount++
      if (newest === undefined || compareJobRecords(newest, record) < 0) newest = record
    }
    try {
      // Compare records here. kad-dht reports its own choice only after updating every stale node, and not at all if
      // one is down.
      for await (const event of withoutStragglers((options) => dht.get(jobKey(jobId), options), this.#limit(FIND_MS))) {
        if (event.name === 'VALUE') take(event.value)
        else if (event.name === 'PEER_RESPONSE' && event.record !== undefined) take(event.record.value)
        if (answersCount >= FIND_ANSWERS_COUNT) break
      }
    } catch {
      // The lookup timed out or no peer answered. Return the best record so far.
    }
    return newest
  }

  async #provide(user: string): Promise<void> {
    const options = { signal: this.#limit(PUT_MS) }
    try {
      for await (const event of this.#dependencies.dht.provide(this.#userKey(user), options)) void event
    } catch (cause) {
      throw new RoostError('RECORD_REFUSED', `no node accepted the provider record for the jobs of ${user}`, {
        cause,
      })
    }
  }

  #renewAll(): void {
    for (const jobId of this.#ownJobs.keys()) this.#due.set(`job ${jobId}`, () => this.#putJob(jobId))
    for (const user of this.#ownUsers) this.#due.set(`user ${user}`, () => this.#provide(user))
    void this.#renewDue()
  }

  async #renewDue(): Promise<void> {
    if (this.#isRenewing || this.#isAlone) return
    this.#isRenewing = true
    const round = [...this.#due]
    const worker = async (): Promise<void> => {
      for (let next = round.pop(); next !== undefined; next = round.pop()) {
        const isLast = round.length === 0
        await this.#renew(...next)
        if (!isLast) await pause(RENEWAL_PAUSE_MS, this.#ending.signal)
      }
    }
    await Promise.all(Array.from({ length: RENEWAL_CONCURRENCY }, worker))
    this.#isRenewing = false
  }

  async #renew(name: string, put: () => Promise<void>): Promise<void> {
    try {
      await put()
      if (this.#due.get(name) === put) this.#due.delete(name)
    } catch (thrown) {
      if (!this.#ending.signal.aborted)
        this.#dependencies.log.info({ record: name, err: thrown }, 'failed to republish a DHT record')
    }
  }

  #limit(timeoutMs: number): AbortSignal {
    return AbortSignal.any([AbortSignal.timeout(timeoutMs), this.#ending.signal])
  }

  #userKey(user: string): CID {
    return contentKey(`roost-user\n${this.#dependencies.vo()}\n${user}`)
  }
}

/** Throws unless `value` is this grid's job record for `key`, so that kad-dht neither stores nor returns it. */
export function validateJobValue(
  key: Uint8Array,
  value: Uint8Array,
  { crypto, vo }: { readonly crypto: Crypto; readonly vo: string },
): void {
  if (value.length > JOB_RECORD_BYTES_MAX)
    throw new RoostError('MESSAGE_TOO_LARGE', 'the job record exceeds the size limit')
  const { record } = parseJobRecord(decode(value, { bytesMax: JOB_RECORD_BYTES_MAX }), crypto)
  if (!equals(jobKey(record.jobId), key))
    throw new RoostError('MESSAGE_MALFORMED', 'the job record does not match its key')
  if (record.vo !== vo) throw new RoostError('DENIED', 'the job record belongs to another grid')
}

/** Returns whether a validated record replaces the stored one. An equal record does, because that renews its expiry. */
export function prefersJobValue(kept: Uint8Array, fresh: Uint8Array, crypto: Crypto): boolean {
  const keptRecord = readJobValue(kept, crypto)
  const freshRecord = readJobValue(fresh, crypto)
  if (freshRecord === undefined) return false
  return keptRecord === undefined || compareJobRecords(keptRecord, freshRecord) <= 0
}

function readJobValue(value: Uint8Array, crypto: Crypto): SignedJobRecord | undefined {
  try {
    return parseJobRecord(decode(value, { bytesMax: JOB_RECORD_BYTES_MAX }), crypto)
  } catch {
    return undefined
  }
}

function jobKey(jobId: string): Uint8Array {
  return new TextEncoder().encode(`/${JOB_NAMESPACE}/${jobId}`)
}

/** Sleeps, resolving early if `signal` aborts. */
async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await sleep(ms, undefined, { signal, ref: false }).catch(() => {})
}

function forgetOldest(entries: Map<string, unknown> | Set<string>, countMax: number): void {
  for (const oldest of entries.keys()) {
    if (entries.size <= countMax) return
    entries.delete(oldest)
  }
}
