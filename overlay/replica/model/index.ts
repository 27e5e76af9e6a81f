export {
  COMMAND_WEIGHT_MAX,
  hasSameIndexAndTerm,
  isVoter,
  joinersOf,
  LEARNERS_MAX,
  peersOf,
  readEntry,
  readHardState,
  readSnapshotMeta,
  replicasOf,
  VOTERS_MAX,
  type CommandContent,
  type Entry,
  type EntryContent,
  type GroupConfiguration,
  type HardState,
  type SnapshotMeta,
  type Voter,
} from './entry.ts'
export type { ReplicaEnv, ReplicaEvent, ReplicaTimer } from './events.ts'
export {
  APPEND_COUNT_MAX,
  GROUP_CHARS_MAX,
  GROUP_COUNT_MAX,
  replicaWire,
  type Ack,
  type Heartbeat,
  type GroupMessage,
  type MessageTo,
  type ReplicaMessage,
} from './messages.ts'
export { REPLICA_DEFAULTS, type ReplicaOptions } from './options.ts'
export { canonical, COMMAND_DEPTH_MAX, plain, weigh } from './plain.ts'
export { replicaCallWire, type ReplicaReply, type ReplicaRequest } from './requests.ts'
export {
  SERVICE_CHUNK_WEIGHT_MAX,
  type AnyService,
  type ApplyContext,
  type DefinedValue,
  type ReplicatedService,
  type ServiceMigration,
} from './service.ts'
export type { ChunkOutcome, ReplicaStorage, StagedSnapshot, StorageWrite, StoredReplica } from './storage.ts'
export type { CommandHold } from './service.ts'
export type { DepartureKind, VoteCandidate, VoterChoice, VoteRule } from './voting.ts'
