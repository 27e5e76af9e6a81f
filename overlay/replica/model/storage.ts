import type { Plain } from '../../env/index.ts'
import type { RoostError } from '../../error/index.ts'
import type { Entry, HardState, SnapshotMeta } from './entry.ts'

/**
 * Asynchronous storage for one replica. The protocol acknowledges data only after the storage reports it as durable.
 * Writes that arrive during a sync should share the next one (group commit), possibly across all groups on the node.
 */
export interface ReplicaStorage {
  /**
   * Persists a write atomically and never ahead of earlier writes. Calls `settled` asynchronously, in write order, once
   * it is durable. An error stops the replica, because the state of the disk is then unknown.
   */
  persist(write: StorageWrite, settled: (error?: RoostError) => void): void
  /** Reads a chunk of the current snapshot and calls `got` asynchronously. A missing or corrupt chunk is an error. */
  readChunk(snapshotId: string, number: number, got: (outcome: ChunkOutcome) => void): void
}

export type ChunkOutcome = { readonly chunk: Exclude<Plain, undefined> } | { readonly error: RoostError }

/** A set of changes that is persisted atomically. */
export interface StorageWrite {
  readonly hardState?: HardState
  /** Consecutive entries, which replace the log from the first one's index onwards. */
  readonly entries?: readonly Entry[]
  /**
   * One chunk of a snapshot being taken or received. Chunks are numbered from 0 and may arrive in any order. Only one
   * snapshot is staged at a time, so a chunk of another snapshot discards the staged chunks.
   */
  readonly chunk?: {
    readonly snapshotId: string
    readonly number: number
    readonly chunk: Exclude<Plain, undefined>
  }
  /** Makes the fully staged snapshot the current one and deletes the previous one. */
  readonly snapshot?: SnapshotMeta
  /** Deletes entries up to and including this index. `Infinity` deletes the whole log. */
  readonly discardThrough?: number
}

/** A replica's state as read from disk. */
export interface StoredReplica {
  readonly hardState: HardState
  readonly snapshot?: SnapshotMeta
  /** Consecutive entries. Those covered by the snapshot may or may not be included. */
  readonly entries: readonly Entry[]
  /** An incomplete snapshot, with the number of contiguous chunks stored from the start. */
  readonly staged?: StagedSnapshot
}

export interface StagedSnapshot {
  readonly snapshotId: string
  readonly chunkCount: number
}
