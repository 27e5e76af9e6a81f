/**
 * Attributes messages to the operation that caused them, as distributed tracing does. An event inherits the cause of the
 * event whose handler or promise callbacks scheduled it. Protocols see none of this, and it changes no run.
 */
import { KIND } from './queue/rows.ts'

/** Work whose messages are counted, such as a query. */
export interface Operation {
  /** Returns whether the messages and timers that it causes on a wire are part of it. */
  includes(wireId: string): boolean
  /** Counts a request that follows `stepCount` others in sequence. Returns the steps so far, including this one. */
  countRequest(wireId: string, stepCount: number): number
}

/** The nodes whose requests led to an event and have had no reply yet, latest first. */
interface Askers {
  readonly index: number
  readonly earlier: Askers | undefined
}

/** The place of an event in an operation. */
export interface Cause {
  readonly operation: Operation
  readonly askers: Askers | undefined
  readonly stepCount: number
}

/** The payload of an event that has a cause. */
export class Caused {
  readonly cause: Cause
  readonly payload: unknown

  constructor(cause: Cause, payload: unknown) {
    this.cause = cause
    this.payload = payload
  }
}

/**
 * Counts a message, and returns the cause of its arrival. A one-way message is a reply if it goes back to a node whose
 * request led to it, and otherwise a request.
 */
export function causeOfArrival(cause: Cause, kind: number, wireId: string, from: number, to: number): Cause {
  const { operation, askers, stepCount } = cause
  let asker = kind === KIND.request ? undefined : askers
  while (asker !== undefined && asker.index !== to) asker = asker.earlier
  if (asker !== undefined) return { ...cause, askers: asker.earlier }
  if (kind === KIND.reply) return cause
  return { operation, askers: { index: from, earlier: askers }, stepCount: operation.countRequest(wireId, stepCount) }
}
