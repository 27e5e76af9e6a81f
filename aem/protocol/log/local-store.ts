import { RoostError } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import type { JobEvent } from '../model/index.ts'
import type { JobStore } from '../ports/index.ts'

/** A persistent flag that says that this node's jobs have moved to the replicated log. */
export interface ReplicationMarker {
  /** Whether the flag was set when the daemon started. */
  readonly isSet: boolean
  /** Sets the flag durably. */
  set(): Promise<void>
}

/**
 * Stores this node's jobs until it has a replicated log. The move is permanent, and is recorded before the first job is
 * copied. After that, writes from a stale controller are refused, and a node that has lost its replica does not
 * conclude that it has no jobs.
 */
export class LocalJobStore implements JobStore {
  readonly #logs: JobStore
  readonly #mark: ReplicationMarker
  readonly #writing = new Set<Promise<void>>()
  #isClosed: boolean
  #interim: LocalJobStore | undefined

  constructor(logs: JobStore, mark: ReplicationMarker) {
    this.#logs = logs
    this.#mark = mark
    this.#isClosed = mark.isSet
  }

  /** Whether the replicated log has replaced this store. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  append(jobId: JobId, events: readonly JobEvent[]): Promise<void> {
    return this.#write(() => this.#logs.append(jobId, events))
  }

  remove(jobId: JobId): Promise<void> {
    return this.#write(() => this.#logs.remove(jobId))
  }

  read(jobId: JobId, fromNumber: number, count?: number): Promise<readonly JobEvent[]> {
    return this.#logs.read(jobId, fromNumber, count)
  }

  list(): Promise<readonly JobId[]> {
    return this.#logs.list()
  }

  /** Closes the store and waits for pending writes. It stays open if the marker cannot be written. */
  async close(): Promise<void> {
    if (this.#isClosed) return
    await this.#mark.set()
    this.#isClosed = true
    await Promise.allSettled(this.#writing)
  }

  /** Opens the same logs again, for the jobs that are accepted while the replicated log has no quorum. */
  openInterim(): JobStore {
    return (this.#interim = new LocalJobStore(this.#logs, { isSet: false, set: async () => {} }))
  }

  /** Opens the interim store if an earlier run has left jobs in it. */
  async resumeInterim(): Promise<JobStore | undefined> {
    return (await this.list()).length > 0 ? this.openInterim() : undefined
  }

  async closeInterim(): Promise<void> {
    await this.#interim?.close()
  }

  async #write(write: () => Promise<void>): Promise<void> {
    if (this.#isClosed)
      throw new RoostError('CONTROLLER_SUPERSEDED', "this node's jobs have moved to the replicated job log")
    const writing = write()
    this.#writing.add(writing)
    try {
      await writing
    } finally {
      this.#writing.delete(writing)
    }
  }
}
