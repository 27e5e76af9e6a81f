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
} from '../base/index.ts'
import { CORES_MAX, PRIORITY_MAX, spanShape, TIME_LIMIT_MS_MAX } from '../spec/index.ts'
import { checkpointNumber, replicas } from './checkpoints.ts'
import { REPLICAS_COUNT_MAX, delegationShape } from './delegation.ts'
import { readSize } from './size.ts'
import { assignmentFields, laterUnitEvents, peerListFields, type UnitEvent } from './unit-log.ts'
import { KEPT_COUNT_MAX, usageRecord } from './usage-record.ts'

/**
 * What controllers and nodes say to each other about units. A controller asks a node to `hold` room (in memory, for a time), to
 * `confirm` (on disk, until it is told to start or to stop), to `start`, to `stop`, and reads `unit-events`. Where there is no room it has the job
 * `wait` in the node's queue, until the node makes an `offer`, or it is to `leave`. A node sends its controller `unit-report`; who took over says so with `govern`. Every one may arrive twice, or late: each names the one unit of one attempt that it is about.
 */
export type JobRequest = ReturnType<typeof request>
export type JobReply = ReturnType<typeof reply>

/** How long a hold may be asked for. Longer survives slower placing, but lets a dead controller block the node longer. */
export const HOLD_MS_MAX = 60_000

/** The assignment (a thousand peer ids and a signed statement) is the longest part of any message. */
const MESSAGE_BYTES_MAX = 256 * 1024

/** Units whose leases are renewed in one request; a node that runs more of one home asks more often. */
export const RENEWED_COUNT_MAX = 1_000

/** How long a job may wait at a node without coming again, and how far ahead it may say that the other nodes of its gang will have room. */
export const WAIT_MS_MAX = 24 * 3_600_000

/** An event of a unit's log as it travels: the controller knows the order, it made it. */
export type ReportedEvent = ReturnType<typeof reportedEvent>

const reason = shape.text(REASON_CHARS_MAX)

const reportedEvent = shape.union({
  confirmed: shape.record({ number: eventNumber, atMs: wallMs }),
  ...laterUnitEvents,
})

/** The event without its order. */
export function toReportedEvent(event: UnitEvent): ReportedEvent {
  return event.type === 'confirmed' ? { type: event.type, number: event.number, atMs: event.atMs } : event
}

/**
 * As what a unit waits: by this its turn is decided. Whose it is, its priority and its limit must be what the owner signed, or it is not confirmed.
 * A gang's `gangSinceMs` is by the clock of its controller, and the same at all nodes.
 */
const claim = shape.record({
  owner: shape.peerId,
  priority: shape.integer(-PRIORITY_MAX, PRIORITY_MAX),
  limitMs: shape.optional(shape.integer(1, TIME_LIMIT_MS_MAX)),
  waitedMs: shape.integer(),
  gangSinceMs: shape.optional(wallMs),
})
export type Claim = ReturnType<typeof claim>

/** A place in a node's queue: how many come before it, and when it would start, and have room there, if all went as is known now. */
const queuePlace = shape.record({
  aheadCount: shape.integer(),
  startInMs: shape.optional(shape.integer()),
  roomInMs: shape.optional(shape.integer()),
  isGuess: shape.boolean,
})
export type QueuePlace = ReturnType<typeof queuePlace>

/** By what right somebody controls a home's jobs. */
const right = { epoch: shape.integer(1), mandate: shape.optional(delegationShape) } as const

const unitEvents = shape.list(reportedEvent, EVENTS_COUNT_MAX)

const need = { cores: shape.integer(1, CORES_MAX), memoryBytes: shape.integer() } as const

/**
 * Room that is to be held for a unit, and for how long. Without a claim it comes last. With `reserved` it is room of that time to come; with `reservation` it is
 * that of one.
 */
const room = {
  ...need,
  holdMs: shape.integer(1, HOLD_MS_MAX),
  claim: shape.optional(claim),
  reserved: shape.optional(spanShape),
  reservation: shape.optional(jobId),
} as const

const request = shape.union({
  /** Answered `held` or `refused`: also where there is room, and others wait for it. Again for the same unit: the hold begins anew. */
  hold: shape.record({ unitId, ...room }),
  /** From when on room could be reserved for a unit of this reservation, for as long as it says. Answered `free-from`. */
  'when-free': shape.record({ jobId, ...need, owner: shape.peerId, reserved: spanShape }),
  /** A unit of this job is to wait for room. Answered `waiting` or `refused`. Again for the same job: it keeps its place. */
  wait: shape.record({
    jobId: placedJobId,
    ...need,
    claim,
    /** How long; it comes again long before. */
    forMs: shape.integer(1, WAIT_MS_MAX),
    /** The other nodes of its gang have no room before that. */
    notBeforeInMs: shape.optional(shape.integer(0, WAIT_MS_MAX)),
  }),
  /** It waits no longer. Answered `noted`. */
  leave: shape.record({ jobId: placedJobId }),
  /** To who had the job wait: there is room for a unit of it. Answered `noted`, or `given-up` where it does not wait there any more. */
  offer: shape.record({ jobId: placedJobId }),
  /** To the same: room could be made for it, by stopping others. Answered `noted` where that is wanted here, else `refused`, or `given-up`. */
  'could-preempt': shape.record({ jobId: placedJobId }),
  /**
   * Answered `confirmed` or `refused`; only a unit that is held is confirmed. With `room` that is held first, and let go where it is not; `given-up` where the unit
   * was confirmed before, and is over.
   */
  confirm: shape.record({ ...assignmentFields, room: shape.optional(shape.record(room)) }),
  /** Answered `noted`, or `refused` where the unit is not confirmed here or was stopped. */
  start: shape.record({ unitId }),
  /**
   * Answered `noted`, whatever the unit is doing: held or confirmed, it is let go; running, it is told to end. With `isOnlyHeld` it is about a hold alone: where
   * the unit is confirmed this word is late, and of an earlier try.
   */
  stop: shape.record({ unitId, reason, isOnlyHeld: shape.optional(shape.boolean) }),
  /** To a running unit: which units its job has now, and where. Answered `noted` once its programs can read it, `refused` as long as it only starts. */
  regroup: shape.record({ unitId, asOf: eventNumber, ...peerListFields }),
  /** A running unit is to stand still, or to go on. Answered `noted` once it does, or has ended; `refused` as long as it only starts. */
  suspend: shape.record({ unitId, isOn: shape.boolean }),
  /** Answered `noted` when its processes have the signal, or `refused` where it does not run. `wish` names what its owner signed: where this arrives twice, the signal is passed on once. */
  signal: shape.record({ unitId, signal: signalName, wish: jobId }),
  /**
   * The sandbox of a unit that runs, or has ended, is to be saved with these nodes, for the unit that will have this index. Answered `saving`, and `saved` where it is asked again once most of
   * them have it; `refused` where it could not be.
   */
  save: shape.record({ unitId, checkpoint: checkpointNumber, place: unitIndex, keepers: replicas }),
  /** Answered `events`, or `UNIT_NOT_FOUND`. */
  'unit-events': shape.record({ unitId, from: eventNumber }),
  /** To who controls the home's jobs. Answered `noted` when it is in the job's log, or `given-up`: the unit is to end; and when `record`, which one that has
   * ended has, is in the ledger. Without a home it is the one who is told. */
  'unit-report': shape.record({
    unitId,
    home: shape.optional(shape.peerId),
    events: unitEvents,
    record: shape.optional(usageRecord),
  }),
  /** To who controls the home's jobs: what a running unit has used so far. Answered `noted`; where no answer comes, it is not sent again. */
  'unit-sample': shape.record({ unitId, home: shape.peerId, usage: unitUsage }),
  /** To those who may control the home's jobs later, by who does. Answered `noted` when the records are on the disk. */
  'keep-usage': shape.record({ mandate: delegationShape, records: shape.list(usageRecord, KEPT_COUNT_MAX) }),
  /**
   * To who controls the home's jobs: a program of a unit has sent an event. Answered `noted` when it is in the job's log, or `refused`. `wish` is its own: where this
   * arrives twice, the event is one.
   */
  'unit-event': shape.record({ unitId, home: shape.peerId, name: eventName, data: eventData, wish: jobId }),
  /** The same of the size that the job is to have: more units, fewer, or without some. */
  'unit-resize': shape.record({ unitId, home: shape.peerId, size: readSize, wish: jobId }),
  /** The same by the node of a unit that drains: its job is to go on elsewhere, with what is saved of it. */
  'unit-move': shape.record({ unitId, home: shape.peerId, reason }),
  /** The same by a node that wants its room for a job of a higher priority. */
  'unit-preempt': shape.record({ unitId, home: shape.peerId, reason }),
  /** To who controls the home's jobs, by a node that runs these units. Answered `renewed`: their leases begin anew when this was sent. */
  renew: shape.record({ home: shape.peerId, units: shape.list(unitId, RENEWED_COUNT_MAX) }),
  /** To a node, by who controls the jobs of a home from now on. Answered `noted` once it is on the node's disk. */
  govern: shape.record({ home: shape.peerId, ...right }),
  /** By a node whose controller does not answer. Answered `controls` by who controls the home's jobs, `holders` by who else keeps their board; else `CONTROLLER_SUPERSEDED`. */
  'who-controls': shape.record({ home: shape.peerId }),
  /** To any node. Answered `has` by who controls this job or keeps its log, `refused` by everybody else. */
  'who-has': shape.record({ jobId: placedJobId }),
})

const reply = shape.union({
  has: shape.record({ isController: shape.boolean }),
  held: shape.record({}),
  /** `isNew`: it did not wait there before. Without a place where that is not known yet. */
  waiting: shape.record({ isNew: shape.boolean, place: shape.optional(queuePlace) }),
  /** `isLeased`: the unit will run under the lease that was asked for. */
  confirmed: shape.record({ isLeased: shape.optional(shape.boolean) }),
  noted: shape.record({}),
  saving: shape.record({}),
  saved: shape.record({ bytes: shape.integer() }),
  refused: shape.record({ reason }),
  /** As it was asked for, or the first time after that, and why; without a time never. */
  'free-from': shape.record({ atMs: shape.optional(wallMs), reason: shape.optional(reason) }),
  'given-up': shape.record({ reason }),
  events: shape.record({ events: unitEvents }),
  controls: shape.record(right),
  holders: shape.record({ holders: shape.list(shape.peerId, REPLICAS_COUNT_MAX) }),
  /** All but `unwanted`, which are to end. */
  renewed: shape.record({ unwanted: shape.list(unitId, RENEWED_COUNT_MAX) }),
})

export const jobWire: CallWire<JobRequest, JobReply> = {
  id: '/roost/aem/1',
  messageBytesMax: MESSAGE_BYTES_MAX,
  parseRequest: (value) => request(value, 'request'),
  parseReply: (value) => reply(value, 'reply'),
}
