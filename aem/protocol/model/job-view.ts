import { RoostError, type PeerId, type Plain, type AccessList } from '../../../overlay/index.ts'
import {
  REASON_CHARS_MAX,
  type JobId,
  type LeaseTerms,
  type UnitExit,
  type UnitId,
  type UnitUsage,
} from '../base/index.ts'
import type { JobDescription, RetryCounts, Span } from '../jobspec/index.ts'
import type { ArrayProgress } from './array-progress.ts'
import type { Checkpoints, UnsavedAttempt } from './checkpoints.ts'
import {
  isFinal,
  type AwaitedState,
  type JobState,
  type RetryCause,
  type JobEventPayload,
  type Silence,
} from './events.ts'
import type { Lineage } from './lineage.ts'
import type { ResultRecord } from './result-record.ts'
import type { KeyWrap } from './sealed.ts'
import type { InputFile } from './unit-order.ts'

/** A job's state, derived from its log. Times are Unix milliseconds by the controller's clock. */
export interface JobView extends Resizing {
  readonly id: JobId
  /** The user's key id. */
  readonly owner: string
  readonly controller: PeerId
  /** The submitted description with `update` applied. For a sealed job this is its outline, and `inputs` are unnamed. */
  readonly description: JobDescription
  /** The latest update, and the description as it was submitted. */
  readonly update?: JobUpdate & { readonly number: number; readonly submitted: JobDescription }
  readonly inputs: readonly InputFile[]
  /** The nodes that have the folder, input files and secrets. For an element, see its array. */
  readonly keepers?: readonly PeerId[]
  /** Set for a sealed job: its key, for nodes that may read it. */
  readonly wraps?: readonly KeyWrap[]
  /** Set if the submission has volume grants, which the description need not name. */
  readonly hasGrants?: true
  /** The Git commit of the job's folder, with `-dirty` if tracked files differed. */
  readonly commit?: string
  /** See `UnitOrder`. */
  readonly hasFormerDefaults?: boolean
  readonly lineage?: Lineage
  readonly state: JobState
  /** A human-readable explanation of the state. */
  readonly reason: string
  /** The units, ordered by index. Empty for an array, whose units belong to its elements. */
  readonly units: readonly UnitView[]
  /** For an array: the states of its elements. */
  readonly array?: ArrayProgress
  /** For an array: set once an element has been updated. */
  readonly hasUpdatedElements?: true
  /** For a standby service: the index of the only copy that may run. */
  readonly activeUnit?: number
  /** For a service: the number of the latest `compacted` event. */
  readonly compactedNumber?: number
  /** For a reservation: its period. */
  readonly reserved?: Span
  /** The signed request that last changed the reservation's period, if any. */
  readonly modification?: { readonly statement?: NonNullable<Plain> }
  /** The number of the latest placement attempt, or 0 before the first. */
  readonly attempt: number
  /** The phase of the latest attempt: `matched` awaits confirmations, and `placed` is committed. */
  readonly placement: 'none' | 'matched' | 'placed'
  /** How the workers of this attempt treat its units while the controller is unreachable. */
  readonly terms?: LeaseTerms
  /** The units of this attempt that the controller is waiting for although their nodes do not answer. */
  readonly silences?: readonly (Silence & { readonly reason: string })[]
  /** Set once the log has a bound for one of the leases. */
  readonly hasExtendedLeases?: true
  /** The outcomes of the dependencies that are no longer awaited. */
  readonly awaited?: Readonly<Record<JobId, AwaitedState>>
  /** Set once a singleton or a job with a begin time may start. */
  readonly isEligible?: true
  readonly held?: { readonly by: string; readonly reason: string }
  /** Set while the attempt is being stopped for a retry. */
  readonly retrying?: { readonly cause: RetryCause; readonly reason: string }
  /** How many retries have been used, by cause. */
  readonly retried: RetryCounts
  /** The nodes that could not set up a unit of an earlier attempt. They are used only if too few others match. */
  readonly faultyNodes?: readonly PeerId[]
  /** Absent if no checkpoint was ever started. */
  readonly checkpoints?: Checkpoints
  /** Set from the end of a resumable job's attempt until its final files are copied or the next attempt runs. */
  readonly unsaved?: UnsavedAttempt
  /** Tells the owner that the work of an attempt was lost or is at risk. */
  readonly warning?: { readonly attempt: number; readonly text: string }
  /** When the job last became eligible for placement. */
  readonly waitingSinceMs: number
  /** Whether the job is suspended. Absent if this attempt never was. */
  readonly suspension?: { readonly isOn: boolean; readonly by: string }
  /** A request to suspend or resume the job that its nodes have yet to confirm. */
  readonly suspending?: { readonly isOn: boolean; readonly by: string; readonly reason: string }
  /** The ids of the latest signed requests that the log has applied. */
  readonly requests?: readonly JobId[]
  /** The number of user events in the log, if any. */
  readonly sentCount?: number
  /** The number of usage samples in the log, if any. */
  readonly sampledCount?: number
  readonly cancelling?: { readonly by: string; readonly reason: string; readonly isForced?: boolean }
  readonly submittedAtMs: number
  readonly startedAtMs?: number
  readonly endedAtMs?: number
  /** Set once the state is final. */
  readonly exitCode?: number
  readonly results?: ResultRecord
  /** The number of the last event applied, up to the job's end. */
  readonly lastNumber: number
  /** The number of the last event, if any has followed the job's end. */
  readonly logLength?: number
  /** Set once the volumes have acknowledged the end of the job's grants. */
  readonly haveGrantsEnded?: true
}

export type JobUpdate = Extract<JobEventPayload, { type: 'updated' }>

/** A unit is `waiting` for a node, `starting` on one that has confirmed, `running`, `exited` or `lost`. */
export type UnitState = 'waiting' | 'starting' | 'running' | 'exited' | 'lost'

export interface UnitView {
  readonly index: number
  readonly state: UnitState
  /** A human-readable explanation of the state. */
  readonly reason: string
  readonly node?: PeerId
  /** The attempt that placed the unit on `node`. */
  readonly attempt?: number
  readonly unitId?: UnitId
  /** The length of the unit's lease, if it has one. */
  readonly leaseMs?: number
  /** The longest that a renewal may last, once the lease has been extended. */
  readonly leaseMsMax?: number
  /** Set while the lease of a silent unit is not renewed. */
  readonly isLeaseClosed?: true
  readonly exit?: UnitExit
  /** The last usage recorded in the log. */
  readonly usage?: UnitUsage
  readonly startedAtMs?: number
  readonly endedAtMs?: number
  /** For a service: how many copies with this index have ended in a row. */
  readonly failuresCount?: number
  /** For a running copy of a service. Only `withHealth` sets it, since it is not in the log. */
  readonly health?: 'starting' | 'healthy' | 'unhealthy'
  /** The unit was removed from the job or never joined it. It is stopped, and does not affect the outcome. */
  readonly isGivenBack?: true
}

/** Returns whether a unit has exited or is lost. */
export function isUnitOver(unit: UnitView): boolean {
  return unit.state === 'exited' || unit.state === 'lost'
}

/** Returns whether the job is active and has a running unit that can be suspended or signalled. */
export function isRunning(view: JobView): boolean {
  return isActive(view) && view.units.some(({ state }) => state === 'running')
}

/** Returns whether the job is placed and is not finished, cancelling or retrying. */
export function isActive(view: JobView): boolean {
  return view.placement === 'placed' && !isFinal(view.state) && !view.cancelling && !view.retrying
}

/** Returns whether the job has a retry left for the loss of a node. */
export function mayRetryLoss(view: JobView): boolean {
  return view.retried.nodeLoss < view.description.retries.nodeLoss && !hasTakenInput(view)
}

/**
 * Returns whether the job's command has been connected to its submitter's input. Another attempt could not get that
 * input again, and its results would take the place of the files that were made with it.
 */
export function hasTakenInput({ description, units: [first] }: JobView): boolean {
  return description.interactive?.input === true && first?.startedAtMs !== undefined
}

/** Returns whether a unit should keep running. */
export function isUnitWanted(view: JobView, unit: UnitView): boolean {
  return isActive(view) && !unit.isGivenBack && !isUnitOver(unit)
}

/** Returns whether a unit's lease may be renewed. A grace period can outlast a lease, so renewals continue during it. */
export function mayHoldLease(view: JobView, unit: UnitView): boolean {
  const { graceMs, tasks } = view.description
  if (graceMs === undefined && !tasks) return isUnitWanted(view, unit)
  return view.placement === 'placed' && !isFinal(view.state) && !isUnitOver(unit)
}

/** The units that a resize has yet to add. */
export interface Growth {
  readonly count: number
  /** When the search for their nodes started. */
  readonly sinceMs: number
  /** Why the units have not been placed yet. */
  readonly reason: string
}

/** The state that resizing adds to a job. */
export interface Resizing {
  /** The target number of units. */
  readonly size?: number
  /** Absent if no units are pending. */
  readonly growth?: Growth
  /** The number of the event that last changed the set of units. Absent if it has not changed in this attempt. */
  readonly peerListNumber?: number
  /** The ids of recent resize requests, used to deduplicate retries. */
  readonly resizes?: readonly JobId[]
}

/** The part of a reservation's state that is needed to place jobs in it. */
export interface ReservationView extends Pick<JobView, 'owner' | 'state' | 'reserved'> {
  readonly allow?: AccessList | undefined
  /** What it has on each node. Absent for whole nodes. */
  readonly reservedSize?: ReservedSize | undefined
  readonly units: readonly Pick<UnitView, 'state' | 'node' | 'isGivenBack'>[]
}

/** `memoryBytes` is 0 if the reservation names no memory. */
interface ReservedSize {
  readonly cores: number
  readonly memoryBytes: number
}

/** Returns what a reservation has on each node, or undefined for whole nodes and for other jobs. */
export function reservedSizeOf({
  reserved,
  description: { cores, memoryBytes = 0, exclusive },
}: JobView): ReservedSize | undefined {
  return reserved && !exclusive ? { cores, memoryBytes } : undefined
}

export function jobNotFound(id: string): RoostError {
  return new RoostError('JOB_NOT_FOUND', `this node does not control job ${id.slice(0, REASON_CHARS_MAX)}`)
}
