export { GroupClient, type AskOptions, type ChangeOptions, type GroupEnv } from './client/index.ts'
export {
  COMMAND_WEIGHT_MAX,
  GROUP_CHARS_MAX,
  GROUP_COUNT_MAX,
  isVoter,
  joinersOf,
  LEARNERS_MAX,
  peersOf,
  readEntry,
  readHardState,
  readSnapshotMeta,
  REPLICA_DEFAULTS,
  replicaCallWire,
  replicasOf,
  replicaWire,
  VOTERS_MAX,
  weigh,
  type AnyService,
  type ApplyContext,
  type ChunkOutcome,
  type DefinedValue,
  type Entry,
  type GroupConfiguration,
  type HardState,
  type ReplicaEvent,
  type ReplicaMessage,
  type ReplicaOptions,
  type ReplicaReply,
  type ReplicaRequest,
  type ReplicaStorage,
  type ReplicatedService,
  type ServiceMigration,
  type ReplicaTimer,
  type SnapshotMeta,
  type StorageWrite,
  type StoredReplica,
  type DepartureKind,
  type VoteCandidate,
  type VoterChoice,
} from './model/index.ts'
export type { GroupAsker, Groups, GroupState } from './groups.ts'
export { MemoryDisk } from './memory-storage.ts'
export type { ReplicaStatus } from './raft/index.ts'
export { Replicas, type ReplicaParts } from './replicas.ts'
export { SESSION_COUNT_MAX, SESSION_MS, SESSION_WINDOW, SnapshotTable, SortedTable } from './state/index.ts'
export type { CommandHold } from './model/index.ts'
export * from './recovery/index.ts'
export type { RestoreProgress } from './restore-progress.ts'
export { StaleReads } from './stale-reads.ts'
export { GroupDissolution, type Tombstone, type Tombstones } from './dissolution.ts'
export { IN_USE_MS } from './raft/index.ts'
