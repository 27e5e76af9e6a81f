import { shape, type CallWire } from '../../../overlay/index.ts'
import {
  eventData,
  eventName,
  eventNumber,
  EVENTS_COUNT_MAX,
  jobId,
  placedJobId,
  REASON_CHARS_MAX,
  signalName,
  unitId,
  unitIndex,
  unitUsage,
  wallMs,
  ELEMENT_INDEX_MAX,
  leaseMs,
  leaseTermsFields,
  unitEndFields,
  sha256,
  statement,
} from '../base/index.ts'
import { CORES_MAX, PRIORITY_MAX, spanShape, TIME_LIMIT_MS_MAX, gpuRequest, changedLimit } from '../jobspec/index.ts'
import { checkpointNumber, ROUND_STEPS, replicas } from './checkpoints.ts'
import { REPLICAS_COUNT_MAX, delegationShape } from './delegation.ts'
import { keyWrap } from './sealed.ts'
import { readSize } from './size.ts'
import { assignmentFields, laterUnitEvents, peerListFields, type UnitEvent } from './unit-log.ts'
import { KEPT_COUNT_MAX, usageRecord } from './usage-record.ts'
import { RANGE_COUNT_MAX, rangeIndexes, SESSION_RANGES_MAX, SYNCED_COUNT_MAX } from './ranges.ts'
import { custodyReplies, custodyRequests } from './custody-messages.ts'
import { copyHealth, copyPermit } from './copy-permit.ts'

/**
 * The requests between controllers and workers. A controller asks a worker to `hold` resources (in memory, with a
 * timeout), to `confirm` a unit (on disk), and to `start` or `stop` it. On a busy worker a job can `wait` in the queue
 * until it gets an `offer` or decides to `leave`. Workers push a `unit-report`, and controllers can poll `unit-events`.
 * A new controller announces itself with `govern`. Any request may be duplicated or delayed, so each names the exact
 * unit and attempt.
 *
 * The wire format has terms of its own: `home` is the origin, `mandate` a delegation, `holders` the job log replicas,
 * `keepers` the checkpoint replicas, `room` the resources to hold, and `wish` a request id.
 */
export type JobRequest = ReturnType<typeof request>
export type JobReply = ReturnType<typeof reply>

/** The longest hold. A longer one tolerates slower placement, but lets a dead controller block the node for longer. */
export const HOLD_MS_MAX = 60_000

/** The maximum message size. The largest message is an assignment, with 1,000 peer ids and a signed submission. */
const MESSAGE_BYTES_MAX = 256 * 1024

/** The maximum number of leases in one renewal. A worker with more units of one origin sends several requests. */
export const RENEWED_COUNT_MAX = 1_000
/** The most jobs that one request takes out of a queue. */
export const LEAVING_COUNT_MAX = 256

/** The upper limit for a queue entry's lifetime without a refresh, and for `notBeforeInMs`. */
export const WAIT_MS_MAX = 24 * 3_600_000
/** A controller's reason for declining a `unit-preempt` with `pause`. Do not reword it: workers compare it. */
export const BETTER_OFF_WAITING = 'the job is better off waiting for the pause to end'

/** A unit event as sent to the controller. It omits the order, which the controller can derive. */
export type ReportedEvent = ReturnType<typeof reportedEvent>

const reason = shape.text(REASON_CHARS_MAX)

const reportedEvent = shape.union({
  confirmed: shape.record({ number: eventNumber, atMs: wallMs }),
  ...laterUnitEvents,
})

/** Strips the order from a unit event. */
export function toReportedEvent(event: Exclude<UnitEvent, { type: 'retimed' }>): ReportedEvent {
  return event.type === 'confirmed' ? { type: event.type, number: event.number, atMs: event.atMs } : event
}

/**
 * The properties that rank a unit in a node's queue. The owner, priority and time limit must match the signed job, or
 * confirmation fails. `gangSinceMs` comes from the controller's clock, so it is equal on all nodes.
 */
const claim = shape.record({
  owner: shape.peerId,
  priority: shape.integer(-PRIORITY_MAX, PRIORITY_MAX),
  limitMs: shape.optional(shape.integer(1, TIME_LIMIT_MS_MAX)),
  waitedMs: shape.integer(),
  gangSinceMs: shape.optional(wallMs),
})
export type Claim = ReturnType<typeof claim>

/** A position in a node's queue, with estimates of when resources will be free and when the unit will start. */
export const queuePlace = shape.record({
  aheadCount: shape.integer(),
  startInMs: shape.optional(shape.integer()),
  roomInMs: shape.optional(shape.integer()),
  isGuess: shape.boolean,
  /** When resources will be free if the jobs ahead spread over their queues. Absent if that is a guess. */
  likelyInMs: shape.optional(shape.integer()),
})
export type QueuePlace = ReturnType<typeof queuePlace>

/** A controller's proof of leadership. */
const right = { epoch: shape.integer(1), mandate: shape.optional(delegationShape) } as const

const unitEvents = shape.list(reportedEvent, EVENTS_COUNT_MAX)

const need = {
  cores: shape.integer(1, CORES_MAX),
  memoryBytes: shape.integer(),
  gpus: shape.optional(gpuRequest),
  exclusive: shape.optional(shape.boolean),
} as const

/**
 * The resources to hold, and for how long. A request without a claim ranks last. `reserved` holds them for a future
 * period, and `reservation` takes them from an existing reservation.
 */
const holdFields = {
  ...need,
  holdMs: shape.integer(1, HOLD_MS_MAX),
  claim: shape.optional(claim),
  reserved: shape.optional(spanShape),
  reservation: shape.optional(jobId),
} as const

const elements = shape.list(shape.integer(0, ELEMENT_INDEX_MAX), RANGE_COUNT_MAX)
const ofSession = { home: shape.peerId, jobId, session: shape.integer() } as const

const request = shape.union({
  /**
   * Holds resources, or restarts the unit's hold. Replies `held`, or `refused` if they are in use or queued jobs go
   * first.
   */
  hold: shape.record({ unitId, ...holdFields }),
  /** Asks for the earliest time at which a reservation of this size and length fits. Replies `free-from`. */
  'when-free': shape.record({ jobId, ...need, owner: shape.peerId, reserved: spanShape }),
  /** Queues a job, or refreshes its entry without changing its position. Replies `waiting` or `refused`. */
  wait: shape.record({
    jobId: placedJobId,
    ...need,
    claim,
    /** The lifetime of the entry. The controller refreshes it well before it expires. */
    forMs: shape.integer(1, WAIT_MS_MAX),
    /** The time until the gang's other nodes are expected to be ready. */
    notBeforeInMs: shape.optional(shape.integer(0, WAIT_MS_MAX)),
    /** Asks for offers without a backfill reservation or an estimate. */
    isStandby: shape.optional(shape.boolean),
    /** A later revision of the job replaces the entry's terms, and keeps its age. */
    revision: shape.optional(shape.integer(1)),
    /** The chance that the job starts on this node, of all where it waits. It affects only forecasts. */
    chancePercent: shape.integer(1, 100),
  }),
  /** Removes a job, and any `others`, from the queue. Replies `noted`. */
  leave: shape.record({ jobId: placedJobId, others: shape.optional(shape.list(placedJobId, LEAVING_COUNT_MAX)) }),
  /**
   * Tells a controller that its queued job can start. Replies `noted`, or `given-up` if the job no longer waits there.
   * `isInTurn` marks a gang that is not merely backfilling an earlier gang's resources.
   * `isWithdrawn` takes an offer back, and is sent only if the `wait` had `isStandby`, whether true or false.
   */
  offer: shape.record({
    jobId: placedJobId,
    isInTurn: shape.optional(shape.boolean),
    isWithdrawn: shape.optional(shape.boolean),
  }),
  /** Offers to preempt other units for a queued job. Replies `noted` to accept, `refused` or `given-up`. */
  'could-preempt': shape.record({ jobId: placedJobId }),
  /**
   * Confirms a held unit. Replies `confirmed` or `refused`. With `room`, the worker first takes the hold and releases
   * it on failure, and replies `given-up` if the unit has already ended.
   */
  confirm: shape.record({ ...assignmentFields, room: shape.optional(shape.record(holdFields)) }),
  /** Starts a unit. Replies `noted`, or `refused` if it is not confirmed or was stopped. A standby needs `isActive` to run. */
  start: shape.record({ unitId, isActive: shape.optional(shape.boolean) }),
  /** Asks the controller to vouch for a copy on the sender, or for its use of `volume`. Replies `permit` or `refused`. */
  'sign-permit': shape.record({
    unitId,
    home: shape.peerId,
    volume: shape.optional(shape.text(64)),
    health: shape.optional(copyHealth),
  }),
  /** Asks a worker to prove that it runs a copy. Any node may ask. Replies `permit` or `refused`. */
  'show-permit': shape.record({ unitId }),
  /**
   * Releases a held or confirmed unit, or stops a running one. Replies `noted`. With `isOnlyHeld`, a confirmed unit is
   * left alone, because the request is a late one from an earlier try.
   */
  stop: shape.record({ unitId, reason, isOnlyHeld: shape.optional(shape.boolean) }),
  /** Updates a unit's peer list. Replies `noted` once its programs can read it, or `refused` while it is starting. */
  regroup: shape.record({ unitId, asOf: eventNumber, ...peerListFields }),
  /**
   * Suspends or resumes a unit, as the log says at event `asOf`. Replies `noted` when done or if it has ended, or `refused` while
   * it is starting.
   */
  suspend: shape.record({ unitId, isOn: shape.boolean, asOf: shape.optional(eventNumber) }),
  /** Accepts the time limit in a signed update tentatively. Replies `noted` once that is on disk, or `refused`. */
  'prepare-limit': shape.record({ unitId, update: statement }),
  /** Says that a tentative time limit is decided. Replies `noted` once the outcome is applied, or `refused`. */
  'settle-limit': shape.record({ unitId }),
  /** Asks the controller for a unit's time limit. Replies `limit`, `given-up`, or `refused` during an update. */
  'unit-limit': shape.record({ unitId, home: shape.peerId }),
  /** Signals a unit, once per request id. Replies `noted` after delivery, or `refused` if it is not running. */
  signal: shape.record({ unitId, signal: signalName, wish: jobId }),
  /**
   * Saves a running or exited unit's sandbox to `keepers`, for the future unit with index `place`. Replies `saving`
   * until a majority has it, then `saved`, or `refused` on failure. With `changes`, only the files that the unit wrote
   * are saved, during its attempt (`periodic`) or after it (`final`). With `step`, `saved` means that this step of a
   * gang's checkpoint is done, and `abort` gives the checkpoint up.
   */
  save: shape.record({
    unitId,
    checkpoint: checkpointNumber,
    place: unitIndex,
    keepers: replicas,
    changes: shape.optional(shape.oneOf('periodic', 'final')),
    step: shape.optional(shape.oneOf(...ROUND_STEPS, 'abort')),
    /** Whether the attempt ends with this checkpoint, so that `store` does not thaw the unit. */
    staysFrozen: shape.optional(shape.boolean),
  }),
  /** Reads a unit's log. Replies `events`, or fails with `UNIT_NOT_FOUND`. */
  'unit-events': shape.record({ unitId, from: eventNumber }),
  /**
   * Reports unit events, and a finished unit's usage record, to the controller. Replies `noted` once both are stored,
   * or `given-up` if the unit must stop.
   */
  'unit-report': shape.record({
    unitId,
    home: shape.peerId,
    events: unitEvents,
    record: shape.optional(usageRecord),
  }),
  /** Sends a usage sample to the controller. Replies `noted`. It is never retried. */
  'unit-sample': shape.record({ unitId, home: shape.peerId, usage: unitUsage }),
  /** Copies usage records from a controller to a replica. Replies `noted` once they are on disk. */
  'keep-usage': shape.record({ mandate: delegationShape, records: shape.list(usageRecord, KEPT_COUNT_MAX) }),
  /** Sends a program's event to the controller, which logs it once per request id. Replies `noted` or `refused`. */
  'unit-event': shape.record({ unitId, home: shape.peerId, name: eventName, data: eventData, wish: jobId }),
  /** Asks the controller to resize the job on behalf of a program. Replies `noted` or `refused`. */
  'unit-resize': shape.record({ unitId, home: shape.peerId, size: readSize, wish: jobId }),
  /** Asks the controller to migrate the job off a draining node. Replies `noted` or `refused`. */
  'unit-move': shape.record({ unitId, home: shape.peerId, reason }),
  /** Asks the controller to preempt the job for one of higher priority. Replies `noted` or `refused`. */
  'unit-preempt': shape.record({
    unitId,
    home: shape.peerId,
    reason,
    isRequeue: shape.optional(shape.boolean),
    /** Set if the unit may wait out a pause instead: the expected wait, and its run time. */
    pause: shape.optional(
      shape.record({ waitMs: shape.integer(), workMs: shape.integer(), isStarved: shape.optional(shape.boolean) }),
    ),
  }),
  /** Asks the controller to renew leases. Replies `renewed`. The new leases count from when the request was sent. */
  renew: shape.record({ home: shape.peerId, units: shape.list(unitId, RENEWED_COUNT_MAX) }),
  /**
   * Reports the results of leased array elements, renews the session's ranges and asks for `wantedCount` more elements.
   * `pendingCount` have not started, and `atMs` is the worker's time. Replies `ranges` once the results and their usage
   * records are stored, or `given-up`. It is sent only after a `confirm` with `offersRanges`.
   */
  'range-sync': shape.record({
    ...ofSession,
    atMs: wallMs,
    results: shape.list(shape.record({ record: usageRecord, empty: unitEndFields.empty }), SYNCED_COUNT_MAX),
    /** Further results, in packed usage records. */
    packed: shape.list(usageRecord, SYNCED_COUNT_MAX),
    pendingCount: shape.integer(),
    wantedCount: shape.integer(0, RANGE_COUNT_MAX),
    isLast: shape.boolean,
    frozenMsMax: leaseTermsFields.frozenMsMax,
    /** The revision with which the session runs an updated array. */
    revision: shape.optional(shape.integer(1)),
    /** How many elements the session may be running at once, and would like to. */
    slots: shape.record({ heldCount: shape.integer(), wantedCount: shape.integer() }),
  }),
  /** Forbids a worker to start these elements of a range from now on. Replies `recalled`. */
  'range-recall': shape.record({ ...ofSession, range: eventNumber, indexes: rangeIndexes }),
  /** Announces a new controller to a worker. Replies `noted` once this is on disk. */
  govern: shape.record({ home: shape.peerId, ...right }),
  /**
   * Asks which node controls an origin's jobs. The controller replies `controls`, and another replica replies
   * `holders`. Other nodes fail with `CONTROLLER_SUPERSEDED`.
   */
  'who-controls': shape.record({ home: shape.peerId }),
  /**
   * Asks a node that can read `wrap` to wrap a job's key for `node`. Replies `wrapped`, or `refused` unless that node may
   * read the job as `update` leaves it, or the owner's signed `reading` names it.
   */
  'wrap-key': shape.record({
    statement,
    update: shape.optional(statement),
    reading: shape.optional(statement),
    wrap: keyWrap,
    node: shape.peerId,
  }),
  /** Asks whether a node controls or stores a job. Replies `has` or `refused`. */
  'who-has': shape.record({ jobId: placedJobId }),
  ...custodyRequests,
})

const reply = shape.union({
  ...custodyReplies,
  has: shape.record({ isController: shape.boolean }),
  permit: shape.record({ permit: copyPermit }),
  wrapped: shape.record({ wrap: keyWrap }),
  held: shape.record({}),
  /** `isNew` means that the job was not queued before. `place` is absent until it has been estimated. */
  waiting: shape.record({ isNew: shape.boolean, place: shape.optional(queuePlace) }),
  /** `isLeased` means that the worker will enforce the requested lease. */
  confirmed: shape.record({
    isLeased: shape.optional(shape.boolean),
    revision: shape.optional(shape.integer(1)),
    ...leaseTermsFields,
  }),
  noted: shape.record({}),
  limit: shape.record({ timeMs: changedLimit }),
  saving: shape.record({}),
  saved: shape.record({
    bytes: shape.integer(),
    snapshot: shape.optional(sha256),
    /** The keepers that were asked, which an earlier controller may have chosen. */
    keepers: shape.optional(replicas),
    note: shape.optional(reason),
  }),
  /** `quota` is the size of a unit that got no quota grant, with GPUs in thousandths. */
  refused: shape.record({
    reason,
    quota: shape.optional(shape.record({ cores: need.cores, gpus: shape.integer(0, 2 ** 32) })),
  }),
  /** The earliest start, with the reason if it is later than requested. Without `atMs` there is none. */
  'free-from': shape.record({ atMs: shape.optional(wallMs), reason: shape.optional(reason) }),
  'given-up': shape.record({ reason }),
  events: shape.record({ events: unitEvents }),
  controls: shape.record(right),
  holders: shape.record({ holders: shape.list(shape.peerId, REPLICAS_COUNT_MAX) }),
  /**
   * Lists all that a session holds. The results of `unrecorded` need a `unit-report` each. Without `hasMore`, the session
   * will get no further elements.
   */
  ranges: shape.record({
    ranges: shape.list(shape.record({ id: eventNumber, leaseMs, indexes: rangeIndexes }), SESSION_RANGES_MAX),
    unrecorded: shape.list(unitId, SYNCED_COUNT_MAX),
    hasMore: shape.boolean,
    /** The session's part of the array's concurrency limit. */
    slotsCount: shape.optional(shape.integer()),
  }),
  /** Lists the recalled elements that have started already, and those among them whose process is running. */
  recalled: shape.record({ started: elements, running: elements }),
  /**
   * All leases were renewed except those of the `unwanted` units, which must stop. Those in `extended` last longer than
   * their orders say.
   */
  renewed: shape.record({
    unwanted: shape.list(unitId, RENEWED_COUNT_MAX),
    extended: shape.optional(shape.list(shape.record({ unitId, leaseMs }), RENEWED_COUNT_MAX)),
  }),
})

export const jobWire: CallWire<JobRequest, JobReply> = {
  id: '/roost/aem/1',
  messageBytesMax: MESSAGE_BYTES_MAX,
  parseRequest: (value) => request(value, 'request'),
  parseReply: (value) => reply(value, 'reply'),
}

/** Asks a node which place a unit would get in its queue. */
export const placeQuery = shape.record({ ...need, claim })
