import { RoostError, type PeerId, type Plain } from '../../../overlay/index.ts'
import {
  parseElementId,
  REASON_CHARS_MAX,
  type JobId,
  type UnitExit,
  type UnitId,
  type UnitUsage,
} from '../base/index.ts'
import type { Dependency, JobDescription, RetryCounts, Span } from '../spec/index.ts'
import type { ArrayProgress } from './array-progress.ts'
import type { Checkpoints } from './checkpoints.ts'
import { isFinal, type FinalState, type JobState, type RetryCause } from './events.ts'
import type { InputFile } from './unit-order.ts'

/** A job as its log tells it. Times are Unix milliseconds by the controller's clock. */
export interface JobView extends Resizing {
  readonly id: JobId
  /** The user's key id. */
  readonly owner: string
  readonly controller: PeerId
  readonly description: JobDescription
  readonly inputs: readonly InputFile[]
  readonly state: JobState
  /** Why it stands there, in words. */
  readonly reason: string
  /** By index; none of an array, whose elements have them. */
  readonly units: readonly UnitView[]
  /** How the elements stand, where it is an array. */
  readonly array?: ArrayProgress
  /** When it is on, where it is a reservation. */
  readonly reserved?: Span
  /** What its owner has signed for that time; absent where that is the submission. */
  readonly modification?: { readonly statement?: NonNullable<Plain> }
  /** The newest attempt to place it, from 1; 0 before the first. */
  readonly attempt: number
  /** How far that attempt is: `matched` asks its nodes to confirm, `placed` starts whole. */
  readonly placement: 'none' | 'matched' | 'placed'
  /** How jobs ended that this one comes after, as far as is known. */
  readonly awaited?: Readonly<Record<JobId, FinalState>>
  readonly held?: { readonly by: string; readonly reason: string }
  /** The attempt is being ended, to begin anew. */
  readonly retrying?: { readonly cause: RetryCause; readonly reason: string }
  /** How often it has begun anew because something failed. */
  readonly retried: RetryCounts
  /** Absent where none was ever begun. */
  readonly checkpoints?: Checkpoints
  /** Since when it may look for nodes, or could before it had them. */
  readonly waitingSinceMs: number
  /** Whether its units are to stand still; absent where that was never asked for. */
  readonly suspension?: { readonly isOn: boolean; readonly by: string }
  /** How many events its owner and its programs have sent; absent where none. */
  readonly sentCount?: number
  /** How often its log was told what its units use; absent where never. */
  readonly sampledCount?: number
  readonly cancelling?: { readonly by: string; readonly reason: string }
  readonly submittedAtMs: number
  readonly startedAtMs?: number
  readonly endedAtMs?: number
  /** Stands when the state is final. */
  readonly exitCode?: number
  /** The number of the last event in here. */
  readonly lastNumber: number
}

/** `waiting` for nodes, `starting` on one that has confirmed, `running`, `exited` in whatever way, or `lost`. */
export type UnitState = 'waiting' | 'starting' | 'running' | 'exited' | 'lost'

export interface UnitView {
  readonly index: number
  readonly state: UnitState
  /** Why it stands there, in words. */
  readonly reason: string
  readonly node?: PeerId
  /** The attempt that gave it this node, and its name there. */
  readonly attempt?: number
  readonly unitId?: UnitId
  /** The length of the lease that it runs under, if it does. */
  readonly leaseMs?: number
  readonly exit?: UnitExit
  /** What it has used, as far as the log says. */
  readonly usage?: UnitUsage
  readonly startedAtMs?: number
  readonly endedAtMs?: number
  /** The job does not want it any more, or never had it: it ends, or has, and counts for nothing. */
  readonly isGivenBack?: true
}

/** Whether nothing of the job can happen any more at any node that counts. */
export function isUnitOver(unit: UnitView): boolean {
  return unit.state === 'exited' || unit.state === 'lost'
}

/** Whether there are processes of it that its owner may stop, or send signals to. */
export function isRunning(view: JobView): boolean {
  return isActive(view) && view.units.some(({ state }) => state === 'running')
}

/** Whether the units of a placed job are to run on. */
export function isActive(view: JobView): boolean {
  return view.placement === 'placed' && !isFinal(view.state) && !view.cancelling && !view.retrying
}

/** Whether a unit is to run on. */
export function isUnitWanted(view: JobView, unit: UnitView): boolean {
  return isActive(view) && !unit.isGivenBack && !isUnitOver(unit)
}

/** What a job still waits for. An element waits with its array. */
export function openConditions({
  id,
  description,
  awaited,
}: Pick<JobView, 'id' | 'description' | 'awaited'>): readonly Dependency[] {
  return parseElementId(id) ? [] : (description.after ?? []).filter(({ job }) => awaited?.[job] === undefined)
}

/** Units that a running job is to have beside those that it has. */
export interface Growth {
  readonly count: number
  /** Since when it looks for nodes for them. */
  readonly sinceMs: number
  /** Why there are none yet, in words. */
  readonly reason: string
}

/** What a job whose size was changed knows of that. */
export interface Resizing {
  /** How many units it is to have. */
  readonly size?: number
  /** Absent where it has all units that it is to have. */
  readonly growth?: Growth
  /** The number of the event since which it has the units that it has; absent where it has those that it began with. */
  readonly peerListNumber?: number
  /** What asked for its last sizes: an answer may be lost, and the same be asked again. */
  readonly resizes?: readonly JobId[]
}

/** What of a reservation concerns the jobs that run in it. */
export interface ReservationView extends Pick<JobView, 'owner' | 'state' | 'reserved'> {
  readonly units: readonly Pick<UnitView, 'state' | 'node' | 'isGivenBack'>[]
}

export function jobNotFound(id: string): RoostError {
  return new RoostError('JOB_NOT_FOUND', `this node does not control job ${id.slice(0, REASON_CHARS_MAX)}`)
}
