import { shape, type PeerId, type Plain } from '../../../overlay/index.ts'
import {
  attemptNumber,
  eventNumber,
  leaseMs,
  NODES_MAX,
  placedJobId,
  REASON_CHARS_MAX,
  statement,
  unitEndFields,
  unitIndex,
  wallMs,
  type JobId,
  type UnitEnd,
  type UnitExit,
} from '../base/index.ts'
import { savedState, earlierFiles, type SavedState, type EarlierFiles } from './checkpoints.ts'
import { REPLICAS_COUNT_MAX } from './delegation.ts'
import { keeperList } from './keepers.ts'
import { keyWrap, type KeyWrap } from './sealed.ts'
import { unitHosts, unitOrder, type UnitOrder } from './unit-order.ts'
import { changedLimit, withTimeLimit } from '../jobspec/index.ts'

/**
 * An entry in a worker's log of one unit, written durably before the worker acts. `confirmed` allocates the resources
 * until the controller starts or stops the unit. From `starting` on, the unit counts as having run. The controller
 * reads this log from a cursor.
 */
export type UnitEvent = UnitEventPayload & {
  /** The sequence number, starting at 1, without gaps. */
  readonly number: number
  /** Unix milliseconds by the worker's clock. Not used to order events. */
  readonly atMs: number
}

export type UnitEventPayload =
  | { readonly type: 'confirmed'; readonly order: UnitOrder }
  /** Logged before the launch, so that a daemon restart never starts the unit twice. */
  | { readonly type: 'starting' }
  /** The unit's process is running. */
  | { readonly type: 'started' }
  /**
   * The time limit is `timeMs` and may become `tentativeMs`; 0 means none. It is not reported to the controller.
   */
  | { readonly type: 'retimed'; readonly timeMs: number; readonly tentativeMs?: number }
  /** The unit must stop. Its process, if any, is signalled. */
  | { readonly type: 'stopping'; readonly reason: string }
  /** The end of a unit that was started. */
  | ({ readonly type: 'exited' } & UnitEnd)
  /** The end of a unit that was never started. */
  | { readonly type: 'released'; readonly reason: string }
  /** The controller has stored the unit's end, so nothing is left to report. */
  | { readonly type: 'settled' }

/** A controller's assignment of one unit to a worker. It contains everything needed to build the order. */
export interface Assignment {
  readonly jobId: JobId
  readonly attempt: number
  readonly index: number
  /** The node of each unit, by index. */
  readonly peers: readonly PeerId[]
  /** By index, the address at which the other units reach each one. Empty if it is unknown. */
  readonly hosts?: readonly string[]
  /** After a resize: the indexes that no longer have a unit. */
  readonly absent?: readonly number[]
  /** The job's origin. The sender must be the current controller for it. */
  readonly controller: PeerId
  /** The job log replicas, which may become the controller. */
  readonly holders?: readonly PeerId[]
  /** The nodes that have the job's folder, input files and secrets. */
  readonly keepers?: readonly PeerId[]
  /** Set if the origin accepted the job while its log had no quorum, and controls it whichever node leads that log. */
  readonly isInterim?: boolean
  /** The signed submission. */
  readonly statement: NonNullable<Plain>
  /** The key of a sealed submission. */
  readonly wrap?: KeyWrap
  /** The signed request that changed the reservation's period, if any. */
  readonly modified?: NonNullable<Plain>
  /** The job's latest signed update, if any. */
  readonly update?: NonNullable<Plain>
  /** The length of the requested lease. */
  readonly leaseMs?: number
  /** Offers to waive the lease, because no other node could run the unit. */
  readonly isAwaited?: boolean
  /** The checkpoint to resume from. */
  readonly saved?: SavedState
  /** The files that a resumable job's earlier attempts wrote. */
  readonly earlierFiles?: EarlierFiles
  /** Invites the worker to lease ranges of the element's array, if the element turns out to be short. */
  readonly offersRanges?: boolean
}

export const peerListFields = {
  peers: shape.list(shape.peerId, NODES_MAX),
  absent: shape.optional(shape.list(unitIndex, NODES_MAX)),
} as const

export const assignmentFields = {
  jobId: placedJobId,
  attempt: attemptNumber,
  index: unitIndex,
  ...peerListFields,
  hosts: shape.optional(unitHosts),
  controller: shape.peerId,
  holders: shape.optional(shape.list(shape.peerId, REPLICAS_COUNT_MAX)),
  keepers: shape.optional(keeperList),
  isInterim: shape.optional(shape.boolean),
  statement,
  wrap: shape.optional(keyWrap),
  modified: shape.optional(statement),
  update: shape.optional(statement),
  leaseMs: shape.optional(leaseMs),
  isAwaited: shape.optional(shape.boolean),
  saved: shape.optional(savedState),
  earlierFiles: shape.optional(earlierFiles),
  offersRanges: shape.optional(shape.boolean),
} as const

const reason = shape.text(REASON_CHARS_MAX)
const base = { number: eventNumber, atMs: wallMs }

/** The schemas of the events after `confirmed`, which are equal on disk and on the wire. */
export const laterUnitEvents = {
  starting: shape.record(base),
  started: shape.record(base),
  stopping: shape.record({ ...base, reason }),
  exited: shape.record({ ...base, ...unitEndFields }),
  released: shape.record({ ...base, reason }),
  settled: shape.record(base),
} as const

const unitEvent = shape.union({
  confirmed: shape.record({ ...base, order: unitOrder }),
  retimed: shape.record({ ...base, timeMs: changedLimit, tentativeMs: shape.optional(changedLimit) }),
  ...laterUnitEvents,
})

/** Validates a unit event from a peer or from disk, or throws `MESSAGE_MALFORMED`. */
export function parseUnitEvent(value: unknown): UnitEvent {
  return unitEvent(value, 'event') as UnitEvent
}

export type UnitPhase = 'confirmed' | 'starting' | 'running' | 'exited' | 'released'

/** A unit's state, derived from its log. */
export interface UnitStatus {
  readonly phase: UnitPhase
  readonly order: UnitOrder
  readonly lastNumber: number
  /** Why the unit was told to stop, if it was. */
  readonly stopping?: string
  readonly exit?: UnitExit
  /** The last change of the time limit. While it is tentative, `order` has the longer of the two limits. */
  readonly retimed?: Extract<UnitEventPayload, { type: 'retimed' }>
  /** Whether the controller has acknowledged the unit's end. */
  readonly isSettled: boolean
}

/** The reason that a worker gives for releasing a unit by itself. Do not reword it: it is stored, and compared. */
export const CONTROLLER_TIMEOUT_REASON = 'its controller has not answered for an hour'

/** Why a worker on a shared machine gives up a unit that it had not started before a restart. */
export const DISPLACED_REASON = 'another grid took its resources while the daemon was down'

/** Returns the status after one more event. Events must be applied in order. */
export function applyUnitEvent(status: UnitStatus | undefined, event: UnitEvent): UnitStatus {
  if (event.type === 'confirmed')
    return { phase: 'confirmed', order: event.order, lastNumber: event.number, isSettled: false }
  const before = { ...status!, lastNumber: event.number }
  switch (event.type) {
    case 'starting':
      return { ...before, phase: 'starting' }
    case 'started':
      return { ...before, phase: 'running' }
    case 'retimed': {
      const { timeMs, tentativeMs = timeMs } = event
      const longerMs = timeMs === 0 || tentativeMs === 0 ? 0 : Math.max(timeMs, tentativeMs)
      return { ...before, retimed: event, order: withTimeLimit(before.order, longerMs) }
    }
    case 'stopping':
      return { ...before, stopping: event.reason }
    case 'exited':
      return { ...before, phase: 'exited', exit: event.exit }
    case 'released':
      return { ...before, phase: 'released' }
    case 'settled':
      return { ...before, isSettled: true }
  }
}

export function hasEnded(status: UnitStatus): boolean {
  return status.phase === 'exited' || status.phase === 'released'
}
