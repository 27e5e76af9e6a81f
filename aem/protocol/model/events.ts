import { shape, type PeerId, type Plain } from '../../../overlay/index.ts'
import {
  attemptNumber,
  ELEMENT_INDEX_MAX,
  eventData,
  eventName,
  eventNumber,
  jobId,
  placedJobId,
  leaseMs,
  leaseTermsFields,
  type LeaseTerms,
  NODES_MAX,
  REASON_CHARS_MAX,
  signalName,
  statement,
  unitEndFields,
  unitIndex,
  unitUsage,
  wallMs,
  type JobId,
  type UnitEnd,
  type UnitUsage,
} from '../base/index.ts'
import { spanShape, changesShape, type Span, type JobChanges } from '../jobspec/index.ts'
import { CHECKPOINT_SEQUELS, checkpointNumber, replicas, snapshots, type AfterCheckpoint } from './checkpoints.ts'
import { keeperList } from './keepers.ts'
import { rangeEventFields, isRangeEvent, type RangeEventPayload } from './ranges.ts'
import { unitSet, type UnitSet } from './unit-set.ts'
import { keyWraps, type KeyWrap } from './sealed.ts'
import { serviceSnapshot, type ServiceSnapshot } from './service-snapshot.ts'

/**
 * An entry in a job's log. Every change to a job is logged durably before it takes effect, and the job's state is
 * derived from the log (`apply-event.ts`). Watchers read the same log from a cursor.
 *
 * A placement attempt starts with `matched`: nodes are holding resources and are asked to confirm. If all confirm,
 * `placed` commits the whole gang. If not, or if the controller crashes in between, `queued` aborts it. For a single
 * unit, `matched` and `placed` are written together. A failed attempt that may be repeated is `retrying` until its
 * units have stopped, and then `queued`.
 *
 * A running job can be `resized`. New units go through similar steps: `joining`, then `joined` or `delayed`.
 */
export type JobEvent = JobEventPayload &
  Requested & {
    /** The sequence number, starting at 1, without gaps except before a `compacted` event. */
    readonly number: number
    /** Unix milliseconds by the controller's clock. Not used to order events. */
    readonly atMs: number
  }

export type Requested = {
  /** The id of the signed request that this event applies. A repeat of the request is recognised by it. */
  readonly wish?: JobId
}

export type Silence = {
  readonly unit: number
  readonly sinceMs: number
  readonly frozenAtMs?: number
}

/** A job event before it gets its number and timestamp. */
export type JobEventPayload =
  /**
   * The job was accepted. `body` is the signed content. `statement` is the whole signed request, which only nodes see.
   * `wraps` give the key of a sealed job to nodes that may read it.
   */
  | {
      readonly type: 'submitted'
      readonly jobId: JobId
      readonly owner: string
      readonly controller: PeerId
      readonly body: Plain
      readonly statement?: NonNullable<Plain>
      /** The nodes that have the job's folder, input files and secrets. */
      readonly keepers?: readonly PeerId[]
      readonly wraps?: readonly KeyWrap[]
    }
  /** These nodes now have the job's folder, input files and secrets, or else `checkpoint`. Clients get `delayed` instead. */
  | { readonly type: 'kept'; readonly keepers: readonly PeerId[]; readonly checkpoint?: number }
  /**
   * The job is waiting for nodes. This ends the current attempt, if any. `warning` says that its work is lost.
   * If the attempt was suspended, the job is held until it is resumed.
   */
  | { readonly type: 'queued'; readonly reason: string; readonly warning?: string; readonly suspendedBy?: string }
  /** Nodes were chosen and are asked to confirm. `nodes` is ordered by unit index. */
  | { readonly type: 'matched'; readonly attempt: number; readonly nodes: readonly PeerId[] }
  /** All nodes confirmed. With `leaseMs`, every unit except those in `unleased` runs under a lease. */
  | {
      readonly type: 'placed'
      readonly attempt: number
      readonly leaseMs?: number
      readonly unleased?: readonly number[]
      /** What the workers have promised. */
      readonly terms?: LeaseTerms
    }
  | { readonly type: 'unit-started'; readonly unit: number; readonly node: PeerId; readonly attempt: number }
  | ({ readonly type: 'unit-exited'; readonly unit: number; readonly node: PeerId; readonly attempt: number } & UnitEnd)
  /** A usage sample of a running unit, if the job requested sampling. */
  | {
      readonly type: 'sampled'
      readonly unit: number
      readonly node: PeerId
      readonly attempt: number
      readonly usage: UnitUsage
    }
  /** The unit's fate is unknown: its node is down or has no record of it. */
  | {
      readonly type: 'unit-lost'
      readonly unit: number
      readonly node: PeerId
      readonly attempt: number
      readonly reason: string
    }
  /** A lost or silent unit's node returned with it before the job ended. */
  | {
      readonly type: 'unit-found'
      readonly unit: number
      readonly node: PeerId
      readonly attempt: number
      readonly reason: string
    }
  /**
   * The attempt is being stopped, after which the job is `queued` again. `checkpoint` is set if the owner requested a
   * restart from that checkpoint.
   */
  | {
      readonly type: 'retrying'
      readonly attempt: number
      readonly cause: RetryCause
      readonly reason: string
      readonly checkpoint?: number
    }
  /** A checkpoint has started. `sequel` says what follows it, and `by` is set if the owner requested it. */
  | {
      readonly type: 'checkpointing'
      readonly checkpoint: number
      readonly reason: string
      readonly sequel?: AfterCheckpoint
      readonly to?: PeerId
      readonly by?: string
    }
  /**
   * Every sandbox is stored on a majority of `keepers`. With a sequel, this ends the attempt like `retrying`. A copy of a
   * resumable job's files has `snapshots` and follows no `checkpointing`.
   */
  | {
      readonly type: 'checkpointed'
      readonly checkpoint: number
      readonly unitsCount: number
      readonly bytes: number
      readonly keepers: readonly PeerId[]
      readonly snapshots?: readonly string[]
      /** The snapshot of each unit's whole sandbox, unless there are too many for an event. */
      readonly sandboxes?: readonly string[]
      /** Counts the files that the copy lacks or has an older version of. */
      readonly note?: string
      readonly warning?: string
    }
  /** A sandbox could not be saved. The checkpoint is discarded, and the job keeps running. */
  | {
      readonly type: 'checkpoint-failed'
      readonly checkpoint: number
      readonly reason: string
      readonly warning?: string
    }
  /**
   * The job was resized by its owner (`by`) or one of its units (`fromUnit`). `units` are removed, and `missing` units
   * are to be added. `wish` is the request id that deduplicates retries.
   */
  | {
      readonly type: 'resized'
      readonly missing: number
      /** Why these copies of a service are replaced. */
      readonly reason?: string
      readonly units: readonly number[]
      readonly wish: JobId
      readonly by?: string
      readonly fromUnit?: number
    }
  /** Nodes are asked to confirm additional units, which get the next indexes. A service's copy gets `slot` instead. */
  | { readonly type: 'joining'; readonly attempt: number; readonly nodes: readonly PeerId[]; readonly slot?: number }
  /** This copy of a standby service may start its command. Clients get a `sent` event instead. */
  | { readonly type: 'activated'; readonly slot: number }
  /** The state of a service. Stores delete the events between the submission and `keptFrom`. */
  | { readonly type: 'compacted'; readonly keptFrom: number; readonly snapshot: ServiceSnapshot }
  /** The listed joining units were confirmed and will start; the others are dropped. Leases work as in `placed`. */
  | {
      readonly type: 'joined'
      readonly attempt: number
      readonly units: readonly number[]
      readonly leaseMs?: number
      readonly unleased?: readonly number[]
    }
  /**
   * A reservation moved to a new period, and `units` replace its previous units. `statement` is the owner's signed
   * request.
   */
  | {
      readonly type: 'moved'
      readonly units: readonly number[]
      readonly reserved: Span
      readonly statement?: NonNullable<Plain>
    }
  /**
   * Additional units cannot be placed yet. All joining units are dropped. With `silent`, the job instead waits
   * for a unit whose node has not answered since `sinceMs`, and whose lease ends by `frozenAtMs`, both in Unix time.
   */
  | {
      readonly type: 'delayed'
      readonly reason: string
      readonly silent?: Silence
    }
  /**
   * From now on, no lease of these units has more than `leaseMs` left. A new controller waits that long before
   * it gives one up. With `isClosed`, none is renewed before the next such event, so the wait counts from this one. Clients get
   * an empty `elements` event instead.
   */
  | {
      readonly type: 'leased'
      readonly units: readonly number[]
      readonly leaseMs: number
      readonly isClosed?: boolean
    }
  /**
   * The owner amended the job. `changes` includes all earlier ones, and `wish` is the request id. An element's
   * copy of its array's update has no `statement`. Clients get a `sent` event instead (`public-event.ts`).
   */
  | {
      readonly type: 'updated'
      readonly revision: number
      readonly changes: JobChanges
      readonly by: string
      readonly wish: JobId
      readonly statement?: NonNullable<Plain>
    }
  /** Further nodes have got the key of a sealed job. `wraps` replaces the earlier ones. Clients get a `sent` event instead. */
  | { readonly type: 'key-shared'; readonly wraps: readonly KeyWrap[] }
  /** A dependency has ended, or has started if that is all it had to do. */
  | { readonly type: 'awaited'; readonly job: JobId; readonly state: AwaitedState }
  /** A singleton or a job with a begin time has met all its conditions. */
  | { readonly type: 'eligible' }
  /** The owner blocked the job from placement until it is `released`. */
  | { readonly type: 'held'; readonly by: string; readonly reason: string }
  | { readonly type: 'released'; readonly by: string }
  /** The owner has asked to suspend or resume the job. Clients get a `delayed` event instead. */
  | { readonly type: 'suspending'; readonly isOn: boolean; readonly by: string; readonly reason: string }
  /** The job's nodes have suspended its units until it is `resumed`. */
  | { readonly type: 'suspended'; readonly by: string; readonly reason: string }
  | { readonly type: 'resumed'; readonly by: string }
  /** A signal from the owner was delivered to these units. */
  | { readonly type: 'signalled'; readonly by: string; readonly signal: string; readonly units: readonly number[] }
  /** A user event, sent by the owner (`by`) or by a program in a unit (`fromUnit`). */
  | {
      readonly type: 'sent'
      readonly name: string
      readonly data: string
      readonly by?: string
      readonly fromUnit?: number
    }
  /** The job failed over to another controller. */
  | { readonly type: 'taken-over'; readonly from: PeerId; readonly controller: PeerId }
  /**
   * The job is being cancelled, and ends when its units have stopped. `by` is the requester's key id. With `isForced`, units
   * on machines that are down count as stopped.
   */
  | { readonly type: 'cancelling'; readonly by: string; readonly reason: string; readonly isForced?: boolean }
  /**
   * `node` holds these results of `worker` until `untilMs` or, without that, no longer does (`result-record.ts`). Clients get
   * an empty `elements` event instead.
   */
  | {
      readonly type: 'custody'
      readonly worker: PeerId
      readonly node: PeerId
      readonly units: UnitSet
      readonly untilMs?: number
    }
  /** The owner has fetched the results of the ended job. */
  | { readonly type: 'fetched' }
  /** The volumes have acknowledged the end of the job's grants. */
  | { readonly type: 'grants-ended' }
  /** The last event that clients see. Only `custody`, `fetched` and `grants-ended` can follow it. */
  | { readonly type: 'ended'; readonly state: FinalState; readonly exitCode: number; readonly reason: string }
  /** A batch of events of an array's elements. */
  | { readonly type: 'elements'; readonly events: readonly ElementEvent[] }
  /** Only logs have these events. Clients get `elements` in their place (`public-event.ts`). */
  | RangeEventPayload

/**
 * An event of one array element, numbered within that element. Number 1 is the array's submission, which is not
 * repeated.
 */
export type ElementEvent = { readonly element: number; readonly event: JobEvent }

/** The maximum number of element events in one batch. */
export const ELEMENT_EVENTS_COUNT_MAX = 100

/**
 * Why an attempt is retried:
 * - `node-loss`: a node failed or became unreachable.
 * - `exit`: a unit failed.
 * - `checkpoint`: nothing failed; the job resumes from a checkpoint.
 * - `preemption`: a job of higher priority needed the resources, or a node could not set up a unit.
 */
export const RETRY_CAUSES = ['node-loss', 'exit', 'checkpoint', 'preemption'] as const
export type RetryCause = (typeof RETRY_CAUSES)[number]

export const FINAL_STATES = ['done', 'failed', 'cancelled', 'timeout', 'lost'] as const
export type AwaitedState = FinalState | 'running'
export type FinalState = (typeof FINAL_STATES)[number]

/** All job states. No job reaches `staging-out` in this version. */
export const JOB_STATES = [
  'submitted',
  'queued',
  'held',
  'matched',
  'staging-in',
  'running',
  'suspended',
  'staging-out',
  ...FINAL_STATES,
] as const
export type JobState = (typeof JOB_STATES)[number]

export function isFinal(state: JobState): state is FinalState {
  return (FINAL_STATES as readonly string[]).includes(state)
}

export function isCustodyEvent({ type }: { readonly type: string }): boolean {
  return type === 'custody' || type === 'fetched' || type === 'grants-ended'
}

/** Returns a log without the events that follow its job's end. */
export function upToEnd(log: readonly JobEvent[]): readonly JobEvent[] {
  const at = log.findLastIndex((event) => !isCustodyEvent(event))
  return log[at]?.type === 'ended' ? log.slice(0, at + 1) : log
}

const reason = shape.text(REASON_CHARS_MAX)
const warning = shape.optional(reason)
const base = { number: eventNumber, atMs: wallMs, wish: shape.optional(jobId) }
const ofUnit = { ...base, unit: unitIndex, node: shape.peerId, attempt: attemptNumber }

const elementEvent = shape.record({
  element: shape.integer(0, ELEMENT_INDEX_MAX),
  event: (value: unknown, path: string): JobEvent => {
    const event = jobEvent(value, path) as JobEvent
    // An empty batch is the public form of an event that clients do not see.
    const isBatch = isRangeEvent(event) || (event.type === 'elements' && event.events.length > 0)
    if (event.type === 'submitted' || isBatch) throw shape.malformed(path, 'an event of an element')
    return event
  },
})

const jobEvent = shape.union({
  submitted: shape.record({
    ...base,
    jobId,
    owner: shape.peerId,
    controller: shape.peerId,
    body: statement,
    statement: shape.optional(statement),
    keepers: shape.optional(keeperList),
    wraps: shape.optional(keyWraps),
  }),
  kept: shape.record({ ...base, keepers: keeperList, checkpoint: shape.optional(checkpointNumber) }),
  queued: shape.record({ ...base, reason, warning, suspendedBy: shape.optional(shape.peerId) }),
  matched: shape.record({ ...base, attempt: attemptNumber, nodes: shape.list(shape.peerId, NODES_MAX) }),
  placed: shape.record({
    ...base,
    attempt: attemptNumber,
    leaseMs: shape.optional(leaseMs),
    unleased: shape.optional(shape.list(unitIndex, NODES_MAX)),
    terms: shape.optional(shape.record(leaseTermsFields)),
  }),
  'unit-started': shape.record(ofUnit),
  'unit-exited': shape.record({ ...ofUnit, ...unitEndFields }),
  sampled: shape.record({ ...ofUnit, usage: unitUsage }),
  'unit-lost': shape.record({ ...ofUnit, reason }),
  'unit-found': shape.record({ ...ofUnit, reason }),
  retrying: shape.record({
    ...base,
    attempt: attemptNumber,
    cause: shape.oneOf(...RETRY_CAUSES),
    reason,
    checkpoint: shape.optional(checkpointNumber),
  }),
  checkpointing: shape.record({
    ...base,
    checkpoint: checkpointNumber,
    reason,
    sequel: shape.optional(shape.oneOf(...CHECKPOINT_SEQUELS)),
    to: shape.optional(shape.peerId),
    by: shape.optional(shape.peerId),
  }),
  checkpointed: shape.record({
    ...base,
    checkpoint: checkpointNumber,
    unitsCount: shape.integer(1, NODES_MAX),
    bytes: shape.integer(),
    keepers: replicas,
    snapshots: shape.optional(snapshots),
    sandboxes: shape.optional(snapshots),
    note: shape.optional(reason),
    warning,
  }),
  'checkpoint-failed': shape.record({ ...base, checkpoint: checkpointNumber, reason, warning }),
  resized: shape.record({
    ...base,
    missing: shape.integer(0, NODES_MAX),
    reason: shape.optional(reason),
    units: shape.list(unitIndex, NODES_MAX),
    wish: jobId,
    by: shape.optional(shape.peerId),
    fromUnit: shape.optional(unitIndex),
  }),
  activated: shape.record({ ...base, slot: unitIndex }),
  compacted: shape.record({ ...base, keptFrom: eventNumber, snapshot: serviceSnapshot }),
  joining: shape.record({
    ...base,
    slot: shape.optional(unitIndex),
    attempt: attemptNumber,
    nodes: shape.list(shape.peerId, NODES_MAX),
  }),
  joined: shape.record({
    ...base,
    attempt: attemptNumber,
    units: shape.list(unitIndex, NODES_MAX),
    leaseMs: shape.optional(leaseMs),
    unleased: shape.optional(shape.list(unitIndex, NODES_MAX)),
  }),
  moved: shape.record({
    ...base,
    units: shape.list(unitIndex, NODES_MAX),
    reserved: spanShape,
    statement: shape.optional(statement),
  }),
  delayed: shape.record({
    ...base,
    reason,
    silent: shape.optional(shape.record({ unit: unitIndex, sinceMs: wallMs, frozenAtMs: shape.optional(wallMs) })),
  }),
  leased: shape.record({
    ...base,
    units: shape.list(unitIndex, NODES_MAX),
    leaseMs,
    isClosed: shape.optional(shape.boolean),
  }),
  awaited: shape.record({ ...base, job: placedJobId, state: shape.oneOf(...FINAL_STATES, 'running') }),
  updated: shape.record({
    ...base,
    revision: shape.integer(1),
    changes: changesShape,
    by: shape.peerId,
    wish: jobId,
    statement: shape.optional(statement),
  }),
  'key-shared': shape.record({ ...base, wraps: keyWraps }),
  eligible: shape.record(base),
  held: shape.record({ ...base, by: shape.peerId, reason }),
  released: shape.record({ ...base, by: shape.peerId }),
  suspending: shape.record({ ...base, isOn: shape.boolean, by: shape.peerId, reason }),
  suspended: shape.record({ ...base, by: shape.peerId, reason }),
  resumed: shape.record({ ...base, by: shape.peerId }),
  signalled: shape.record({
    ...base,
    by: shape.peerId,
    signal: signalName,
    units: shape.list(unitIndex, NODES_MAX),
  }),
  sent: shape.record({
    ...base,
    name: eventName,
    data: eventData,
    by: shape.optional(shape.peerId),
    fromUnit: shape.optional(unitIndex),
  }),
  'taken-over': shape.record({ ...base, from: shape.peerId, controller: shape.peerId }),
  cancelling: shape.record({ ...base, by: shape.peerId, reason, isForced: shape.optional(shape.boolean) }),
  custody: shape.record({
    ...base,
    worker: shape.peerId,
    node: shape.peerId,
    units: unitSet,
    untilMs: shape.optional(wallMs),
  }),
  fetched: shape.record(base),
  'grants-ended': shape.record(base),
  ended: shape.record({ ...base, state: shape.oneOf(...FINAL_STATES), exitCode: shape.integer(0, 255), reason }),
  elements: shape.record({ ...base, events: shape.list(elementEvent, ELEMENT_EVENTS_COUNT_MAX) }),
  'range-leased': shape.record({ ...base, ...rangeEventFields.leased }),
  'range-returned': shape.record({ ...base, ...rangeEventFields.returned }),
  'range-finished': shape.record({ ...base, ...rangeEventFields.finished }),
})

/** Validates a job event from a peer or from disk, or throws `MESSAGE_MALFORMED`. */
export function parseJobEvent(value: unknown): JobEvent {
  return jobEvent(value, 'event') as JobEvent
}
