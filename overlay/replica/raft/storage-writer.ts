import type { RoostError } from '../../error/index.ts'
import type { Entry, ReplicaStorage, StorageWrite } from '../model/index.ts'

/** The limit on pending writes. At the limit, a follower drops appends and a leader steps down. */
export const WRITES_PENDING_MAX = 4_096

interface Pending {
  /** The durable index once this write completes. Truncating the log lowers it. */
  lastIndex: number
  readonly keepsHardState: boolean
  readonly then: (() => void)[]
}

export interface StorageWriterDependencies {
  readonly storage: ReplicaStorage
  /** Called when entries are buffered. Call `flush` after sending them. */
  readonly onBuffered: () => void
  /** Called when a write has become durable. */
  readonly onSaved: () => void
  readonly onFailed: (error: RoostError) => void
}

/** Issues a replica's writes, tracks what is durable and runs the callbacks that wait for it. */
export class StorageWriter {
  readonly #dependencies: StorageWriterDependencies
  readonly #pending: Pending[] = []
  /** The leader's entries since the last `flush`, to be written as one batch. */
  #buffered: Entry[] = []
  #durableIndex: number
  #isClosed = false

  constructor(durableIndex: number, dependencies: StorageWriterDependencies) {
    this.#durableIndex = durableIndex
    this.#dependencies = dependencies
  }

  /** The index up to which the log on disk matches the log in memory. */
  get durableIndex(): number {
    return this.#durableIndex
  }

  /** Whether the current term and vote are on disk. */
  get isHardStateDurable(): boolean {
    return !this.#pending.some(({ keepsHardState }) => keepsHardState)
  }

  get isFull(): boolean {
    return this.#pending.length >= WRITES_PENDING_MAX
  }

  /** Buffers an entry until the next `flush`. */
  buffer(entry: Entry): void {
    if (this.#buffered.length === 0) this.#dependencies.onBuffered()
    this.#buffered.push(entry)
  }

  /** Writes the buffered entries. */
  flush(): void {
    const last = this.#buffered.at(-1)
    if (last === undefined) return
    const entries = this.#buffered
    this.#buffered = []
    this.#write({ entries }, last.index)
  }

  /** Flushes, then issues a write. `lastIndex` is the end of the log after this write. */
  save(write: StorageWrite, lastIndex: number, then?: () => void): void {
    const first = write.entries?.[0]?.index
    if (first !== undefined) this.truncate(first - 1)
    this.flush()
    this.#write(write, lastIndex, then)
  }

  #write(write: StorageWrite, lastIndex: number, then?: () => void): void {
    this.#pending.push({ lastIndex, keepsHardState: write.hardState !== undefined, then: then ? [then] : [] })
    this.#dependencies.storage.persist(write, (error) => this.#settle(error))
  }

  /** Calls `run` once all earlier writes are durable, or synchronously if none is pending. */
  whenSaved(run: () => void): void {
    this.flush()
    const last = this.#pending.at(-1)
    if (last) last.then.push(run)
    else run()
  }

  /** Records that the log was truncated after `index`, so later entries on disk or in flight no longer count. */
  truncate(index: number): void {
    this.#durableIndex = Math.min(this.#durableIndex, index)
    for (const pending of this.#pending) pending.lastIndex = Math.min(pending.lastIndex, index)
    this.#buffered = this.#buffered.filter((entry) => entry.index <= index)
  }

  close(): void {
    this.#isClosed = true
  }

  #settle(error: RoostError | undefined): void {
    if (this.#isClosed) return
    if (error) {
      this.#dependencies.onFailed(error)
      return
    }
    const { lastIndex, then } = this.#pending.shift()!
    this.#durableIndex = lastIndex
    for (const run of then) run()
    this.#dependencies.onSaved()
  }
}
