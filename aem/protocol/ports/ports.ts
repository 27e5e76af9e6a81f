import type {
  Attributes,
  NodeInfo,
  PeerId,
  PlacementPolicy,
  Plain,
  Runtime,
  GpuDevice,
  GrantEnd,
  Quotas,
  NamedQueue,
} from '../../../overlay/index.ts'
import type { JobId, UnitId } from '../base/index.ts'
import type { JobDescription } from '../jobspec/index.ts'
import type {
  CheckStatement,
  ElementStates,
  FinalState,
  JobEvent,
  JobReply,
  JobRequest,
  JobView,
  KeyWrap,
  ReservationView,
  SealCipher,
  SignedBody,
  UnitOrder,
} from '../model/index.ts'
import type { KeepersPort } from './keepers.ts'
import type { Launcher, Publisher, Saver, Suspender } from './launcher.ts'
import type { ControllerStore, JobArchive, JobStore, LedgerStore, UnitStore } from './stores.ts'
import type { KeptResults, ResultStore } from './results.ts'
import type { LendingPort } from './lending.ts'
import type { MachineLedger } from './machine-ledger.ts'

/**
 * Everything that the scheduler needs from its host, apart from `CallEnv`. No port is optional: a host that lacks a
 * feature has to say so with `undefined`, and cannot forget it.
 */
export interface JobPorts {
  readonly worker: Omit<WorkerPorts, 'frozenMsMax'>
  readonly controller: ControllerPorts
}

/** What both roles need: the grid's nodes, members and rules, and somewhere to record usage and errors. */
export interface CommonPorts {
  readonly nodes: NodesPort
  readonly check: CheckStatement
  /** Opens sealed jobs. If undefined, the node can control them but not run them. */
  readonly sealCipher: SealCipher | undefined
  /** Decides who may run what on which node. If undefined, nothing is forbidden. */
  readonly policy: PlacementPolicy | undefined
  /** The same without cordons, which only delay a job. It decides which nodes may read one. */
  readonly lastingPolicy: PlacementPolicy | undefined
  /** The quotas of members and groups. */
  readonly quotas: Quotas | undefined
  /** Returns the member to whom a member's jobs have been handed, if any. */
  readonly heirOf: (member: string) => string | undefined
  /** Returns the groups that a member is in now. */
  readonly groupsOf: (member: string) => readonly string[]
  /** Returns the members who own a node. */
  readonly ownersOf: (node: PeerId) => readonly string[]
  /** Returns the queues that admins have defined. */
  readonly namedQueues: () => readonly NamedQueue[]
  readonly ledger: LedgerStore
  /** Receives errors for the host to log, such as store failures and orphaned processes. Must not throw. */
  readonly onError: (failure: BackgroundError) => void
}

/** What a node needs to run units. */
export interface WorkerPorts extends CommonPorts {
  readonly launcher: Launcher & Suspender
  readonly saver: Saver
  /** Copies units' outputs to volumes. Undefined if this node does not run the file plugin. */
  readonly publisher: Publisher | undefined
  /** Records, flushes and backs up a unit's results before its exit is reported. It is idempotent and never rejects. */
  readonly keepResults: ((order: UnitOrder) => Promise<KeptResults>) | undefined
  /** Moves the results in a finished unit's directory to another node, or rejects. With `isForced`, reports their loss instead. */
  readonly releaseResults: ((unitId: UnitId, options: { readonly isForced: boolean }) => Promise<void>) | undefined
  /** The results on this node. Undefined if units leave none. */
  readonly results: ResultStore | undefined
  /**
   * Stores a unit's results on another node or rejects, and returns whether they are complete. Undefined unless this
   * node must not hold the only copy.
   */
  readonly secureResults: ((order: UnitOrder) => Promise<boolean>) | undefined
  readonly units: UnitStore
  readonly registry: ControllerStore
  /** The resources that this node offers to jobs. */
  readonly capacity: Capacity
  /** The GPUs that this node offers to jobs. */
  readonly gpus: GpusPort | undefined
  /** Whether the node represents a batch cluster, whose own scheduler assigns GPUs and whole hosts. */
  readonly isCluster: boolean
  /** Returns the member who answers for a node's requests. */
  readonly sponsorOf: (node: PeerId) => string
  /** Whether this node preempts units for jobs of higher priority. */
  readonly preempts: boolean
  /** How long a finished unit's sandbox and output are kept. */
  readonly keepMs: number
  /** How long a unit stays frozen after its lease has expired. The agent sets it from `JobOptions`. */
  readonly frozenMsMax: number
  /** Returns the node's current maintenance windows. */
  readonly maintenance: () => readonly MaintenanceWindow[]
  /** Returns whether the disk is too full for another unit. */
  readonly isDiskFull: () => boolean
  /** The owner's limits and pauses. */
  readonly lending: LendingPort | undefined
  /** Calls the listener once if the machine lends to other grids too: at once, or when it begins to. */
  readonly whenShared: (listener: (ledger: MachineLedger) => void) => void
  /** Is shown each request with its pending reply, and the local unit that it names. Must not throw. */
  readonly observe: (
    from: PeerId,
    request: JobRequest,
    reply: Promise<JobReply>,
    unit: () => UnitOrder | undefined,
  ) => void
  /** Is shown each range whose elements are about to start in runners, which `observe` does not see. Must not throw. */
  readonly onRangeClaimed: (from: PeerId, order: UnitOrder, range: { id: number; indexes: string }) => void
}

/** What a node needs to store, place and follow jobs. */
export interface ControllerPorts extends CommonPorts {
  /** Locates and prefetches jobs' volume inputs. Undefined if this node does not run the file plugin. */
  readonly inputs: JobInputs | undefined
  /** The store for this node's own jobs if they are not replicated. The node then controls them from start-up. */
  readonly jobs: JobStore | undefined
  /** Returns the store of the jobs that were accepted without a quorum, if an earlier run has left any. */
  readonly interimJobs: () => Promise<JobStore | undefined>
  readonly archive: JobArchive | undefined
  /** Returns whether a member is an admin now. */
  readonly isAdmin: (member: string) => boolean
  /** Returns whether this node stores a job's log, regardless of which node controls it. */
  readonly keeps: (jobId: JobId) => Promise<boolean>
  /** Returns the replicas of an origin's job log, if this node is one of them. */
  readonly replicasOf: (origin: PeerId) => readonly PeerId[]
  /** Copies jobs' inputs between nodes. If undefined, they stay where they were submitted. */
  readonly keepers: KeepersPort | undefined
  /** Returns the nodes that were sent a job's folder ahead of its submission. */
  readonly folderWorkersOf: (job: JobView) => readonly PeerId[]
  /** Returns the round trip to another node, if it is known. */
  readonly roundTripMsTo: ((node: PeerId) => number | undefined) | undefined
  /** Asks a node where a member's units could connect to other nodes. It never rejects. Undefined if nodes cannot test that. */
  readonly reachedFrom: ((node: PeerId, others: readonly PeerId[], member: string) => Promise<ReachedHosts>) | undefined
  /** Lists all nodes of the grid, up or not. Returns undefined if there may be others. */
  readonly allNodes: () => readonly Pick<NodeInfo, 'id' | 'name' | 'attributes'>[] | undefined
  /** Returns whether a node has been removed from the grid for good. */
  readonly isNodeRemoved: (node: PeerId) => boolean
  /** Returns whether an admin has declared that a removed node runs nothing, so that its leases do not matter. */
  readonly isNodeDead: (node: PeerId) => boolean
  /** Returns whether a node is being retired, has been, or has been given up as lost. */
  readonly isNodeLeaving: (node: PeerId) => boolean
  /** Waits for the final state of a remote job. It may reject if the controller is unreachable, and is then retried. */
  readonly remoteEnd: (jobId: JobId) => Promise<FinalState>
  /** Looks up a remote or archived job. Rejects if its controller is unreachable. */
  readonly remoteProgress: (jobId: JobId) => Promise<JobProgress>
  /** Lists a user's unfinished jobs at other controllers. */
  readonly remoteJobsOf: (owner: string) => Promise<readonly NamedJob[]>
  /** Looks up a remote reservation. Rejects if its controller is unreachable. */
  readonly remoteReservation: (jobId: JobId) => Promise<ReservationView>
  /** Explains why the grid could not run a job even if it were idle. Resolves to undefined if it could. */
  readonly misfitOf: ((description: JobDescription) => Promise<string | undefined>) | undefined
  /** Ends a job's grant, once its volume acknowledges that. Absent if this node cannot reach volumes. */
  readonly endGrant?: ((owner: PeerId, end: GrantEnd) => Promise<void>) | undefined
  /** Called for each event once it is durable, in order within a job, as a hint for watchers. Must not throw. */
  readonly onJobEvent: (event: JobEvent, view: JobView) => void
}

/** The addresses at which each node has been reached, in its order of preference. A node that was not tested has no entry. */
export type ReachedHosts = ReadonlyMap<PeerId, readonly string[]>

export interface Capacity {
  readonly cores: number
  readonly memoryBytes: number
}

export interface GpusPort {
  /** Returns the offered devices and their last known state. */
  list(): readonly OfferedGpu[]
  /** Updates that state if it is stale. Resolves well within a call's timeout, and never rejects. */
  refresh(): Promise<void>
  /** Whether there are GPUs to hide from units that request none. */
  readonly hidesDevices: boolean
}

export interface OfferedGpu extends GpuDevice {
  /** Whether a program uses the device without an allocation. */
  readonly isBusy: boolean
}

export interface BackgroundError {
  /** The id of the job, unit or node concerned. */
  readonly about: string
  readonly error: unknown
}

/** The subset of the overlay's `Nodes` service that placement and monitoring use. */
export interface NodesPort {
  find(
    query: { readonly where: string; readonly rank?: string; readonly count: number },
    options: { readonly timeoutMs: number; readonly except?: ReadonlySet<PeerId> },
  ): Promise<FindAnswer>
  get(id: PeerId): (Pick<NodeInfo, 'state' | 'protocol'> & { readonly attributes?: Attributes }) | undefined
  list?(): readonly Pick<NodeInfo, 'id' | 'state' | 'attributes'>[]
  isNetworkBooted?(id: PeerId): boolean
  watch(listener: (node: { readonly id: PeerId; readonly state: string }) => void): () => void
}

export interface FindAnswer {
  readonly candidates: readonly { readonly id: PeerId; readonly attributes: Attributes; readonly rank: number }[]
  readonly rejections: readonly { readonly id: PeerId; readonly reason: 'static' | 'dynamic' | 'silent' }[]
}

/** The runtime and RPC functions shared by the worker and the controllers. */
export interface JobContext {
  readonly runtime: Runtime
  /** Sends a request to a node, which may be this one. Fails like `CallEnv.call`. */
  ask(to: PeerId, request: JobRequest): Promise<JobReply>
  /** Rejects with `CANCELLED` when the daemon stops. */
  sleep(delayMs: number, woken?: Promise<void>): Promise<void>
  /** Returns a node's name for use in messages, or its id if the name is unknown. */
  readonly nameOf: (node: PeerId) => string
  onError(about: string, error: unknown): void
}

/** How many bytes of a job's input each node is known to store. */
export type InputBytes = ReadonlyMap<PeerId, number>

/** A signed submission, with what decides who can read it. */
export interface KeyedJob extends SignedBody {
  readonly statement: NonNullable<Plain>
  /** The latest signed update, which may have changed `where`. */
  readonly update?: NonNullable<Plain> | undefined
  readonly wraps: readonly KeyWrap[]
}

export interface Keyring {
  /**
   * Returns a job's key for a node, or undefined if the job is not sealed. If this node can read the key, the caller
   * answers for the other node's right to it. Otherwise a node that can is asked, and decides; `reading` is a signed read
   * request of the owner that names the node. Throws `JOB_SEALED` if none gives the key.
   */
  wrapFor(job: KeyedJob, node: PeerId, reading?: NonNullable<Plain>): Promise<KeyWrap | undefined>
  /** Returns a job's new wraps, if these replicas call for more, and whether every node that should have one does. */
  extend(
    job: KeyedJob,
    view: JobView,
    replicas: readonly PeerId[],
  ): Promise<{ readonly wraps?: readonly KeyWrap[]; readonly isComplete: boolean }>
}

/** Locates the volume inputs named in a submission. On a node that cannot open the job, it finds none. */
export interface JobInputs {
  find(job: KeyedJob): Promise<InputBytes>
  /** Copies the inputs to a node, if their volumes allow it. */
  bring(job: KeyedJob, node: PeerId): Promise<void>
  /** Asks for those inputs that are only in an archive. It never fails. */
  recall(job: KeyedJob): Promise<InputRecall>
}

/** Whether a job's inputs are being recalled. It is unknown while a volume does not answer. */
export type InputRecall =
  | { readonly state: 'none' | 'unknown' }
  | { readonly state: 'pending'; readonly detail: string }

/** A period in which the node's owner allows no new units, in Unix time by the node's clock. */
export interface MaintenanceWindow {
  readonly fromMs: number
  /** If absent, the window lasts until the owner ends it. */
  readonly untilMs?: number
  readonly reason: string
  /** Whether jobs that support checkpoints migrate to other nodes. */
  readonly movesOut?: boolean
}

/** The part of a job's state that its dependents observe. */
export interface JobProgress extends Pick<JobView, 'state'> {
  readonly startedAtMs?: number | undefined
  readonly endedAtMs?: number | undefined
  readonly array?: ElementStates | undefined
}

interface NamedJob extends Pick<JobView, 'id' | 'state' | 'submittedAtMs'> {
  readonly name: string
}

/** Returns the Unix time until which a removed member's job may run, or undefined if it may continue. */
export type RemovalDeadline = (owner: string, jobId: JobId) => number | undefined
