import { decode, encode } from 'cborg'
import { shape } from '../../overlay/index.ts'
import type { JobId, NoticeCursor } from '../protocol/index.ts'
import { storeError, type Database } from './database.ts'

const PREFIX = 'told!'
const END = 'told"'

/** Retention time for cursors. Older events never trigger notifications, whatever the state of the job. */
const KEPT_MS = 30 * 86_400_000

const entry: shape.Shape<NoticeCursor & { readonly atMs: number }> = shape.record({
  number: shape.integer(),
  hasBegun: shape.boolean,
  count: shape.integer(),
  atMs: shape.integer(),
})

/**
 * Records up to which event a job's notifications have been sent, under `told!JOB!CHANNEL`. The first release kept one
 * cursor for all channels, under `told!JOB`.
 */
export class NoticeCursorStore {
  readonly #database: Database

  private constructor(database: Database) {
    this.#database = database
  }

  static async open(database: Database, { wallMs }: { readonly wallMs: number }): Promise<NoticeCursorStore> {
    const rows = await database.entries({ gt: PREFIX, lt: END })
    const old = rows.filter(([, value]) => entry(decode(value), 'told').atMs < wallMs - KEPT_MS)
    await database.write(old.map(([key]) => ({ type: 'del', key })))
    return new NoticeCursorStore(database)
  }

  async get(jobId: JobId, channel: string): Promise<NoticeCursor | undefined> {
    return (await this.#read(`${PREFIX}${jobId}!${channel}`)) ?? this.#read(PREFIX + jobId)
  }

  async #read(key: string): Promise<NoticeCursor | undefined> {
    const [row] = await this.#database.entries({ gte: key, lt: END, limit: 1 })
    return row?.[0] === key ? entry(decode(row[1]), 'told') : undefined
  }

  async put(
    jobId: JobId,
    channel: string,
    cursor: NoticeCursor,
    { wallMs }: { readonly wallMs: number },
  ): Promise<void> {
    const { number, hasBegun, count } = cursor
    const value = encode({ number, hasBegun, count, atMs: Math.floor(wallMs) })
    try {
      await this.#database.write([{ type: 'put', key: `${PREFIX}${jobId}!${channel}`, value }])
    } catch (thrown) {
      throw storeError(thrown, "cannot store a job's notification cursor")
    }
  }
}
