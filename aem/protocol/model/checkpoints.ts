import { shape, type PeerId, type Shape } from '../../../overlay/index.ts'
import { REPLICAS_COUNT_MAX } from './delegation.ts'

/** The saved sandboxes of all units of a job, from which it can resume on any nodes. */
export interface Checkpoint {
  /** Starts at 1. Failed checkpoints use up numbers too. */
  readonly number: number
  readonly atMs: number
  /** The attempt that was saved. */
  readonly attempt: number
  readonly unitsCount: number
  /** The total size of the sandboxes. */
  readonly bytes: number
  /** The checkpoint replicas: the nodes that were asked to store it. A majority of them has it. */
  readonly keepers: readonly PeerId[]
}

/**
 * The actions that can follow a checkpoint (`sequel` in the job log): `anew` restarts the job on any nodes, and
 * `elsewhere` prefers different ones. By default the job keeps running.
 */
export const CHECKPOINT_SEQUELS = ['anew', 'elsewhere'] as const
export type AfterCheckpoint = (typeof CHECKPOINT_SEQUELS)[number]

/** The checkpoint state of a job. */
export interface Checkpoints {
  /** The number of the last checkpoint that was started. `lastAtMs` is its start time. */
  readonly lastNumber: number
  readonly lastAtMs: number
  /** The checkpoint in progress. */
  readonly making?: { readonly reason: string; readonly sequel?: AfterCheckpoint; readonly to?: PeerId }
  /** The retained checkpoints, oldest first. */
  readonly kept: readonly Checkpoint[]
  /** The checkpoint that the owner chose to restart from. Default: the newest. */
  readonly chosen?: number
  /** During a migration: the previous nodes and the preferred target. */
  readonly move?: { readonly from: readonly PeerId[]; readonly to?: PeerId }
}

/** How many checkpoints a job retains. More allow older restarts, but each stores every sandbox on several nodes. */
export const CHECKPOINTS_KEPT_MAX = 3

/** The checkpoint that a unit resumes from, and the nodes that store it. */
export interface SavedState {
  readonly checkpoint: number
  readonly keepers: readonly PeerId[]
}

export const checkpointNumber = shape.integer(1, 9_999_999)
/** A list of checkpoint replicas: the origin and the members of its job log group. */
export const replicas = shape.list(shape.peerId, REPLICAS_COUNT_MAX + 1)
export const savedState: Shape<SavedState> = shape.record({ checkpoint: checkpointNumber, keepers: replicas })
