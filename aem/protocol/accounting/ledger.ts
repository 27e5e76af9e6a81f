import { RoostError, type PeerId } from '../../../overlay/index.ts'
import { parseUnitId, submittedIdOf, USAGE_GAP_MS, type JobId } from '../base/index.ts'
import {
  allows,
  delegatesOf,
  isAuthenticRecord,
  KEPT_COUNT_MAX,
  type Delegation,
  type UsageRecord,
} from '../model/index.ts'
import { inBackground, type JobContext, type LedgerStore, type Leadership } from '../ports/index.ts'

/**
 * The maximum number of records that may wait to be written. Further reports fail with `BUSY`, and their workers retry.
 */
const WAITING_COUNT_MAX = 10_000
/** The most packed rows in one message, in characters. One record has at most 27,000. */
const PACKED_CHARS_MAX = 48_000

/**
 * Replicates usage records to the members of an origin's job log group. A worker resends a record until it is
 * acknowledged, which happens once a majority has it on disk, so the record survives the loss of the controller. No
 * consensus is needed, because records are immutable.
 */
export class Ledger {
  readonly #context: JobContext
  readonly #store: LedgerStore
  /** Pending records by origin. An entry exists while that origin's write loop runs. */
  readonly #waiting = new Map<PeerId, Waiting[]>()

  constructor(context: JobContext, store: LedgerStore) {
    this.#context = context
    this.#store = store
  }

  /** Stores a worker's record on a majority of replicas. An invalid record is dropped and reported to `onError`. */
  async take(
    from: PeerId,
    record: UsageRecord,
    {
      leadership,
      ownerOf,
    }: { readonly leadership: Leadership; readonly ownerOf: (jobId: JobId) => string | undefined },
  ): Promise<void> {
    const owner = ownerOf(submittedIdOf(parseUnitId(record.unitId)!.jobId))
    const isOurs = record.node === from && record.home === leadership.origin && (owner ?? record.owner) === record.owner
    if (!isOurs || !isAuthenticRecord(record, this.#context.runtime.crypto))
      return this.#context.onError(
        record.unitId,
        new RoostError('DENIED', `invalid usage record from ${this.#context.nameOf(from)}`),
      )
    const waiting = this.#waiting.get(leadership.origin) ?? []
    if (waiting.length >= WAITING_COUNT_MAX) throw new RoostError('BUSY', 'too many usage records at once')
    const kept = Promise.withResolvers<void>()
    waiting.push({ record, kept })
    if (!this.#waiting.has(leadership.origin)) {
      this.#waiting.set(leadership.origin, waiting)
      inBackground(this.#context, leadership.origin, this.#writeAll(waiting, leadership))
    }
    return kept.promise
  }

  /** Stores the records that a controller has sent to this replica. */
  async keep(
    from: PeerId,
    { mandate: delegation, records }: { mandate: Delegation; records: readonly UsageRecord[] },
  ): Promise<void> {
    const { crypto, self } = this.#context.runtime
    if (!delegatesOf(delegation).includes(self) || !allows(delegation, from, crypto))
      throw new RoostError(
        'DENIED',
        `${this.#context.nameOf(from)} may not store usage records of ${this.#context.nameOf(delegation.home)} on this node`,
      )
    if (!records.every((record) => record.home === delegation.home && isAuthenticRecord(record, crypto)))
      throw new RoostError('DENIED', 'a usage record was not signed by its node')
    await this.#store.put(records)
  }

  /** Writes pending records in batches until none are left. */
  async #writeAll(waiting: Waiting[], leadership: Leadership): Promise<void> {
    while (waiting.length > 0) {
      const batch = waiting.splice(0, batchCountOf(waiting))
      const records = batch.map(({ record }) => record)
      try {
        await this.#write(records, leadership)
        for (const { kept } of batch) kept.resolve()
      } catch (thrown) {
        for (const { kept } of batch) kept.reject(thrown)
      }
      // Ignore cancellation, so that pending callers still get a result during shutdown.
      if (batchCountOf(waiting) === waiting.length) await this.#context.sleep(USAGE_GAP_MS).catch(() => {})
    }
    this.#waiting.delete(leadership.origin)
  }

  async #write(
    records: readonly UsageRecord[],
    { delegation, replicas = delegatesOf(delegation) }: Leadership,
  ): Promise<void> {
    const { self } = this.#context.runtime
    const others = replicas.filter((replica) => replica !== self)
    const copies = [
      this.#store.put(records),
      ...others.map((replica) => this.#context.ask(replica, { type: 'keep-usage', mandate: delegation!, records })),
    ]
    await most(copies)
  }
}

/** Returns how many of the first records fit in one message. */
function batchCountOf(waiting: readonly Waiting[]): number {
  let chars = 0
  for (const [count, { record }] of waiting.entries()) {
    chars += record.elements?.length ?? 0
    if (count === KEPT_COUNT_MAX || chars > PACKED_CHARS_MAX) return count
  }
  return waiting.length
}

interface Waiting {
  readonly record: UsageRecord
  readonly kept: PromiseWithResolvers<void>
}

/** Resolves when a majority has succeeded. Rejects with the latest error once a majority is impossible. */
function most(copies: readonly Promise<unknown>[]): Promise<void> {
  const wantedCount = Math.floor(copies.length / 2) + 1
  let [keptCount, failedCount] = [0, 0]
  return new Promise((resolve, reject) => {
    for (const copy of copies)
      copy.then(
        () => ++keptCount === wantedCount && resolve(),
        (thrown: unknown) => ++failedCount > copies.length - wantedCount && reject(thrown),
      )
  })
}
