import { decode, encode } from 'cborg'
import { Mutex, RoostError } from '../../overlay/index.ts'
import {
  parseJobEvent,
  archiveKeyOf,
  type JobArchive,
  type JobEvent,
  type JobId,
  type JobStore,
} from '../protocol/index.ts'
import { storeError, type Database, type Write } from './database.ts'

/** What the logs may take together; beyond it those go that ended first. That of a short job has some 2 KiB. */
const ARCHIVE_BYTES_MAX = 2 ** 30
/** Logs that wait for the disk; more are refused. A controller has no more jobs than that. */
const WAITING_COUNT_MAX = 10_000
/** Logs in one write, and ends in one read. */
const PAGE_COUNT = 128
/** The archive is looked through whenever this share of its bound has come in, and once in so long. */
const TRIM_SHARE = 1 / 16
const TRIM_MS = 3_600_000

const LOGS = 'archived!'
/** `<time until the end of all time>!<id>`, so that the newest is first; with the bytes of that log, and the key of its job. */
const ENDS = 'archived-end!'
const KEYS = 'archived-key!'
const TIME_DIGITS = 16

export interface ArchiveOptions {
  /** How long after its end a job is kept. */
  readonly ageMaxMs: number
  readonly bytesMax?: number
  readonly wallMs: () => number
  /** What is old could not be removed; it is tried again. */
  readonly onError: (error: unknown) => void
}

/** The logs of jobs that have ended and that their controllers have let go, each whole under its id. None of them takes memory. */
export class DiskArchive implements JobArchive {
  readonly #database: Database
  readonly #options: Required<ArchiveOptions>
  readonly #timer: NodeJS.Timeout
  readonly #waiting = new Map<JobId, readonly JobEvent[]>()
  /** The write that those who come now will go with. */
  #next: Promise<void> | undefined
  readonly #mutex = new Mutex()
  #bytesSinceTrim = 0
  #lastEndMs = -Infinity
  /** Who wants the output of one element mostly wants that of the others too. */
  #lastRead: { readonly jobId: JobId; readonly log: WeakRef<readonly JobEvent[]> } | undefined

  constructor(database: Database, options: ArchiveOptions) {
    this.#database = database
    this.#options = { bytesMax: ARCHIVE_BYTES_MAX, ...options }
    this.#timer = setInterval(() => void this.trim(), TRIM_MS).unref()
  }

  /** When the job ended that did so last, in Unix time; known once the archive was trimmed. */
  get lastEndMs(): number {
    return this.#lastEndMs
  }

  /**
   * Takes a log that has its end, and no other. It can be read at once, and is on the disk when this resolves. `BUSY`; or as the disk fails, and then it
   * goes with a later write.
   */
  async put(jobId: JobId, log: readonly JobEvent[]): Promise<void> {
    if (log.at(-1)?.type !== 'ended') return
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

  /** Removes what is too old, or beyond the bound. Never rejects. */
  trim(): Promise<void> {
    this.#bytesSinceTrim = 0
    return this.#mutex
      .run(() => this.#removeOld())
      .then(() => this.#write())
      .catch(this.#options.onError)
  }

  /** What was put is written when it resolves. */
  async close(): Promise<void> {
    clearInterval(this.#timer)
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
    if (this.#bytesSinceTrim > TRIM_SHARE * this.#options.bytesMax) void this.trim()
  }

  #writesOf(jobId: JobId, log: readonly JobEvent[]): Write[] {
    const value = encode(log)
    this.#bytesSinceTrim += value.length
    // Another's clock has said when it ended.
    const endMs = Math.min(log.at(-1)!.atMs, this.#options.wallMs())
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

/** The same logs; one that is removed is put into the archive first. */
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

/** Ids and times have no character that comes after `~`. */
function beginningWith(prefix: string): { readonly gte: string; readonly lt: string } {
  return { gte: prefix, lt: `${prefix}~` }
}
