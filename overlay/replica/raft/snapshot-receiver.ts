import type { ReplicaCore } from './core.ts'
import type { MessageTo, SnapshotMeta } from '../model/index.ts'
import { CHUNK_WINDOW } from './replication.ts'

interface Incoming {
  readonly snapshot: SnapshotMeta
  /** All chunks before this one are on the disk. */
  next: number
  /** Durable chunks beyond `next`. Together with `writing`, they never exceed the window. */
  readonly ahead: Set<number>
  readonly writing: Set<number>
}

/**
 * Streams a leader's snapshot to disk. At most one window of chunks is in memory, and the transfer resumes after a
 * restart. The complete snapshot replaces the log, and the state machine is restored from it.
 */
export class SnapshotReceiver {
  readonly #core: ReplicaCore
  readonly #onBegin: () => void
  readonly #onInstalled: (snapshot: SnapshotMeta) => void
  #incoming: Incoming | undefined

  /** `onBegin` must cancel any local snapshot in progress, because storage stages only one at a time. */
  constructor(
    core: ReplicaCore,
    { onBegin, onInstalled }: { readonly onBegin: () => void; readonly onInstalled: (snapshot: SnapshotMeta) => void },
  ) {
    this.#core = core
    this.#onBegin = onBegin
    this.#onInstalled = onInstalled
  }

  /** Whether a snapshot that is ahead of the commit index is being received. */
  get isReceiving(): boolean {
    return this.#incoming !== undefined && this.#incoming.snapshot.index > this.#core.commitIndex
  }

  /** Stores a chunk and passes the number of contiguous durable chunks to `acknowledge`. */
  receive({ snapshot, number, chunk }: MessageTo<'chunk'>, acknowledge: (next: number) => void): void {
    const incoming = this.#incomingOf(snapshot)
    const isWanted = number >= incoming.next && number < Math.min(incoming.next + CHUNK_WINDOW, snapshot.chunkCount)
    if (!isWanted || incoming.ahead.has(number)) return acknowledge(incoming.next)
    if (incoming.writing.has(number)) return
    incoming.writing.add(number)
    const { log, writer } = this.#core
    writer.save({ chunk: { snapshotId: snapshot.id, number, chunk } }, log.lastIndex, () => {
      if (this.#incoming !== incoming) return
      incoming.writing.delete(number)
      incoming.ahead.add(number)
      while (incoming.ahead.delete(incoming.next)) incoming.next++
      if (incoming.next === snapshot.chunkCount) this.#install(snapshot)
      acknowledge(incoming.next)
    })
  }

  #incomingOf(snapshot: SnapshotMeta): Incoming {
    if (this.#incoming?.snapshot.id !== snapshot.id) {
      const { staged } = this.#core
      this.#onBegin()
      this.#core.staged = undefined
      // Request the last chunk even if it is already stored, because its arrival triggers the install.
      const next = Math.min(staged?.snapshotId === snapshot.id ? staged.chunkCount : 0, snapshot.chunkCount - 1)
      this.#incoming = { snapshot, next, ahead: new Set(), writing: new Set() }
    }
    return this.#incoming!
  }

  #install(snapshot: SnapshotMeta): void {
    this.#incoming = undefined
    if (snapshot.index <= this.#core.commitIndex) return
    this.#core.install(snapshot)
    this.#onInstalled(snapshot)
  }
}
