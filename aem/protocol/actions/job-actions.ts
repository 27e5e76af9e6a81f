import { shape } from '../../../overlay/index.ts'
import {
  eventData,
  eventName,
  NODES_MAX,
  placedJobId,
  REASON_CHARS_MAX,
  SIGNAL_NUMBERS,
  signalName,
  unitIndex,
  type JobId,
} from '../base/index.ts'

/** The rules for one job action, and its entry in the API reference. */
export interface JobActionSpec {
  readonly summary: string
  /** The fields of the signed body, in addition to `jobId`. */
  readonly fields: string
  /** What a successful reply guarantees. */
  readonly result: string
  /** Reservations accept this action too. */
  readonly appliesToReservations?: true
  /** An admin may apply this action to any member's job. */
  readonly isOpenToAdmins?: true
  /** On an archived job the action succeeds and changes nothing. Other actions fail with `CONFLICT`. */
  readonly isNoOpWhenArchived?: true
}

const SPECS = {
  cancel: {
    summary: 'Cancel a job',
    fields: 'reason?, force?',
    result: 'Recorded; complete when the job reaches a final state',
    appliesToReservations: true,
    isOpenToAdmins: true,
    isNoOpWhenArchived: true,
  },
  hold: {
    summary: 'Keep a waiting job from being scheduled',
    fields: 'reason?',
    result: 'Recorded',
    isOpenToAdmins: true,
  },
  release: {
    summary: 'Release a held job',
    fields: 'reason?',
    result: 'Recorded',
    isOpenToAdmins: true,
    isNoOpWhenArchived: true,
  },
  suspend: {
    summary: 'Suspend the units of a running job',
    fields: 'reason?',
    result: 'Recorded, and confirmed by every node that runs the job',
  },
  resume: {
    summary: 'Resume a suspended job',
    fields: 'reason?',
    result: 'Recorded, and confirmed by every node that runs the job',
    isNoOpWhenArchived: true,
  },
  signal: { summary: 'Send a signal to running units', fields: 'signal, units?', result: 'Delivered' },
  event: { summary: 'Send an event to the programs of a job', fields: 'name, data?', result: 'Recorded' },
  resize: {
    summary: 'Change the number of units of a running job',
    fields: 'count? | change? | units?',
    result: 'Recorded; complete when the job has no `growth`',
    appliesToReservations: true,
  },
  update: {
    summary: 'Change the time limit of a job, or the resources and priority of a queued one',
    fields: 'revision, changes: { timeMs?, memoryBytes?, cores?, where?, priority?, atOnce? }',
    result: 'Recorded, and accepted by every node that runs the job',
  },
  modify: {
    summary: 'Change the time of a reservation',
    fields: 'reserved: { fromMs, untilMs }',
    result: 'Confirmed by all nodes of the reservation',
    appliesToReservations: true,
  },
  checkpoint: {
    summary: 'Checkpoint a running job',
    fields: 'reason?',
    result: 'Recorded; complete when the checkpoint appears in `checkpoints.kept`',
  },
  migrate: {
    summary: 'Checkpoint a running job and resume it on other nodes',
    fields: 'to?, reason?',
    result: 'Recorded; complete when the job is running again',
  },
  restart: { summary: 'Restart a running job from a checkpoint', fields: 'checkpoint?', result: 'Recorded' },
  requeue: { summary: 'Stop a running job and queue it again', fields: 'reason?', result: 'Recorded' },
} satisfies Record<string, JobActionSpec>

export type JobAction = keyof typeof SPECS

/**
 * Everything that an owner can do to an existing job. Routes, client types, signatures and authorisation all derive from
 * this table. To add an action, add a row here and a method of the same name to `ActionHandler`.
 */
export const JOB_ACTIONS: Readonly<Record<JobAction, JobActionSpec>> = SPECS

/** Returns the name under which a request for this action is signed. */
export function signedNameOf(action: JobAction): string {
  return `job.${action}`
}

const actionBody = shape.record({ jobId: placedJobId, reason: shape.optional(shape.text(REASON_CHARS_MAX)) })

/** Parses the fields that all job actions share, or throws `MESSAGE_MALFORMED`. */
export function readActionBody(value: unknown): { readonly jobId: JobId; readonly reason?: string } {
  return actionBody(value, 'wish')
}

const cancelBody = shape.record({ force: shape.optional(shape.boolean) })

/** Returns whether the signed body of a cancellation declares the job's silent machines dead. */
export function isForcedIn(value: unknown): boolean {
  return cancelBody(value, 'wish').force === true
}

const eventBody = shape.record({ name: eventName, data: shape.optional(eventData) })

/** Parses the signed body of an event request. */
export function readEvent(value: unknown): { readonly name: string; readonly data: string } {
  const { name, data = '' } = eventBody(value, 'wish')
  return { name, data }
}

const signalBody = shape.record({ signal: signalName, units: shape.optional(shape.list(unitIndex, NODES_MAX)) })

/** Parses the signed body of a signal request. Throws `MESSAGE_MALFORMED` for an unknown signal. */
export function readSignal(value: unknown): { readonly signal: string; readonly units?: readonly number[] } {
  const { signal, units } = signalBody(value, 'wish')
  if (!(signal in SIGNAL_NUMBERS)) throw shape.malformed('wish.signal', 'a known signal')
  return { signal, ...(units && { units }) }
}
