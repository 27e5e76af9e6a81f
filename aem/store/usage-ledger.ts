import { decode, encode } from 'cborg'
import { shape, type PeerId } from '../../overlay/index.ts'
import { usageRecord, expandRecord, PACKED_SPAN_MS, type LedgerStore, type UsageRecord } from '../protocol/index.ts'
import { storeError, type Database, type Write } from './database.ts'

/** Maximum number of usage records, which take about 200 MB. Above it, the oldest are removed. */
const USAGE_COUNT_MAX = 500_000
/** Number of records removed at a time, so that not every insert triggers a removal. */
const DROPPED_COUNT = 5_000
const PAGE_COUNT = 1_000

const PREFIX = 'usage'
const COMPLETE_PREFIX = 'usage-whole!'
const completeUntil = shape.integer()

export interface Period {
  /** Inclusive lower bound on a unit's end time, in Unix milliseconds. `untilMs` is exclusive. */
  readonly fromMs: number
  readonly untilMs: number
}

/**
 * Stores usage records in LevelDB, keyed by end time and unit id. Duplicates are common, because a node can get a record
 * as its worker, as a replica and from other replicas. They must not count towards the limit.
 */
export class UsageLedger implements LedgerStore {
  readonly #database: Database
  readonly #countMax: number
  /** The keys of the new records that are being written. */
  readonly #adding = new Set<string>()
  #count: number
  #dropping: Promise<void> | undefined

  private constructor(database: Database, count: number, countMax: number) {
    this.#database = database
    this.#count = count
    this.#countMax = countMax
  }

  static async open(database: Database, countMax = USAGE_COUNT_MAX): Promise<UsageLedger> {
    let count = 0
    for (let after = `${PREFIX}!`; ;) {
      const keys = await database.keys({ gt: after, lt: END, limit: PAGE_COUNT })
      if (keys.length === 0) return new UsageLedger(database, count, countMax)
      count += keys.length
      after = keys.at(-1)!
    }
  }

  async put(records: readonly UsageRecord[]): Promise<void> {
    const [writes, added] = [[] as Write[], [] as string[]]
    try {
      for (const record of records) {
        const [key, value] = [keyOf(record), encode(record)]
        const stored = await this.#database.get(key)
        if (!stored || Buffer.compare(stored, value) !== 0) writes.push({ type: 'put', key, value })
        if (stored || this.#adding.has(key)) continue
        this.#adding.add(key)
        added.push(key)
      }
      await this.#database.write(writes)
      this.#count += added.length
      // Concurrent removals would all pick the same records.
      if (this.#count > this.#countMax)
        await (this.#dropping ??= this.#drop().finally(() => (this.#dropping = undefined)))
    } catch (thrown) {
      throw storeError(thrown, 'usage records could not be written')
    } finally {
      for (const key of added) this.#adding.delete(key)
    }
  }

  /**
   * Returns the time up to which this node has all of a submit node's records that reached a majority of its replicas.
   * Returns undefined if this node has never synchronised them.
   */
  async completeUntil(origin: PeerId): Promise<number | undefined> {
    const key = COMPLETE_PREFIX + origin
    const [row] = await this.#database.entries({ gte: key, lt: `${key}!`, limit: 1 })
    return row && completeUntil(decode(row[1]), 'wholeUntil')
  }

  async markComplete(origin: PeerId, untilMs: number): Promise<void> {
    await this.#database.write([{ type: 'put', key: COMPLETE_PREFIX + origin, value: encode(Math.floor(untilMs)) }])
  }

  /** Yields one record for each unit that ended in a period, roughly in order of end time. */
  async *read(period: Period): AsyncGenerator<UsageRecord, void, void> {
    // After a failed exchange, an element has a record of its own as well as a row. The two are close in time.
    const seenMs = new Map<string, number>()
    for await (const stored of this.readSigned(period)) {
      for (const [unitId, atMs] of seenMs) {
        if (atMs >= stored.endedAtMs - PACKED_SPAN_MS) break
        seenMs.delete(unitId)
      }
      for (const record of expandRecord(stored)) {
        const { unitId, endedAtMs } = record
        if (endedAtMs < period.fromMs || endedAtMs >= period.untilMs || seenMs.get(unitId) === endedAtMs) continue
        seenMs.set(unitId, endedAtMs)
        yield record
      }
    }
  }

  /** Yields the records of a period as they were signed, in order of end time. Packed ones may reach beyond it. */
  async *readSigned({ fromMs, untilMs }: Period): AsyncGenerator<UsageRecord, void, void> {
    const lt = `${PREFIX}!${digits(untilMs + PACKED_SPAN_MS)}`
    for (let after = `${PREFIX}!${digits(fromMs)}`; ;) {
      const rows = await this.#database.entries({ gt: after, lt, limit: PAGE_COUNT }).catch((thrown: unknown) => {
        throw storeError(thrown, 'usage records could not be read')
      })
      if (rows.length === 0) return
      for (const [, value] of rows) {
        const record = usageRecord(decode(value), 'record')
        if (record.endedAtMs < untilMs || record.elements !== undefined) yield record
      }
      after = rows.at(-1)![0]
    }
  }

  async #drop(): Promise<void> {
    const keys = await this.#database.keys({ gt: `${PREFIX}!`, lt: END, limit: DROPPED_COUNT })
    await this.#database.write(keys.map((key): Write => ({ type: 'del', key })))
    this.#count -= keys.length
  }
}

/** Exclusive upper bound for record keys. `"` sorts directly after `!`. */
const END = `${PREFIX}"`

function keyOf({ endedAtMs, unitId, elements }: UsageRecord): string {
  return `${PREFIX}!${digits(endedAtMs)}!${unitId}${elements === undefined ? '' : '!packed'}`
}

/** Pads a time to the 16 digits of `Number.MAX_SAFE_INTEGER`, so that keys sort numerically. */
function digits(atMs: number): string {
  return String(Math.min(atMs, Number.MAX_SAFE_INTEGER)).padStart(16, '0')
}
