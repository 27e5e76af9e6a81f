import type { Env, PeerId } from '../../env/index.ts'
import type { RoostError } from '../../error/index.ts'
import type { GroupConfiguration } from './entry.ts'
import type { ReplicaMessage } from './messages.ts'

export type ReplicaTimer =
  | { readonly type: 'beat' }
  /**
   * The election timer. `generation` distinguishes this replica's timers from those of an earlier replica of the same
   * group.
   */
  | { readonly type: 'election'; readonly group: string; readonly generation: number }
  | { readonly type: 'apply'; readonly group: string; readonly generation: number }
  /** Sends, as one batch, the commands that the leader received in this event-loop turn. */
  | { readonly type: 'send'; readonly group: string; readonly generation: number }
  /** Writes the batch just sent to the leader's own disk. */
  | { readonly type: 'flush'; readonly group: string; readonly generation: number }
  /** Sends the accumulated entries to followers that the last commit did not need. */
  | { readonly type: 'spare'; readonly group: string; readonly generation: number }

export type ReplicaEvent =
  /** This node became the leader and should be published under the group's name. */
  | { readonly type: 'leading'; readonly group: string; readonly term: number }
  /** This node stepped down or has a new leader. `leader` is undefined if none is known. */
  | { readonly type: 'following'; readonly group: string; readonly term: number; readonly leader: PeerId | undefined }
  /** A configuration is committed, as far as this replica knows. */
  | { readonly type: 'members'; readonly group: string; readonly configuration: GroupConfiguration }
  /** A leader lists this node in a group that is not open here. The host may open it; until then the event repeats. */
  | { readonly type: 'invited'; readonly group: string; readonly from: PeerId }
  /** This node was removed from the group. Its data can be deleted. */
  | { readonly type: 'removed'; readonly group: string }
  /** The replica stopped because its storage failed, is corrupt, or cannot be read by its service. It can be reopened from disk. */
  | { readonly type: 'failed'; readonly group: string; readonly error: RoostError }
  /** A peer violated the protocol. */
  | { readonly type: 'refused'; readonly group: string; readonly peer: PeerId; readonly reason: string }

export type ReplicaEnv = Env<ReplicaMessage, ReplicaTimer, ReplicaEvent>
