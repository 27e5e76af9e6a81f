import { shape, type PeerId, type Plain } from '../../../overlay/index.ts'
import {
  attemptNumber,
  ELEMENT_INDEX_MAX,
  eventData,
  eventName,
  eventNumber,
  jobId,
  leaseMs,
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
import { spanShape, type Span } from '../spec/index.ts'
import { CHECKPOINT_SEQUELS, checkpointNumber, replicas, type CheckpointSequel } from './checkpoints.ts'

/**
 * A job is its log. Everything that ever happened to it is an event, numbered from 1 without gaps, on the disk of its controller before
 * anything is done about it; the state is derived (`job-view.ts`). Who watches reads the same log from a cursor.
 *
 * One attempt to place a job is `matched` (nodes chosen and held; each is now asked to confirm), then either `placed` (all have confirmed:
 * it starts whole, come what may) or `queued` again (not all have: every one is told to let go). A crash between the two is a `queued`. Of a single unit both are
 * written at once.
 * A placed attempt that fails and may be repeated is `retrying` until nothing of it runs any more, and then `queued` too.
 *
 * A job that runs may be `resized`. More units come in the same steps as the first: `joining`, then `joined` or `delayed`.
 */
export type JobEvent = JobEventPayload & {
  /** From 1, no gaps. */
  readonly number: number
  /** Unix time in milliseconds as the controller's clock said; for people only. */
  readonly atMs: number
}

/** What an event says, before it has its number. */
export type JobEventPayload =
  /** The job is accepted. `body` is what the user signed, `statement` the signed whole: what nodes ask to see, and nobody else does. */
  | {
      readonly type: 'submitted'
      readonly jobId: JobId
      readonly owner: string
      readonly controller: PeerId
      readonly body: Plain
      readonly statement?: NonNullable<Plain>
    }
  /** It waits for nodes. Ends the attempt that was under way, if one was. */
  | { readonly type: 'queued'; readonly reason: string }
  /** `nodes` is the node of each unit, by index. */
  | { readonly type: 'matched'; readonly attempt: number; readonly nodes: readonly PeerId[] }
  /** With `leaseMs` units run under a lease of that length, all but `unleased`. */
  | {
      readonly type: 'placed'
      readonly attempt: number
      readonly leaseMs?: number
      readonly unleased?: readonly number[]
    }
  | { readonly type: 'unit-started'; readonly unit: number; readonly node: PeerId; readonly attempt: number }
  | ({ readonly type: 'unit-exited'; readonly unit: number; readonly node: PeerId; readonly attempt: number } & UnitEnd)
  /** What a running unit has used so far, where the job asks for that. */
  | {
      readonly type: 'sampled'
      readonly unit: number
      readonly node: PeerId
      readonly attempt: number
      readonly usage: UnitUsage
    }
  /** Nobody knows what became of it: its node is gone, or has no record of it. */
  | {
      readonly type: 'unit-lost'
      readonly unit: number
      readonly node: PeerId
      readonly attempt: number
      readonly reason: string
    }
  /** A lost unit whose node came back with it while the job still went on. */
  | {
      readonly type: 'unit-found'
      readonly unit: number
      readonly node: PeerId
      readonly attempt: number
      readonly reason: string
    }
  /**
   * The attempt is given up, and the job is to begin anew: what still runs of it is stopped. When all is over it is `queued`. With `checkpoint` its owner wants that,
   * and it begins with that one.
   */
  | {
      readonly type: 'retrying'
      readonly attempt: number
      readonly cause: RetryCause
      readonly reason: string
      readonly checkpoint?: number
    }
  /** The sandboxes of all units are to be saved; what follows then is its `sequel`. `by` where its owner wants it. */
  | {
      readonly type: 'checkpointing'
      readonly checkpoint: number
      readonly reason: string
      readonly sequel?: CheckpointSequel
      readonly to?: PeerId
      readonly by?: string
    }
  /** All of them are, with most of the `keepers`. Where it has a sequel this is the end of the attempt, as `retrying` is. */
  | {
      readonly type: 'checkpointed'
      readonly checkpoint: number
      readonly unitsCount: number
      readonly bytes: number
      readonly keepers: readonly PeerId[]
    }
  /** Not all of them could be: none counts, and the job goes on. */
  | { readonly type: 'checkpoint-failed'; readonly checkpoint: number; readonly reason: string }
  /**
   * It is to have another size: without `units`, and with `missing` more than it has then. By its owner, `by`, or a program in one of its units;
   * `wish` names what was asked for, since that may be asked twice.
   */
  | {
      readonly type: 'resized'
      readonly missing: number
      readonly units: readonly number[]
      readonly wish: JobId
      readonly by?: string
      readonly fromUnit?: number
    }
  /** Nodes have room for more units, which get the next indexes, and are asked to confirm. */
  | { readonly type: 'joining'; readonly attempt: number; readonly nodes: readonly PeerId[] }
  /** Of these `units` have confirmed, and start; the others never will. Leases as in `placed`. */
  | {
      readonly type: 'joined'
      readonly attempt: number
      readonly units: readonly number[]
      readonly leaseMs?: number
      readonly unleased?: readonly number[]
    }
  /** A reservation has another time: these units stand for it, and the others are given back. `statement` is what its owner has signed for that. */
  | {
      readonly type: 'moved'
      readonly units: readonly number[]
      readonly reserved: Span
      readonly statement?: NonNullable<Plain>
    }
  /** Why more units are not to be had yet. None of those that are `joining` does. */
  | { readonly type: 'delayed'; readonly reason: string }
  /** A job that this one comes after has ended. */
  | { readonly type: 'awaited'; readonly job: JobId; readonly state: FinalState }
  /** Its owner, `by`, keeps it from looking for nodes, until it is `released`. */
  | { readonly type: 'held'; readonly by: string; readonly reason: string }
  | { readonly type: 'released'; readonly by: string }
  /** Its owner has its units stand still, until it is `resumed`. */
  | { readonly type: 'suspended'; readonly by: string; readonly reason: string }
  | { readonly type: 'resumed'; readonly by: string }
  /** Its owner has sent a signal to these units, and their nodes have passed it on. */
  | { readonly type: 'signalled'; readonly by: string; readonly signal: string; readonly units: readonly number[] }
  /** Something that its owner, `by`, or a program in one of its units has to say to whoever listens. */
  | {
      readonly type: 'sent'
      readonly name: string
      readonly data: string
      readonly by?: string
      readonly fromUnit?: number
    }
  /** Another node controls it from here on. */
  | { readonly type: 'taken-over'; readonly from: PeerId; readonly controller: PeerId }
  /** From here on the job only winds down. `by` is the user's key id. */
  | { readonly type: 'cancelling'; readonly by: string; readonly reason: string }
  /** The last event of every job. */
  | { readonly type: 'ended'; readonly state: FinalState; readonly exitCode: number; readonly reason: string }
  /** What happened to elements of an array, written together. */
  | { readonly type: 'elements'; readonly events: readonly ElementEvent[] }

/** An event of one element, numbered within the element; its submission, which is that of the array, has number 1 and is not repeated. */
export type ElementEvent = { readonly element: number; readonly event: JobEvent }

/** Most events of elements in one write. */
export const ELEMENT_EVENTS_COUNT_MAX = 100

/**
 * `node-loss`: a machine, or the way to it, was lost. `exit`: a unit failed by itself. `checkpoint`: nothing has failed; it goes on with what was
 * saved. `preemption`: a node wants its room for a job of a higher priority.
 */
export const RETRY_CAUSES = ['node-loss', 'exit', 'checkpoint', 'preemption'] as const
export type RetryCause = (typeof RETRY_CAUSES)[number]

export const FINAL_STATES = ['done', 'failed', 'cancelled', 'timeout', 'lost'] as const
export type FinalState = (typeof FINAL_STATES)[number]

/** Of these, `staging-out` is a name that no job of this version reaches. */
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

const reason = shape.text(REASON_CHARS_MAX)
const base = { number: eventNumber, atMs: wallMs }
const ofUnit = { ...base, unit: unitIndex, node: shape.peerId, attempt: attemptNumber }

const elementEvent = shape.record({
  element: shape.integer(0, ELEMENT_INDEX_MAX),
  event: (value: unknown, path: string): JobEvent => {
    const event = jobEvent(value, path) as JobEvent
    if (event.type === 'submitted' || event.type === 'elements') throw shape.malformed(path, 'an event of an element')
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
  }),
  queued: shape.record({ ...base, reason }),
  matched: shape.record({ ...base, attempt: attemptNumber, nodes: shape.list(shape.peerId, NODES_MAX) }),
  placed: shape.record({
    ...base,
    attempt: attemptNumber,
    leaseMs: shape.optional(leaseMs),
    unleased: shape.optional(shape.list(unitIndex, NODES_MAX)),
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
  }),
  'checkpoint-failed': shape.record({ ...base, checkpoint: checkpointNumber, reason }),
  resized: shape.record({
    ...base,
    missing: shape.integer(0, NODES_MAX),
    units: shape.list(unitIndex, NODES_MAX),
    wish: jobId,
    by: shape.optional(shape.peerId),
    fromUnit: shape.optional(unitIndex),
  }),
  joining: shape.record({ ...base, attempt: attemptNumber, nodes: shape.list(shape.peerId, NODES_MAX) }),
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
  delayed: shape.record({ ...base, reason }),
  awaited: shape.record({ ...base, job: jobId, state: shape.oneOf(...FINAL_STATES) }),
  held: shape.record({ ...base, by: shape.peerId, reason }),
  released: shape.record({ ...base, by: shape.peerId }),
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
  cancelling: shape.record({ ...base, by: shape.peerId, reason }),
  ended: shape.record({ ...base, state: shape.oneOf(...FINAL_STATES), exitCode: shape.integer(0, 255), reason }),
  elements: shape.record({ ...base, events: shape.list(elementEvent, ELEMENT_EVENTS_COUNT_MAX) }),
})

/** The only way in for an event from a peer or a disk: the event, or `MESSAGE_MALFORMED`. */
export function parseJobEvent(value: unknown): JobEvent {
  return jobEvent(value, 'event') as JobEvent
}

/**
 * The event as anybody may see it, and as JSON can carry it: without the signed statement, and without what was signed, the job's
 * description, in whose place an empty table stands.
 */
export function publicEvent(event: JobEvent): JobEvent {
  if (event.type !== 'submitted' && event.type !== 'moved') return event
  const { statement: _statement, ...visible } = event
  return visible.type === 'submitted' ? { ...visible, body: {} } : visible
}
