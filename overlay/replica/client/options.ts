import type { CallEnv, PeerId, Shape } from '../../env/index.ts'
import type { ReplicaReply, ReplicaRequest } from '../model/index.ts'

export type GroupEnv = Pick<CallEnv<ReplicaRequest, ReplicaReply>, 'call' | 'sleep' | 'rng' | 'nowMs' | 'self'>

export interface GroupClientOptions {
  /** The least timeout for an attempt. A shorter one abandons a hung leader sooner but sends duplicates to a slow one. */
  readonly attemptMs: number
  /** The range of the exponential backoff between rounds of attempts. Jitter shortens a delay by up to half. */
  readonly backoffMsMin: number
  readonly backoffMsMax: number
  /**
   * The limit on commands in flight. Keep it well below `SESSION_WINDOW`, so that one stuck command does not quickly
   * block the rest.
   */
  readonly inFlightCountMax: number
  /** The limit on queued commands. Further commands fail with `BUSY`. */
  readonly waitingCountMax: number
}

export interface GroupClientDependencies<Reply> {
  readonly group: string
  readonly env: GroupEnv
  /** Looks up the group's members when no known member is the leader. Should return within about a second. */
  readonly resolve: () => Promise<readonly PeerId[]>
  /** Validates the service's replies. Callers must not modify them. */
  readonly reply: Shape<Reply>
  /** Called when a command has been stored on one machine only, because the other replicas are away. */
  readonly onSingleCopy?: (() => void) | undefined
  /** This node's `Replicas`, used if this node is itself a member. */
  readonly local?: { answer(from: PeerId, request: ReplicaRequest): Promise<ReplicaReply> }
}
