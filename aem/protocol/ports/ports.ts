import type { Attributes, PeerId, Plain, Runtime } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import type {
  CheckStatement,
  FinalState,
  JobEvent,
  JobReply,
  JobRequest,
  JobView,
  ReservationView,
} from '../model/index.ts'
import type { Launcher, Publisher, Saver, Suspender } from './launcher.ts'
import type { ControllerStore, JobArchive, JobStore, LedgerStore, UnitStore } from './stores.ts'

/** What the deciding side of jobs needs of the world beside its `CallEnv`. */
export interface JobPorts {
  readonly nodes: NodesPort
  readonly launcher: Launcher & Suspender
  readonly saver: Saver
  /** Absent where this node has no volumes. */
  readonly publisher?: Publisher | undefined
  /** The same. */
  readonly inputs?: JobInputs | undefined
  /** The jobs of this very node, where they are on its own disk alone: it controls them from its start. */
  readonly jobs?: JobStore
  readonly archive?: JobArchive
  readonly units: UnitStore
  readonly registry: ControllerStore
  readonly ledger: LedgerStore
  readonly check: CheckStatement
  /** Whether the log of a job is kept here, whoever controls it. */
  readonly keeps?: (jobId: JobId) => Promise<boolean>
  /** Who may control the jobs of a home whose board is kept here. */
  readonly replicasOf?: (origin: PeerId) => readonly PeerId[]
  /** How a job ends that another node controls, once it has; rejects where nobody can say at the moment, and is then asked again. */
  readonly endElsewhere?: (jobId: JobId) => Promise<FinalState>
  /** How a reservation stands that another node controls; rejects where nobody can say at the moment. */
  readonly reservationElsewhere?: (jobId: JobId) => Promise<ReservationView>
  /** What this node has to promise. */
  readonly capacity: Capacity
  /** Whether units are stopped for those of a higher priority. */
  readonly preempts?: boolean
  /** How long ended units keep their sandbox and output; `KEEP_MS` where it is not given. */
  readonly keepMs?: number
  /** When it takes no units, as its owner says at this moment; without it always. */
  readonly maintenance?: () => readonly MaintenanceWindow[]
  /** Told of every event once it is durable, in order within a job; a hint for watchers. Must not throw. */
  readonly onJobEvent?: (event: JobEvent, view: JobView) => void
  /** Told what the host should log: a store that fails, a process that nobody knows. Must not throw. */
  readonly onError?: (onError: BackgroundError) => void
}

export interface Capacity {
  readonly cores: number
  readonly memoryBytes: number
}

export interface BackgroundError {
  /** The job or unit. */
  readonly about: string
  readonly error: unknown
}

/** The part of the overlay's `Nodes` that placing and following use; that service fits here as it is. */
export interface NodesPort {
  find(
    query: { readonly where: string; readonly rank?: string; readonly count: number },
    options: { readonly timeoutMs: number; readonly except?: ReadonlySet<PeerId> },
  ): Promise<FindAnswer>
  get(
    id: PeerId,
  ): { readonly state: 'alive' | 'suspect' | 'dead' | 'left'; readonly attributes?: Attributes } | undefined
  watch(listener: (node: { readonly id: PeerId; readonly state: string }) => void): () => void
}

export interface FindAnswer {
  readonly candidates: readonly { readonly id: PeerId; readonly attributes: Attributes; readonly rank: number }[]
  readonly rejections: readonly { readonly id: PeerId; readonly reason: 'static' | 'dynamic' | 'silent' }[]
}

/** What both sides, the node's and the controller's, work with while the daemon runs. */
export interface JobContext {
  readonly runtime: Runtime
  /** Asks a node, which may be this one. Fails as `CallEnv.call` does. */
  ask(to: PeerId, request: JobRequest): Promise<JobReply>
  /** Rejects with `CANCELLED` when the daemon stops. */
  sleep(delayMs: number, woken?: Promise<void>): Promise<void>
  /** Returns a node's name for use in messages, or its id if the name is unknown. */
  readonly nameOf: (node: PeerId) => string
  onError(about: string, error: unknown): void
}

/** What nodes have of the files with which a job begins, in bytes, as far as that is known. */
export type InputBytes = ReadonlyMap<PeerId, number>

/** Those files, by what the owner of the job has signed. */
export interface JobInputs {
  find(statement: NonNullable<Plain>): Promise<InputBytes>
  /** Has copies made at a node, where their volumes allow it. */
  bring(statement: NonNullable<Plain>, node: PeerId): Promise<void>
}

/** A time when a node takes no units, as its owner has said: by the node's clock, in Unix time. */
export interface MaintenanceWindow {
  readonly fromMs: number
  /** Without it until its owner says otherwise. */
  readonly untilMs?: number
  readonly reason: string
  /** What can go on elsewhere with a checkpoint does so. */
  readonly movesOut?: boolean
}
