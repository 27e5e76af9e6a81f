import type { PeerId, Service, Runtime } from '../env/index.ts'
import { RoostError, asRoostError } from '../error/index.ts'
import { ExpressionCache } from '../live/index.ts'
import { RateLimit } from '../sampling/index.ts'
import { shardOf, type ApplicationReply, type ApplicationRequest } from './application-messages.ts'
import type { ApplicationEnv, ApplicationPorts } from './application-ports.ts'
import { ApplicationPublisher } from './application-publisher.ts'
import type { Publication, PublishOptions } from './application-publisher.ts'
import { ApplicationReader } from './application-reader.ts'
import type { FoundApplications, ResolveApplications } from './application-reader.ts'
import { checkApplicationRecord, isWithdrawal, refusalOf } from './application-record.ts'
import type { PublicationFields, SignedApplicationRecord } from './application-record.ts'
import { ApplicationStore, APPLICATION_STORE_LIMITS } from './application-store.ts'
import type { ApplicationStoreLimits, Page, PageRequest } from './application-store.ts'

/**
 * The VO's application directory. A name resolves to provider records in the DHT, and each provider is asked for its
 * signed records. Those are also stored on the nodes closest to the name's shard, for searches by expression and for
 * the names that clients publish. A shard accepts a record only from its publisher and keeps it for its time to live. A record
 * disappears immediately if it is withdrawn or the publisher is known to be down.
 */

/**
 * The per-peer rate limit; excess requests get `BUSY`. A request takes at most about 15 ms, and reading 10,000
 * applications takes about 160 requests.
 */
const REQUEST_BURST_COUNT = 400
const REQUEST_MS = 20

const NO_LIMITS: ApplicationStoreLimits = {
  countMax: Infinity,
  perPublisherCountMax: Infinity,
  perNameCountMax: Infinity,
}

export class Applications implements Service<ApplicationRequest, ApplicationReply> {
  readonly #ports: ApplicationPorts
  readonly #runtime: Runtime
  readonly #store: ApplicationStore
  readonly #expressions = new ExpressionCache()
  readonly #rateLimit = new RateLimit({ intervalMs: REQUEST_MS, burstCount: REQUEST_BURST_COUNT })
  #publisher: ApplicationPublisher | undefined
  #reader: ApplicationReader | undefined

  constructor(ports: ApplicationPorts, runtime: Runtime, limits: ApplicationStoreLimits = APPLICATION_STORE_LIMITS) {
    this.#ports = ports
    this.#runtime = runtime
    this.#store = new ApplicationStore(runtime, limits)
  }

  /** Starts the directory with the environment that `serve` returned for it. */
  start(env: ApplicationEnv): void {
    const publisher = new ApplicationPublisher(this.#ports, env, (signed) => this.#store.put(signed))
    this.#publisher = publisher
    this.#reader = new ApplicationReader(this.#ports, env, {
      read: (request) => this.#store.page(request),
      published: () => publisher.list(),
    })
  }

  stop(): void {
    this.#publisher?.stop()
  }

  /** The number of records stored on this node. */
  get heldCount(): number {
    return this.#store.count
  }

  /** Returns this node's active publications. */
  published(): readonly SignedApplicationRecord[] {
    return (this.#publisher?.list() ?? []).filter(({ record }) => !isWithdrawal(record))
  }

  /** Publishes or replaces a record. See `ApplicationPublisher.publish` for the errors. */
  async publish(fields: PublicationFields, options: PublishOptions = {}): Promise<SignedApplicationRecord> {
    if (fields.endpoints.length === 0)
      throw new RoostError('APPLICATION_INVALID', 'an application needs at least one endpoint')
    return await this.#started(this.#publisher).publish(fields, options)
  }

  /** Withdraws a record that this node published in this run or an earlier one. */
  async withdraw(publication: Publication): Promise<void> {
    await this.#started(this.#publisher).withdraw(publication)
  }

  /** Returns the records that live publishers have under a name, in random order. The list may be empty. */
  async resolve(name: string, options: ResolveApplications): Promise<readonly SignedApplicationRecord[]> {
    return await this.#started(this.#reader).resolve(name, options)
  }

  /** Returns the applications that match an expression. Throws `EXPRESSION_MALFORMED` on a syntax error. */
  async find(
    where: string,
    options: Omit<Parameters<ApplicationReader['find']>[0], 'where' | 'text'>,
  ): Promise<FoundApplications> {
    return await this.#started(this.#reader).find({ ...options, where: this.#expressions.parse(where), text: where })
  }

  answer(from: PeerId, request: ApplicationRequest): ApplicationReply {
    if (!this.#rateLimit.allows(from, this.#runtime.nowMs))
      throw new RoostError('BUSY', 'too many requests from one node')
    if (request.type === 'put')
      return { type: 'taken', refusals: request.records.map((signed) => this.#take(from, signed)) }
    const { type: _, where, ...rest } = request
    const expression = where === undefined ? undefined : this.#expressions.parse(where)
    return { type: 'page', ...this.#page({ ...rest, ...(expression !== undefined && { where: expression }) }) }
  }

  #page(request: PageRequest): Page {
    const { name, shards } = request
    if (name === undefined || shards.length > 0) return this.#store.page(request)
    const own = new ApplicationStore(this.#runtime, NO_LIMITS)
    for (const signed of this.#publisher?.list() ?? []) if (signed.record.name === name) own.put(signed)
    return own.page({ ...request, shards: [shardOf(name, this.#ports.vo, this.#runtime.crypto)] })
  }

  /** Verifies and stores a record. Returns an error code, or the empty string on success. */
  #take(from: PeerId, signed: SignedApplicationRecord): string {
    const { vo, checkMember, onRefused } = this.#ports
    try {
      // Only the publisher may put a record, so that others cannot replay an old or withdrawn one.
      if (signed.record.publisher !== from)
        throw new RoostError('SIGNATURE_INVALID', 'the record was not sent by its publisher')
      checkApplicationRecord(signed, { runtime: this.#runtime, vo, checkMember })
    } catch (thrown) {
      onRefused(from, refusalOf(thrown))
      return asRoostError(thrown).code
    }
    try {
      this.#store.put(signed)
      return ''
    } catch (thrown) {
      return asRoostError(thrown).code
    }
  }

  #started<Part>(part: Part | undefined): Part {
    if (part === undefined) throw new RoostError('BUSY', 'this node is still starting')
    return part
  }
}
