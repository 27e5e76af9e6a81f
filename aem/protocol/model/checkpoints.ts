import { shape, type PeerId, type Shape } from '../../../overlay/index.ts'
import { REPLICAS_COUNT_MAX } from './delegation.ts'

/** All units of a job as they stood: their sandboxes, with which it can begin anew on any nodes. */
export interface Checkpoint {
  /** From 1; those that failed have had numbers too. */
  readonly number: number
  readonly atMs: number
  /** The attempt whose units these were. */
  readonly attempt: number
  readonly unitsCount: number
  /** Of all sandboxes together. */
  readonly bytes: number
  /** Nodes that were asked to keep it; most of them do. */
  readonly keepers: readonly PeerId[]
}

/** What the job does once a checkpoint is there: it begins anew with it, wherever there is room, or on other nodes if it can. Without it the job goes on. */
export const CHECKPOINT_SEQUELS = ['anew', 'elsewhere'] as const
export type CheckpointSequel = (typeof CHECKPOINT_SEQUELS)[number]

/** What a job's log says of its checkpoints. */
export interface Checkpoints {
  /** Of the newest that was begun, and when that was. */
  readonly lastNumber: number
  readonly lastAtMs: number
  /** The one that is being made. */
  readonly making?: { readonly reason: string; readonly sequel?: CheckpointSequel; readonly to?: PeerId }
  /** The last ones, the newest at the end. */
  readonly kept: readonly Checkpoint[]
  /** Which of them its owner wants the job to begin with; the newest where absent. */
  readonly chosen?: number
  /** Until it has nodes again: those that it leaves, and the one that it would like. */
  readonly move?: { readonly from: readonly PeerId[]; readonly to?: PeerId }
}

/** Checkpoints of a job that are kept. More let it go further back; each takes the room of all its sandboxes, on several nodes. */
export const CHECKPOINTS_KEPT_MAX = 3

/** Where a unit finds the sandbox that it begins with. */
export interface SavedState {
  readonly checkpoint: number
  readonly keepers: readonly PeerId[]
}

export const checkpointNumber = shape.integer(1, 9_999_999)
/** A home, and those who may control its jobs. */
export const replicas = shape.list(shape.peerId, REPLICAS_COUNT_MAX + 1)
export const savedState: Shape<SavedState> = shape.record({ checkpoint: checkpointNumber, keepers: replicas })
