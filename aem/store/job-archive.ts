import { decode, encode } from 'cborg'
import { Mutex, RoostError } from '../../overlay/index.ts'
import {
  parseJobEvent,
  archiveKeyOf,
  type JobArchive,
  type JobEvent,
  type JobId,
  type JobStore,
  upToEnd,
} from '../protocol/index.ts'
import { storeError, type Database, type Write } from './database.ts'

/** Size limit for the archive. Above it, the oldest logs are removed. The log of a short job has about 2 KiB. */
const ARCHIVE_BYTES_MAX = 2 ** 30
/** Maximum number of logs waiting to be written, which matches a controller's job limit. More are rejected. */
const WAITING_COUNT_MAX = 10_000
/** Number of logs per write, and of index entries per read. */
const PAGE_COUNT = 128
/** The archive is trimmed whenever this fraction of its size limit has been added. */
const TRIM_SHARE = 1 / 16

const LOGS = 'archived!'
/**
 * Prefix of the end time index. Keys continue with `<MAX_SAFE_INTEGER - end time>!<id>`, so the newest sorts first.
 * Values hold the log's size and the job's idempotency key.
 */
const ENDS = 'archived-end!'
const KEYS = 'archived-key!'
const TIME_DIGITS = 16

export interface ArchiveOptions {
  /** Retention time, measured from the end of a job. */
  readonly ageMaxMs: number
  readonly bytesMax?: number
  readonly wallMs: () => number
  /** Called if a trim that a write has started fails. The next trim retries. */
  readonly onError: (error: unknown) => void
}

/** Stores the logs of finished jobs that their controllers have dropped from memory, as one value per job. */
export class DiskArchive implements JobArchive {
  readonly #database: Database
  readonly #options: Required<ArchiveOptions>
  readonly #waiting = new Map<JobId, readonly JobEvent[]>()
  /** The next batch write, which newly added logs will join. */
  #next: Promise<void> | undefined
  readonly #mutex = new Mutex()
  #bytesSinceTrim = 0
  #lastEndMs = -Infinity
  /** Caches the last log read, because requests for the elements of an array usually come together. */
  #lastRead: { readonly jobId: JobId; readonly log: WeakRef<readonly JobEvent[]> } | undefined

  constructor(database: Database, options: ArchiveOptions) {
    this.#database = database
    this.#options = { bytesMax: ARCHIVE_BYTES_MAX, ...options }
  }

  /** Unix time in milliseconds at which the newest archived job ended. Valid after the first trim. */
  get lastEndMs(): number {
    return this.#lastEndMs
  }

  /**
   * Archives the log of a finished job, and ignores other logs. The log is readable immediately and is on disk when
   * this resolves. Throws `BUSY` if too many logs are pending. After a disk error, it is retried with a later write.
   */
  async put(jobId: JobId, log: readonly JobEvent[]): Promise<void> {
    if (upToEnd(log).at(-1)?.type !== 'ended') return
    if (this.#waiting.size >= WAITING_COUNT_MAX)
      throw new RoostError('BUSY', 'too many jobs are waiting to be archived')
    this.#waiting.set(jobId, log)
    await this.#write()
  }

  async read(jobId: JobId): Promise<readonly JobEvent[]> {
    const known = this.#waiting.get(jobId) ?? (this.#lastRead?.jobId === jobId && this.#lastRead.log.deref())
    if (known) return known
    try {
      const value = await this.#database.get(LOGS + jobId)
      if (value === undefined) return []
      const log = (decode(value) as readonly unknown[]).map((event) => parseJobEvent(event))
      this.#lastRead = { jobId, log: new WeakRef(log) }
      return log
    } catch (thrown) {
      throw storeError(thrown, `the log of ${jobId} could not be read from the archive`)
    }
  }

  async keyed(key: string): Promise<JobId | undefined> {
    for (const [jobId, log] of this.#waiting) if (keyIn(log) === key) return jobId
    const value = await this.#database.get(KEYS + key)
    return value && (decode(value) as JobId)
  }

  async ids(prefix: string, countMax: number): Promise<readonly JobId[]> {
    const waiting = [...this.#waiting.keys()].filter((id) => id.startsWith(prefix))
    const keys = await this.#database.keys({ ...beginningWith(LOGS + prefix), limit: countMax })
    return [...new Set([...waiting, ...keys.map((key) => key.slice(LOGS.length))])].slice(0, countMax)
  }

  /** Yields every log once, in the order of the job ids. */
  async *logs(): AsyncGenerator<readonly JobEvent[], void, void> {
    if (this.#waiting.size > 0) await this.#write()
    for (let after = LOGS; ;) {
      const keys = await this.#database.keys({ gt: after, lt: beginningWith(LOGS).lt, limit: PAGE_COUNT })
      if (keys.length === 0) return
      for (after of keys) yield await this.read(after.slice(LOGS.length))
    }
  }

  /** Removes logs that exceed the age or size limit. */
  trim(): Promise<void> {
    this.#bytesSinceTrim = 0
    return this.#mutex.run(() => this.#removeOld()).then(() => this.#write())
  }

  /** Waits for pending writes. */
  async close(): Promise<void> {
    await this.#mutex.idle()
  }

  #write(): Promise<void> {
    return (this.#next ??= this.#mutex.run(() => this.#writeWaiting()))
  }

  async #writeWaiting(): Promise<void> {
    this.#next = undefined
    const logs = [...this.#waiting]
    for (let at = 0; at < logs.length; at += PAGE_COUNT) {
      const page = logs.slice(at, at + PAGE_COUNT)
      await this.#database.write(page.flatMap(([id, log]) => this.#writesOf(id, log))).catch((thrown: unknown) => {
        throw storeError(thrown, 'cannot write to the job archive')
      })
      for (const [id] of page) this.#waiting.delete(id)
    }
    if (this.#bytesSinceTrim > TRIM_SHARE * this.#options.bytesMax) this.trim().catch(this.#options.onError)
  }

  #writesOf(jobId: JobId, log: readonly JobEvent[]): Write[] {
    const value = encode(log)
    this.#bytesSinceTrim += value.length
    // The end time may come from another node's clock, so cap it at the local time.
    const endMs = Math.min(upToEnd(log).at(-1)!.atMs, this.#options.wallMs())
    this.#lastEndMs = Math.max(this.#lastEndMs, endMs)
    const key = keyIn(log)
    const writes: Write[] = [
      { type: 'put', key: LOGS + jobId, value },
      { type: 'put', key: `${endKey(endMs)}!${jobId}`, value: encode([value.length, key ?? null] satisfies End) },
    ]
    return key === undefined ? writes : [...writes, { type: 'put', key: KEYS + key, value: encode(jobId) }]
  }

  async #removeOld(): Promise<void> {
    const { ageMaxMs, bytesMax, wallMs } = this.#options
    const tooOld = endKey(wallMs() - ageMaxMs)
    const { lt } = beginningWith(ENDS)
    let bytes = 0
    for (let after = ENDS; ;) {
      const ends = await this.#database.entries({ gt: after, lt, limit: PAGE_COUNT })
      if (ends.length === 0) return
      const writes: Write[] = []
      for (const [key, value] of ends) {
        const [logBytes, jobKey] = decode(value) as End
        const [, untilEnd, jobId] = key.split('!')
        bytes += logBytes
        if (bytes <= bytesMax && key < tooOld) {
          this.#lastEndMs = Math.max(this.#lastEndMs, Number.MAX_SAFE_INTEGER - Number(untilEnd))
          continue
        }
        writes.push({ type: 'del', key }, { type: 'del', key: LOGS + jobId })
        if (jobKey !== null) writes.push({ type: 'del', key: KEYS + jobKey })
        this.#lastRead = undefined
      }
      await this.#database.write(writes)
      after = ends.at(-1)![0]
    }
  }
}

/** Wraps a job store so that logs are archived before they are removed. */
export function withArchive(logs: JobStore, archive: DiskArchive): JobStore {
  return {
    ...logs,
    remove: async (jobId) => {
      await archive.put(jobId, await logs.read(jobId, 1))
      await logs.remove(jobId)
    },
  }
}

type End = [logBytes: number, key: string | null]

function keyIn([first]: readonly JobEvent[]): string | undefined {
  return first?.type === 'submitted' ? archiveKeyOf(first.controller, first) : undefined
}

function endKey(atMs: number): string {
  return ENDS + String(Number.MAX_SAFE_INTEGER - Math.max(0, Math.floor(atMs))).padStart(TIME_DIGITS, '0')
}

/** Returns the key range for a prefix. All characters in ids and times sort before `~`. */
function beginningWith(prefix: string): { readonly gte: string; readonly lt: string } {
  return { gte: prefix, lt: `${prefix}~` }
}
