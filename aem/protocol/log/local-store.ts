import { RoostError } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import type { JobEvent } from '../model/index.ts'
import type { JobStore } from '../ports/index.ts'

/** What stands on the disk once the board has the jobs. */
export interface ReplicationMarker {
  /** When the daemon started. */
  readonly isSet: boolean
  /** On the disk when it resolves. */
  set(): Promise<void>
}

/**
 * The logs of the jobs that this node keeps alone. Its board takes them over once and for good, which is written down before it has the first: from then on
 * a controller that still believes in them is refused, and a node that has lost its board does not take itself for one without jobs.
 */
export class LocalJobStore implements JobStore {
  readonly #logs: JobStore
  readonly #mark: ReplicationMarker
  readonly #writing = new Set<Promise<void>>()
  #isClosed: boolean

  constructor(logs: JobStore, mark: ReplicationMarker) {
    this.#logs = logs
    this.#mark = mark
    this.#isClosed = mark.isSet
  }

  /** Whether the board has taken them over. */
  get isClosed(): boolean {
    return this.#isClosed
  }

  append(jobId: JobId, events: readonly JobEvent[]): Promise<void> {
    return this.#write(() => this.#logs.append(jobId, events))
  }

  remove(jobId: JobId): Promise<void> {
    return this.#write(() => this.#logs.remove(jobId))
  }

  read(jobId: JobId, fromNumber: number): Promise<readonly JobEvent[]> {
    return this.#logs.read(jobId, fromNumber)
  }

  list(): Promise<readonly JobId[]> {
    return this.#logs.list()
  }

  /** Nothing is written to them any more when it resolves. Where that cannot be written down they stay open. */
  async close(): Promise<void> {
    if (this.#isClosed) return
    await this.#mark.set()
    this.#isClosed = true
    await Promise.allSettled(this.#writing)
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
