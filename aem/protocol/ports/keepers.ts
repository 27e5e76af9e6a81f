import type { PeerId, Plain } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'

/** Lets a controller move its jobs' data between nodes, without seeing it. */
export interface KeepersPort {
  /** Returns whether a node has been down for so long that a replica on it would be replaced. */
  isOverdue(node: PeerId): boolean
  /** Asks a node to check that it has all of the data, and to pass it on. Rejects if either node fails or refuses. */
  copy(order: CopyOrder): Promise<CopyState>
  /** Does the same for a checkpoint, or a copy of saved files. */
  copyCheckpoint(order: CheckpointOrder): Promise<CopyState>
}

export interface CopyOrder {
  readonly jobId: JobId
  /** The signed submission and the latest signed update, from which both nodes derive who may read the data. */
  readonly statement: NonNullable<Plain>
  readonly update?: NonNullable<Plain> | undefined
  readonly from: PeerId
  /** If absent, `from` only checks its own copy. */
  readonly to?: PeerId | undefined
}

export interface CheckpointOrder extends Pick<CopyOrder, 'jobId' | 'from' | 'to'> {
  readonly checkpoint: number
}

/** `stored` means verified and synced. While the sender is `copying`, ask it again. If it is `lacking`, it is no keeper. */
export type CopyState = 'stored' | 'copying' | 'lacking'
