import { setImmediate } from 'node:timers/promises'
import { Level } from 'level'
import { requireSpaceToReopen } from '../../lib/common/disk/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { diskError } from '../data/disk/index.ts'

export type Write =
  | { readonly type: 'put'; readonly key: string; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: string }

export interface Range {
  readonly gte?: string
  readonly gt?: string
  readonly lt: string
  readonly limit?: number
}

/** Maximum number of writes in one group commit. A sync costs the same for one write as for many. */
const GROUP_COUNT_MAX = 256

/** LevelDB's buffer sizes, at 25% of its defaults. Job logs are rarely read and are written in small batches. */
const MEMORY = { writeBufferSize: 1_048_576, cacheSize: 2_097_152 }

interface Waiting {
  readonly writes: readonly Write[]
  readonly done: PromiseWithResolvers<void>
}

/**
 * A LevelDB wrapper that stays durable when the disk fills up.
 *
 * A failed write leaves a torn record in LevelDB's log. Later writes would be acknowledged but lost at the next start,
 * because recovery stops at the tear. This class therefore commits one group of writes at a time. After a failure it
 * reopens the database before writing again, which replays the log up to the tear and starts a new one. Reopening needs
 * free space. Until there is enough, writes fail and reads keep working.
 */
export class Database {
  readonly #path: string
  readonly #level: Level<string, Uint8Array>
  readonly #waiting: Waiting[] = []
  #isWriting = false
  #isTorn = false
  #isClosed = false
  /** Reads wait for this while the database is being reopened. */
  #reopening: Promise<void> | undefined

  /** Use `openDatabase` to create an instance. */
  constructor(path: string, level: Level<string, Uint8Array>) {
    this.#path = path
    this.#level = level
  }

  /** Applies the writes atomically and syncs them. If this rejects, they may still have been applied. */
  async write(writes: readonly Write[]): Promise<void> {
    if (writes.length === 0) return
    const done = Promise.withResolvers<void>()
    this.#waiting.push({ writes, done })
    if (!this.#isWriting) void this.#writeAll()
    await done.promise
  }

  async entries(range: Range): Promise<[string, Uint8Array][]> {
    await this.#untilReadable()
    return this.#level.iterator(range).all()
  }

  /** Reads a key synchronously. Most lookups miss, and using the thread pool would cost ten times as much. */
  async get(key: string): Promise<Uint8Array | undefined> {
    await this.#untilReadable()
    return this.#level.getSync(key)
  }

  async keys(range: Range): Promise<string[]> {
    await this.#untilReadable()
    return this.#level.keys(range).all()
  }

  /** Rewrites the files that hold a range of keys, which drops its overwritten and deleted values. */
  async compact(from: string, to: string): Promise<void> {
    await this.#untilReadable()
    // The types of `level` leave out what only its implementation for Node.js has.
    await (this.#level as unknown as { compactRange(from: string, to: string): Promise<void> }).compactRange(from, to)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    // LevelDB waits only for the writes that it has been given.
    if (this.#isWriting) await setImmediate()
    await this.#reopening?.catch(() => undefined)
    await this.#level.close()
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true
    while (this.#waiting.length > 0) {
      // Lets the other writes of this turn of the event loop share the sync.
      await setImmediate()
      const group = this.#nextGroup()
      try {
        if (this.#isTorn) await this.#reopenOnce()
        await this.#writeGroup(group.flatMap(({ writes }) => writes))
        for (const { done } of group) done.resolve()
      } catch (error) {
        for (const { done } of group) done.reject(error as Error)
      }
    }
    this.#isWriting = false
  }

  /** Takes the oldest pending batch and as many following ones as fit in the group. */
  #nextGroup(): Waiting[] {
    let count = 0
    let writesCount = 0
    for (const { writes } of this.#waiting) {
      writesCount += writes.length
      if (count > 0 && writesCount > GROUP_COUNT_MAX) break
      count++
    }
    return this.#waiting.splice(0, count)
  }

  async #writeGroup(writes: Write[]): Promise<void> {
    try {
      await this.#level.batch(writes, { sync: true })
    } catch (error) {
      this.#isTorn = true
      throw error
    }
  }

  /** Retries a reopening that has left the database closed. Many writes start with a read, and would never retry it. */
  async #untilReadable(): Promise<void> {
    // A refused reopening leaves the database readable.
    await this.#reopening?.catch(() => undefined)
    if (this.#isTorn && this.#level.status !== 'open') await this.#reopenOnce()
  }

  #reopenOnce(): Promise<void> {
    return (this.#reopening ??= this.#reopen().finally(() => (this.#reopening = undefined)))
  }

  async #reopen(): Promise<void> {
    if (this.#isClosed) throw new RoostError('STORE_FAILED', `the database ${this.#path} is closed`)
    await requireSpaceToReopen(this.#path)
    await this.#level.close()
    await this.#level.open()
    this.#isTorn = false
  }
}

/** Opens the plugin's database. Throws `STORE_FAILED` if it is corrupt or locked by another process. */
export async function openDatabase(path: string): Promise<Database> {
  const level = new Level<string, Uint8Array>(path, { keyEncoding: 'utf8', valueEncoding: 'view', ...MEMORY })
  try {
    await level.open()
    return new Database(path, level)
  } catch (thrown) {
    throw storeError(thrown, `the database ${path} could not be opened`)
  }
}

/** Converts a database error to `DISK_FULL`, `DIRECTORY_UNWRITABLE` or `STORE_FAILED`. */
export function storeError(thrown: unknown, operation: string): RoostError {
  return diskError(thrown, operation, 'STORE_FAILED')
}
