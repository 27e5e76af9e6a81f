import assert from 'node:assert'
import { decode, encode } from 'cborg'
import { RoostError } from '../../overlay/index.ts'
import { storeError, type Database, type Range } from './database.ts'

interface Numbered {
  /** The entry's number in its log. Numbers are consecutive, starting at 1. */
  readonly number: number
  /** Marks a snapshot, which may follow a gap. Appending it deletes the entries between the first and this number. */
  readonly keptFrom?: number
}

/**
 * Stores one append-only log per id in LevelDB, with each entry as CBOR under `<prefix>!<id>!<number>`. An append is
 * one atomic, synced batch. A failed append may still have been written, so the next one overwrites it.
 */
export class NumberedLogs<Entry extends Numbered> {
  readonly #database: Database
  readonly #prefix: string
  readonly #parse: (value: unknown) => Entry
  /** For each id, the highest entry number that a failed append may have written. */
  readonly #unsure = new Map<string, number>()

  constructor(database: Database, prefix: string, parse: (value: unknown) => Entry) {
    this.#database = database
    this.#prefix = prefix
    this.#parse = parse
  }

  async append(id: string, entries: readonly Entry[]): Promise<void> {
    assert(!id.includes('!'), 'an id must not contain the separator')
    assert(
      entries.every((entry, index) => follows(entry, entries[index - 1])),
      'entries must be numbered without gaps',
    )
    const puts = entries.map((entry) => ({
      type: 'put' as const,
      key: this.#key(id, entry.number),
      value: encode(entry),
    }))
    const last = entries.at(-1)!.number
    const unsure = this.#unsure.get(id) ?? last
    const dels = Array.from({ length: Math.max(0, unsure - last) }, (_, index) => ({
      type: 'del' as const,
      key: this.#key(id, last + 1 + index),
    }))
    try {
      const keptFrom = entries.findLast((entry) => entry.keptFrom)?.keptFrom
      const old = keptFrom ? await this.#database.keys({ gt: this.#key(id, 1), lt: this.#key(id, keptFrom) }) : []
      await this.#database.write([...puts, ...dels, ...old.map((key) => ({ type: 'del' as const, key }))])
      this.#unsure.delete(id)
    } catch (thrown) {
      this.#unsure.set(id, Math.max(unsure, last))
      throw storeError(thrown, `the log of ${id} could not be written`)
    }
  }

  /** Overwrites an entry that exists. */
  async replace(id: string, entry: Entry): Promise<void> {
    try {
      await this.#database.write([{ type: 'put', key: this.#key(id, entry.number), value: encode(entry) }])
    } catch (thrown) {
      throw storeError(thrown, `the log of ${id} could not be written`)
    }
  }

  /** Removes the overwritten entries of these logs from the database's files. */
  async compact(ids: readonly string[]): Promise<void> {
    const keys = ids.flatMap((id) => [this.#key(id, 0), this.#end(id)]).sort()
    if (keys.length > 0) await this.#database.compact(keys[0]!, keys.at(-1)!)
  }

  /** Reads entries starting at `fromNumber`. Throws `STORE_FAILED` if one is corrupt or the log has a gap. */
  async read(id: string, fromNumber: number, limit = Infinity): Promise<readonly Entry[]> {
    const rows = await this.#rows({ gte: this.#key(id, fromNumber), lt: this.#end(id), limit })
    let previous: Entry | undefined
    return rows.map(([key, value]) => {
      const entry = this.#decode(key, value)
      if (!follows(entry, previous) || key !== this.#key(id, entry.number))
        throw new RoostError('STORE_FAILED', `the log of ${id} has a gap before ${key}`)
      previous = entry
      return entry
    })
  }

  /** Returns the sorted ids of all logs. */
  async list(): Promise<readonly string[]> {
    const ids: string[] = []
    let after = `${this.#prefix}!`
    const limit = `${this.#prefix}"`
    try {
      for (;;) {
        const keys = await this.#database.keys({ gt: after, lt: limit, limit: LISTED_KEYS_COUNT })
        if (keys.length === 0) return ids
        for (const key of keys) {
          const id = key.slice(this.#prefix.length + 1, -(NUMBER_DIGITS + 1))
          if (id !== ids.at(-1)) ids.push(id)
        }
        after = this.#end(ids.at(-1)!)
      }
    } catch (thrown) {
      throw storeError(thrown, 'the logs could not be listed')
    }
  }

  async remove(id: string): Promise<void> {
    try {
      const keys = await this.#database.keys({ gte: this.#key(id, 0), lt: this.#end(id) })
      await this.#database.write(keys.map((key) => ({ type: 'del' as const, key })))
      this.#unsure.delete(id)
    } catch (thrown) {
      throw storeError(thrown, `the log of ${id} could not be removed`)
    }
  }

  async #rows(range: Range): Promise<[string, Uint8Array][]> {
    try {
      return await this.#database.entries(range)
    } catch (thrown) {
      throw storeError(thrown, 'a log could not be read')
    }
  }

  #decode(key: string, value: Uint8Array): Entry {
    try {
      return this.#parse(decode(value))
    } catch (cause) {
      throw new RoostError('STORE_FAILED', `the entry ${key} in the database is damaged`, { cause })
    }
  }

  #key(id: string, number: number): string {
    return `${this.#prefix}!${id}!${String(number).padStart(NUMBER_DIGITS, '0')}`
  }

  /** Returns the exclusive upper bound for the keys of `id`. `"` sorts directly after `!`. */
  #end(id: string): string {
    return `${this.#prefix}!${id}"`
  }
}

function follows({ number, keptFrom }: Numbered, previous: Numbered | undefined): boolean {
  return !previous || number === previous.number + 1 || (previous.number === 1 && keptFrom !== undefined)
}

/** Number of keys per read when listing. Most logs are short, and the remainder of a long one is skipped. */
const LISTED_KEYS_COUNT = 1_000
/** The number of digits in `Number.MAX_SAFE_INTEGER`. */
const NUMBER_DIGITS = 16
