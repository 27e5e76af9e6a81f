import { toString } from 'uint8arrays/to-string'
import type {
  Crypto,
  GroupAsker,
  Groups,
  GroupState,
  Log,
  Nodes,
  PeerId,
  RestoreProgress,
  Runtime,
} from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import type { JobView } from '../model/index.ts'
import type { JobStore, Leadership } from '../ports/index.ts'
import type { LogCommand, LogReply } from './replicated-log.ts'

/** The node services that job log groups need. */
export interface LogHost {
  readonly self: PeerId
  readonly nodes: Pick<Nodes, 'list' | 'get'>
  readonly groups: Groups
  readonly runtime: Runtime
  readonly log: Log
  readonly restored?: RestoreProgress | undefined
}

/** The kind under which job log groups are registered with the Raft layer. */
export const LOG_GROUP_KIND = 'jobs'

export type LogGroupClient = GroupAsker<LogCommand, LogReply, Record<string, never>>

/**
 * Derives a group's name from its origin. The hashed word `board`, an older term for a job log group, is part of the
 * format.
 */
export function logGroupNameOf(origin: PeerId, crypto: Pick<Crypto, 'hash'>): string {
  return toString(crypto.hash(['board', origin]), 'hex').slice(0, NAME_DIGITS)
}

const NAME_DIGITS = 20

/** Returns a group's voters and learners. */
export function membersOf(group: GroupState | undefined): readonly PeerId[] {
  const { voters = [], learners = [] } = group?.configuration ?? {}
  return [...voters.map(({ peer }) => peer), ...learners]
}

/** Leaves out the standbys that are down or, as far as this node can tell, out of sync. */
export function withoutAbsentStandbys(
  replicas: readonly PeerId[],
  group: GroupState | undefined,
  { self, nodes }: Pick<LogHost, 'self' | 'nodes'>,
): readonly PeerId[] {
  const isPresent = (peer: PeerId): boolean =>
    peer === self || (nodes.get(peer)?.state === 'alive' && (group?.syncedStandbys?.includes(peer) ?? true))
  return replicas.filter((peer) => !group?.configuration.standbys?.includes(peer) || isPresent(peer))
}

/** Starts and stops this node's job controllers as the leadership of job log groups changes. */
export interface ControllerHost {
  readonly leaderships: readonly Leadership[]
  lead(leadership: Leadership, jobs: JobStore): Promise<void>
  yield(origin: PeerId): void
  readonly interim: 'running' | 'paused' | undefined
  leadInterim(jobs: JobStore): Promise<void>
  pauseInterim(): void
  endInterim(): void
  /** Returns whether this node runs or queues any of the jobs that `isWanted` accepts. */
  hasWorkOf(isWanted: (jobId: JobId) => boolean): boolean
  views(): readonly JobView[]
  forget(jobId: JobId): Promise<void>
}
