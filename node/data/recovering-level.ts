import { readdir, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { Level } from 'level'
import { Mutex, RoostError } from '../../overlay/index.ts'

/** The methods that implementations of `abstract-level` override. */
interface Hooks {
  readonly location: string
  _put(key: string, value: Uint8Array, options: object): Promise<void>
  _del(key: string, options: object): Promise<void>
  _batch(operations: readonly object[], options: object): Promise<void>
  _clear(options: object): Promise<void>
}

type Base = new (
  location: string,
  options: { readonly valueEncoding: 'view' } & Partial<DatabaseMemory>,
) => Level<string, Uint8Array> & Hooks

/** The space needed to reopen the database, in addition to rewriting its log as a table. */
const REOPEN_BYTES = 256 * 1024

/** The retry delay if the disk fills up between closing and reopening. */
const REOPEN_RETRY_MS = 1_000

/**
 * A LevelDB that stays durable when the disk fills up.
 *
 * A failed write leaves a torn record in LevelDB's log. Later writes are acknowledged but lost at the next start,
 * because recovery stops at that record. This class therefore serialises writes, and after a failure reopens the
 * database, which starts a new log, before it accepts another. Reopening needs space. Until there is enough, writes
 * fail and reads continue.
 */
export class RecoveringLevel extends (Level as unknown as Base) {
  readonly #mutex = new Mutex()
  #isTorn = false
  #isEnded = false
  #timer: NodeJS.Timeout | undefined

  /** Closes the database permanently. */
  async end(): Promise<void> {
    this.#isEnded = true
    clearTimeout(this.#timer)
    await this.#mutex.idle()
    await this.close()
  }

  override _put(key: string, value: Uint8Array, options: object): Promise<void> {
    return this.#write(() => super._put(key, value, options))
  }

  override _del(key: string, options: object): Promise<void> {
    return this.#write(() => super._del(key, options))
  }

  override _batch(operations: readonly object[], options: object): Promise<void> {
    return this.#write(() => super._batch(operations, options))
  }

  override _clear(options: object): Promise<void> {
    return this.#write(() => super._clear(options))
  }

  #write(run: () => Promise<void>): Promise<void> {
    return this.#mutex.run(async () => {
      if (this.#isTorn) await this.#reopen()
      try {
        await run()
      } catch (error) {
        this.#isTorn = true
        throw error
      }
    })
  }

  async #reopen(): Promise<void> {
    if (this.#isEnded) throw new RoostError('STORE_FAILED', `the database ${this.location} is closed`)
    await this.#requireSpace()
    await this.close()
    await this.#openAgain()
  }

  /**
   * Reopens the database and retries on a timer. While it is closed, operations fail before they could trigger a retry.
   */
  async #openAgain(): Promise<void> {
    // A retry that found the database open would clear `#isTorn` without starting a new log.
    clearTimeout(this.#timer)
    try {
      await this.open()
      this.#isTorn = false
    } catch (error) {
      if (!this.#isEnded) this.#timer = setTimeout(() => void this.#openAgain().catch(() => undefined), REOPEN_RETRY_MS)
      throw error
    }
  }

  /** Throws unless there is enough space to reopen. A database that failed to reopen could not even serve reads. */
  async #requireSpace(): Promise<void> {
    let neededBytes = REOPEN_BYTES
    for (const name of await readdir(this.location))
      if (name.endsWith('.log')) neededBytes += (await stat(join(this.location, name))).size
    const { bavail, bsize } = await statfs(this.location)
    if (bavail * bsize < neededBytes)
      throw new RoostError('DISK_FULL', `no space left on the disk that holds ${this.location}`)
  }
}

/**
 * LevelDB's memory settings, which default to a 4 MiB write buffer and an 8 MiB read cache. Two write buffers can exist
 * during a flush. A larger buffer produces larger tables, which only helps under sustained writes.
 */
export interface DatabaseMemory {
  readonly writeBufferSize: number
  readonly cacheSize: number
}
