import { shape, type PeerId, type Shape } from '../../../overlay/index.ts'
import { REPLICAS_COUNT_MAX } from './delegation.ts'
import { NODES_MAX, sha256, unitId, type UnitId } from '../base/index.ts'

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
  /** The nodes that were asked to store it, of which a majority did, or that a repair has found or given it. */
  readonly keepers: readonly PeerId[]
  /** For a resumable job: the hash of each unit's changed files, in place of its whole sandbox. */
  readonly snapshots?: readonly string[]
  /** The snapshot of each unit's sandbox. Without them, the keepers find it by its number and place. */
  readonly sandboxes?: readonly string[]
  /** For a resumable job: the run time that went into the snapshots, over all attempts. */
  readonly workMs?: number
}

/**
 * The actions that can follow a checkpoint (`sequel` in the job log): `anew` restarts the job on any nodes, and
 * `elsewhere` prefers different ones. By default the job keeps running.
 */
export const CHECKPOINT_SEQUELS = ['anew', 'elsewhere'] as const
export type AfterCheckpoint = (typeof CHECKPOINT_SEQUELS)[number]

/** The steps of a gang's checkpoint, in order. Every unit finishes one before any unit starts the next. */
export const ROUND_STEPS = ['prepare', 'signal', 'freeze', 'capture', 'store'] as const
export type RoundStep = (typeof ROUND_STEPS)[number]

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
  readonly snapshot?: string
  readonly keepers: readonly PeerId[]
}

/** Where a unit of a resumable job finds the files of earlier attempts. */
export interface EarlierFiles {
  /** The snapshots to apply, in order. In a job with tasks, each unit gets those of all units. */
  readonly snapshots: readonly string[]
  readonly keepers: readonly PeerId[]
  /** How long to wait for a replica that is away: the run time that went into the snapshots, up to a limit. */
  readonly workMs?: number
  /** An earlier unit on the same node, whose sandbox is newer than the snapshots. */
  readonly unitId?: UnitId
}

/** An attempt of a resumable job whose newest files are only on its nodes. */
export interface UnsavedAttempt {
  readonly attempt: number
  readonly units: readonly { readonly unitId: UnitId; readonly node: PeerId }[]
  /** The run time since the last copy. */
  readonly workMs: number
  /** Whether one of the nodes had stopped responding. */
  readonly isLost: boolean
  /** Whether a failure to copy the final files has been logged. */
  readonly hasFailed?: true
}

export const checkpointNumber = shape.integer(1, 9_999_999)
export const CHECKPOINT_KEEPERS_MAX = REPLICAS_COUNT_MAX + 1
/** A list of a checkpoint's keepers. */
export const replicas = shape.list(shape.peerId, CHECKPOINT_KEEPERS_MAX)
export const savedState: Shape<SavedState> = shape.record({
  checkpoint: checkpointNumber,
  keepers: replicas,
  snapshot: shape.optional(sha256),
})
export const snapshots = shape.list(sha256, NODES_MAX)
export const earlierFiles: Shape<EarlierFiles> = shape.record({
  snapshots,
  keepers: replicas,
  workMs: shape.optional(shape.integer()),
  unitId: shape.optional(unitId),
})
