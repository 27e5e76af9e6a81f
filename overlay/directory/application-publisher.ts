import type { PeerId } from '../env/index.ts'
import { RoostError, asRoostError } from '../error/index.ts'
import { backoffMs, BoundedMap } from '../util/index.ts'
import { PUT_RECORDS_COUNT_MAX, shardKey, shardOf } from './application-messages.ts'
import type { ApplicationReply } from './application-messages.ts'
import { CALL_MS, nameKey, SHARD_REPLICA_COUNT } from './application-ports.ts'
import type { ApplicationEnv, ApplicationPorts } from './application-ports.ts'
import {
  checkApplicationRecord,
  identityOf,
  isWithdrawal,
  remainingMs,
  signApplicationRecord,
} from './application-record.ts'
import type {
  ApplicationRecordFields,
  MemberStatement,
  PublicationFields,
  SignedApplicationRecord,
} from './application-record.ts'

/**
 * Keeps this node's records published with one rule: send each record to every replica of its shard that has not
 * acknowledged the newest version. That covers renewals (a higher sequence number), withdrawals (no endpoints) and new
 * replicas (nothing acknowledged yet).
 */

/** The limit on this node's publications; further ones fail with `BUSY`. As many recent withdrawals are kept. */
export const PUBLICATIONS_COUNT_MAX = 1_000
/**
 * The maximum lifetime of a withdrawal: enough to reach a replica that missed it, or to detect that the replica is
 * down.
 */
const WITHDRAWAL_MS_MAX = 600_000
/** The number of renewals per time to live, so that a failed renewal can be retried before the record expires. */
const RENEWALS_COUNT = 3
/** How often to check for records that need sending. */
const ROUND_MS = 1_000
/** The range of the exponential backoff for a replica that does not respond. */
const RETRY_MS_MIN = 1_000
const RETRY_MS_MAX = 16_000

export interface PublishOptions {
  readonly job?: string
  /** The member's signed request, which must match the record. */
  readonly statement?: MemberStatement
}

/** The fields that identify a local publication and its owner. */
export type Publication = Pick<ApplicationRecordFields, 'name' | 'instance' | 'ttlMs' | 'job' | 'member'>

export interface LocalRecord {
  readonly signed: SignedApplicationRecord
  readonly renewAtMs: number
  /** When a withdrawal can be dropped, because its time to live has passed. */
  readonly endsMs: number
  /** The replicas that have acknowledged this version. */
  readonly acknowledgedBy: Set<PeerId>
}

export class ApplicationPublisher {
  readonly #ports: ApplicationPorts
  readonly #env: ApplicationEnv
  readonly #putHere: (signed: SignedApplicationRecord) => void
  readonly #own = new Map<string, LocalRecord>()
  readonly #retries = new BoundedMap<PeerId, { readonly atMs: number; readonly count: number }>(RETRIES_COUNT_MAX)
  #lastSequence = 0
  #isRunning = false
  #isStopped = false

  /** `putHere` writes a record to this node's own store. */
  constructor(ports: ApplicationPorts, env: ApplicationEnv, putHere: (signed: SignedApplicationRecord) => void) {
    this.#ports = ports
    this.#env = env
    this.#putHere = putHere
  }

  /** Returns this node's records, including withdrawals. */
  list(): readonly SignedApplicationRecord[] {
    return [...this.#own.values()].map(({ signed }) => signed)
  }

  /**
   * Publishes a record, replacing any with the same name and instance regardless of owner. Resolves after one attempt
   * per replica and retries failures in the background. If no replica accepts it, throws `RECORD_REFUSED` but keeps
   * retrying. After `BUSY` or an error from `checkApplicationRecord`, nothing is published.
   */
  async publish(fields: PublicationFields, { job, statement }: PublishOptions): Promise<SignedApplicationRecord> {
    const { vo, providers } = this.#ports
    const { self, crypto } = this.#env
    const record = {
      ...fields,
      ...this.#now(),
      publisher: self,
      vo,
      ...(job !== undefined && { job }),
      ...(statement !== undefined && { member: statement.signer }),
    }
    const signed = signApplicationRecord(record, crypto, statement)
    this.#check(signed)
    const identity = identityOf(record)
    const replaced = this.#active(fields).filter((other) => identityOf(other) !== identity)
    const isAnother = replaced.length === 0 && !this.#own.has(identity)
    if (isAnother && this.#identities({ withdrawn: false }).length >= PUBLICATIONS_COUNT_MAX)
      throw new RoostError(
        'BUSY',
        `this node has reached its limit of ${PUBLICATIONS_COUNT_MAX} published applications`,
      )
    const over = replaced.map((other) => this.#addWithdrawal(other))
    const provided = providers?.provide(nameKey(fields.name))
    await this.#set(identity, signed, over)
    if (providers?.hasFallback === false) await provided
    return signed
  }

  /** Withdraws a publication, possibly from a previous run. Unreachable replicas are retried later. */
  async withdraw(publication: Publication): Promise<void> {
    const given = this.#addWithdrawal(publication)
    // The record has a different owner if the member's certificate expired in the meantime.
    const others = this.#active(publication).map((other) => this.#addWithdrawal(other))
    if (this.list().every(({ record }) => record.name !== publication.name || isWithdrawal(record)))
      this.#ports.providers?.withdraw(nameKey(publication.name))
    this.#run()
    await this.#replicate([given, ...others], { isNew: true })
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Returns the active records with this name and instance. There is one, unless the owner has changed. */
  #active({ name, instance }: Pick<Publication, 'name' | 'instance'>): ApplicationRecordFields[] {
    return this.list()
      .map(({ record }) => record)
      .filter((record) => record.name === name && record.instance === instance && !isWithdrawal(record))
  }

  #addWithdrawal({ name, instance, job, member, ...publication }: Publication): LocalRecord {
    const { vo } = this.#ports
    const { self, crypto } = this.#env
    const ttlMs = Math.min(publication.ttlMs, WITHDRAWAL_MS_MAX)
    const whose = { ...(job !== undefined && { job }), ...(member !== undefined && { member }) }
    const fields = { name, instance, ttlMs, publisher: self, vo, endpoints: [], attributes: {}, ...whose }
    const record = { ...fields, ...this.#now() }
    const [oldest, ...others] = this.#identities({ withdrawn: true })
    if (others.length >= PUBLICATIONS_COUNT_MAX) this.#own.delete(oldest!)
    const own = this.#ownOf(signApplicationRecord(record, crypto))
    this.#own.set(identityOf(record), own)
    return own
  }

  async #set(identity: string, signed: SignedApplicationRecord, over: readonly LocalRecord[]): Promise<void> {
    const own = this.#ownOf(signed)
    this.#own.set(identity, own)
    this.#run()
    const lastError = await this.#replicate([own, ...over], { isNew: true })
    if (own.acknowledgedBy.size === 0 && this.#own.get(identity) === own)
      throw new RoostError('RECORD_REFUSED', `no node accepted the record of ${signed.record.name}`, {
        cause: lastError,
        certain: false,
      })
  }

  #identities({ withdrawn }: { readonly withdrawn: boolean }): string[] {
    return [...this.#own].flatMap(([identity, { signed }]) =>
      isWithdrawal(signed.record) === withdrawn ? [identity] : [],
    )
  }

  #ownOf(signed: SignedApplicationRecord): LocalRecord {
    const { ttlMs } = signed.record
    const { nowMs } = this.#env
    return { signed, renewAtMs: nowMs + ttlMs / RENEWALS_COUNT, endsMs: nowMs + ttlMs, acknowledgedBy: new Set() }
  }

  /**
   * Returns the next sequence number. It follows the clock, so it increases across restarts unless that is set back.
   */
  #now(): { readonly sequence: number; readonly atMs: number } {
    const atMs = Math.floor(this.#env.wallMs)
    this.#lastSequence = Math.max(this.#lastSequence + 1, atMs)
    return { sequence: this.#lastSequence, atMs }
  }

  #run(): void {
    if (this.#isRunning) return
    this.#isRunning = true
    const rounds = async (): Promise<void> => {
      while (this.#own.size > 0 && !this.#isStopped) {
        await this.#env.sleep(ROUND_MS)
        this.#renew()
        await this.#replicate([...this.#own.values()], { isNew: false })
      }
    }
    // `sleep` rejects when the host stops, which is the only expected error here.
    rounds()
      .catch(() => {})
      .finally(() => (this.#isRunning = false))
  }

  #renew(): void {
    const { nowMs } = this.#env
    for (const [identity, { signed, renewAtMs, endsMs }] of this.#own) {
      if (!isWithdrawal(signed.record)) {
        // Readers reject the record as stale if the wall clock has jumped ahead.
        if (nowMs < renewAtMs && remainingMs(signed.record, this.#env.wallMs) > 0) continue
        const renewed = this.#renewed(signed)
        this.#own.delete(identity)
        this.#own.set(identityOf(renewed.record), this.#ownOf(renewed))
      } else if (nowMs >= endsMs) this.#own.delete(identity)
    }
  }

  /** Renews a record. Once the member's certificate has expired, the node publishes it without the member. */
  #renewed({ record, statement }: SignedApplicationRecord): SignedApplicationRecord {
    const { crypto } = this.#env
    const renewed = signApplicationRecord({ ...record, ...this.#now() }, crypto, statement)
    try {
      this.#check(renewed)
      return renewed
    } catch {
      const { member: _, ...rest } = renewed.record
      return signApplicationRecord(rest, crypto)
    }
  }

  #check(signed: SignedApplicationRecord): void {
    const { vo, checkMember } = this.#ports
    checkApplicationRecord(signed, { runtime: this.#env, vo, checkMember })
  }

  /** Sends each replica the records it lacks and returns the last error. `isNew` bypasses the backoff. */
  async #replicate(publications: readonly LocalRecord[], { isNew }: { readonly isNew: boolean }): Promise<unknown> {
    const wanting = new Map<PeerId, LocalRecord[]>()
    for (const [shard, ofShard] of Map.groupBy(publications, ({ signed: { record } }) => this.#shardOf(record.name))) {
      const replicas = await this.#ports.closest(shardKey(shard, this.#ports.vo, this.#env.crypto), SHARD_REPLICA_COUNT)
      for (const replica of replicas)
        for (const own of ofShard)
          if (!own.acknowledgedBy.has(replica)) {
            const wanted = wanting.get(replica)
            if (wanted === undefined) wanting.set(replica, [own])
            else wanted.push(own)
          }
    }
    let failure: unknown
    await Promise.all(
      [...wanting].map(async ([replica, records]) => {
        try {
          if (isNew || this.#isDue(replica)) await this.#put(replica, records)
        } catch (thrown) {
          failure = thrown
        }
      }),
    )
    return failure
  }

  #isDue(replica: PeerId): boolean {
    const retry = this.#retries.get(replica)
    return retry === undefined || this.#env.nowMs >= retry.atMs
  }

  async #put(replica: PeerId, records: readonly LocalRecord[]): Promise<void> {
    const { self } = this.#env
    try {
      for (let index = 0; index < records.length; index += PUT_RECORDS_COUNT_MAX) {
        const some = records.slice(index, index + PUT_RECORDS_COUNT_MAX)
        const refusals = replica === self ? this.#keep(some) : await this.#send(replica, some)
        for (const [at, own] of some.entries()) if (refusals[at] === '') own.acknowledgedBy.add(replica)
      }
      if (records.some((own) => !own.acknowledgedBy.has(replica)))
        throw new RoostError('RECORD_REFUSED', `node ${replica} rejected some of the records`)
      this.#retries.delete(replica)
    } catch (thrown) {
      const count = this.#retries.get(replica)?.count ?? 0
      const delayMs = backoffMs(count, RETRY_MS_MIN, RETRY_MS_MAX)
      this.#retries.set(replica, { atMs: this.#env.nowMs + delayMs, count: count + 1 })
      throw thrown
    }
  }

  async #send(replica: PeerId, some: readonly LocalRecord[]): Promise<readonly string[]> {
    const records = some.map(({ signed }) => signed)
    const reply: ApplicationReply = await this.#env.call(replica, { type: 'put', records }, { timeoutMs: CALL_MS })
    return reply.type === 'taken' ? reply.refusals : []
  }

  #keep(some: readonly LocalRecord[]): string[] {
    return some.map(({ signed }) => {
      try {
        this.#putHere(signed)
        return ''
      } catch (thrown) {
        return asRoostError(thrown).code
      }
    })
  }

  #shardOf(name: string): number {
    return shardOf(name, this.#ports.vo, this.#env.crypto)
  }
}

/** The limit on tracked backoffs, well above the number of shards times replicas. */
const RETRIES_COUNT_MAX = 512
