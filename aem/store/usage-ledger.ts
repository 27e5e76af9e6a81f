import { decode, encode } from 'cborg'
import { shape, type PeerId } from '../../overlay/index.ts'
import { usageRecord, type LedgerStore, type UsageRecord } from '../protocol/index.ts'
import { storeError, type Database, type Write } from './database.ts'

/** Half a million take some 200 MB; beyond it those that ended first go. */
export const USAGE_COUNT_MAX = 500_000
/** As many go at once, so that it is not done for each that comes. */
const DROPPED_COUNT = 5_000
const PAGE_COUNT = 1_000

const PREFIX = 'usage'
const COMPLETE_PREFIX = 'usage-whole!'
const completeUntil = shape.integer()

export interface Period {
  /** By when units ended, in Unix time: from then on, and before that. */
  readonly fromMs: number
  readonly untilMs: number
}

/**
 * Usage records in LevelDB, by when their units ended, and by unit. A record that comes again lands where it lies already, so that there is no need to look
 * for it before it is written.
 */
export class UsageLedger implements LedgerStore {
  readonly #database: Database
  readonly #countMax: number
  /** Those that came again count again, until the next start; so some may go a little early. */
  #count: number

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
    try {
      await this.#database.write(records.map((record) => ({ type: 'put', key: keyOf(record), value: encode(record) })))
      this.#count += records.length
      if (this.#count > this.#countMax) await this.#drop()
    } catch (thrown) {
      throw storeError(thrown, 'usage records could not be written')
    }
  }

  /** Until when this node surely has what most of those had who keep the jobs of a home; undefined where it was never one of them. */
  async completeUntil(origin: PeerId): Promise<number | undefined> {
    const key = COMPLETE_PREFIX + origin
    const [row] = await this.#database.entries({ gte: key, lt: `${key}!`, limit: 1 })
    return row && completeUntil(decode(row[1]), 'wholeUntil')
  }

  async markComplete(origin: PeerId, untilMs: number): Promise<void> {
    await this.#database.write([{ type: 'put', key: COMPLETE_PREFIX + origin, value: encode(Math.floor(untilMs)) }])
  }

  /** Those of a period, in the order in which their units ended. */
  async *read({ fromMs, untilMs }: Period): AsyncGenerator<UsageRecord, void, void> {
    const lt = `${PREFIX}!${digits(untilMs)}`
    for (let after = `${PREFIX}!${digits(fromMs)}`; ;) {
      const rows = await this.#database.entries({ gt: after, lt, limit: PAGE_COUNT }).catch((thrown: unknown) => {
        throw storeError(thrown, 'usage records could not be read')
      })
      if (rows.length === 0) return
      for (const [, value] of rows) yield usageRecord(decode(value), 'record')
      after = rows.at(-1)![0]
    }
  }

  async #drop(): Promise<void> {
    const keys = await this.#database.keys({ gt: `${PREFIX}!`, lt: END, limit: DROPPED_COUNT })
    this.#count -= keys.length
    await this.#database.write(keys.map((key): Write => ({ type: 'del', key })))
  }
}

/** `"` follows `!`. */
const END = `${PREFIX}"`

function keyOf({ endedAtMs, unitId }: UsageRecord): string {
  return `${PREFIX}!${digits(endedAtMs)}!${unitId}`
}

/** As many as `Number.MAX_SAFE_INTEGER` has. */
function digits(atMs: number): string {
  return String(Math.min(atMs, Number.MAX_SAFE_INTEGER)).padStart(16, '0')
}
