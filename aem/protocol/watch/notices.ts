import type { FinalState, JobEvent } from '../model/index.ts'
import type { Notify } from '../spec/index.ts'

/** Something that has happened to a job, as whoever is to be told of it hears it. */
export interface Notice {
  /** As what it is asked for: `begin`, `end`, `fail`, or the name of an event. */
  readonly event: string
  /** That of the event in the job's log. */
  readonly number: number
  readonly atMs: number
  /** With its end. */
  readonly state?: FinalState
  readonly exitCode?: number
  readonly reason?: string
  /** With an event that was sent, by which unit and element if by one. */
  readonly data?: string
  readonly unit?: number
  readonly element?: number
}

/** How far a job has told of itself. */
export interface NoticeCursor {
  /** The last event of its log that was looked at. */
  readonly number: number
  readonly hasBegun: boolean
  readonly count: number
}

export const INITIAL_CURSOR: NoticeCursor = { number: 0, hasBegun: false, count: 0 }

/** What one job may tell: an alert that goes off again and again fills nobody's mailbox. Its end is told in any case. */
export const NOTICES_COUNT_MAX = 100

/** What is to be told of the next event of a log, and how far it is told then. */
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
