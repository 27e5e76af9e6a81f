export type {
  Application,
  ApplicationDirectory,
  VerifyCopy,
  Directory,
  JobDirectory,
  JobRecord,
  Publication,
} from './directory.ts'
export type {
  CommandContext,
  CommandModule,
  Completion,
  ConsoleAction,
  Keyring,
  MemberContext,
  Output,
  NamedGrid,
} from './command.ts'
export type { AccessTable, CallerKind, RouteAccess, TokenScope } from '../vo/index.ts'
export type { AlertConditions, AlertVerdict, MailSetting, VolumeStatus } from './alert-sources.ts'
export type { Events } from './events.ts'
export type { Fetch } from './fetch.ts'
export type {
  BorrowedFile,
  BorrowedVolume,
  ByteSpan,
  EditedFile,
  FileServer,
  GrantedMounts,
  GridFiles,
  MountRequest,
  PublishedFile,
  Publishing,
  RecallProgress,
  SentFile,
  ServerAccess,
} from './files.ts'
export type {
  AnyService,
  ApplyContext,
  AskOptions,
  ChangeOptions,
  DefinedValue,
  GroupAsker,
  Groups,
  GroupState,
  ReplicatedService,
} from '../replica/index.ts'
export type { Log } from '../env/index.ts'
export type { Answers, AskedNode, AskLimits, Census, UnreachedNode, WholeGrid } from './grid.ts'
export type { GpuLoad, GpuProcess, Gpus } from './gpus.ts'
export type {
  DiskShares,
  Curfew,
  Eviction,
  Lending,
  LendingJobs,
  LendingStore,
  LentResource,
  OfferLimits,
  Pause,
} from './lending.ts'
export { JOB_NETWORKS, type IsolationChange, type IsolationReport, type JobNetwork } from './isolation.ts'
export type { Counters, MachineReading, MeteredJob, UnitMeters, UnitObserver, UnitReading } from './measurements.ts'
export type { ManagedConfiguration, ManagedPackages, Management } from './management.ts'
export type { Drains, Evacuation, Maintenance, MaintenanceWindow, MovedResults, Workload } from './maintenance.ts'
export type {
  Candidate,
  Explanation,
  FindOptions,
  FindResult,
  NodeInfo,
  Nodes,
  NodeState,
  Query,
  Rejection,
  SearchEnd,
} from './nodes.ts'
export type {
  Host,
  ConnectInUnit,
  DataLayout,
  JobSocket,
  AnswerJob,
  Metrics,
  Plugin,
  PluginCheck,
  PluginCommands,
  PeerPort,
  PlainBindings,
  PlainRoutes,
  RouteBindings,
  Routes,
  RunningPlugin,
  Siblings,
} from './plugin.ts'
export type { Caller, JobCaller, Member, MemberProfile, Members, SignedStatement, Statement, Trust } from './trust.ts'
export type { Policy, PolicyRequest } from '../vo/index.ts'
export type { ColumnBounds, Table, TableColumn, TablePartition, TableRead, TableRow, TableSchema } from './tables.ts'
export type { RouteRules, RouteSigning, RouteTable, UnsignedRequest } from './routes.ts'
export type { MemberJobs, OwnedJob, OwnedVolume, VolumeOwners } from './ownership.ts'
export type { DirectConnection, DirectConnections, DirectReader } from './direct.ts'
export type { Link, LinkMeter, LinkRate, Links } from './links.ts'
