import { warningsIn, type FinalState, type JobEvent } from '../model/index.ts'
import type { Notify } from '../jobspec/index.ts'

/** A notification about a job. */
export interface Notice {
  /** The matching entry of `notify.on`: `begin`, `end`, `fail`, `warning` or an event name. */
  readonly event: string
  /** The event's number in the job log. */
  readonly number: number
  readonly atMs: number
  /** The final state, for `end` and `fail`. */
  readonly state?: FinalState
  readonly exitCode?: number
  readonly reason?: string
  /** The data of a user event. `unit` and `element` identify the sender, if it was a program. */
  readonly data?: string
  readonly unit?: number
  readonly element?: number
}

/** The progress of a job's notifications. */
export interface NoticeCursor {
  /** The number of the last event processed. */
  readonly number: number
  readonly hasBegun: boolean
  readonly count: number
}

export const INITIAL_CURSOR: NoticeCursor = { number: 0, hasBegun: false, count: 0 }

/**
 * The maximum number of notifications per job, so that a flapping alert cannot fill a mailbox. The job's end is exempt.
 */
export const NOTICES_COUNT_MAX = 100

/** Returns the notifications for the next log event, and the advanced cursor. */
export function noticesIn(
  event: JobEvent,
  { on }: Notify,
  cursor: NoticeCursor,
): { notices: readonly Notice[]; cursor: NoticeCursor } {
  const { number, atMs } = event
  const happened = event.type === 'elements' ? event.events : [{ event, element: undefined }]
  const notices: Notice[] = []
  let { hasBegun } = cursor
  for (const { event: one, element } of happened) {
    if (one.type === 'placed' && !hasBegun) {
      hasBegun = true
      if (on.includes('begin')) notices.push({ event: 'begin', number, atMs })
    }
    for (const reason of on.includes('warning') ? warningsIn(one) : [])
      notices.push({ event: 'warning', number, atMs, reason, ...(element !== undefined && { element }) })
    if (one.type === 'sent' && on.includes(one.name)) {
      const { name, data, fromUnit: unit } = one
      const from = { ...(unit !== undefined && { unit }), ...(element !== undefined && { element }) }
      notices.push({ event: name, number, atMs, data, ...from })
    }
  }
  const left = notices.slice(0, Math.max(0, NOTICES_COUNT_MAX - cursor.count))
  if (event.type === 'ended') {
    const { state, exitCode, reason } = event
    const name = state !== 'done' && on.includes('fail') ? 'fail' : 'end'
    if (on.includes(name)) left.push({ event: name, number, atMs, state, exitCode, reason })
  }
  return { notices: left, cursor: { number, hasBegun, count: cursor.count + left.length } }
}
