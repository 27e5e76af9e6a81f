import type { Plain } from '../../../overlay/index.ts'
import { APPEND_BYTES_MAX, elementIdOf, plainBytes } from '../base/index.ts'
import { ELEMENT_EVENTS_COUNT_MAX, EXIT_CODES, isFinal, type ElementEvent, type JobEvent } from '../model/index.ts'
import type { ControlledJob } from './controlled-job.ts'

/**
 * The log of an array as its elements write it. Each element keeps a log as a single job does; here they become one. What is said while a
 * write is under way goes into the next one together (group commit: DeWitt et al., "Implementation Techniques for Main Memory Database
 * Systems", 1984), so that ten thousand elements cost their array few writes.
 */
export class ElementLog {
  readonly #array: ControlledJob
  #filling: Batch | undefined

  constructor(array: ControlledJob) {
    this.#array = array
  }

  /** Durable when it resolves; fails as the store of the array does, and for all who wrote at the same time. */
  append(element: number, events: readonly JobEvent[]): Promise<void> {
    const entries = events.map((event) => ({ element, event }))
    const bytes = plainBytes(entries as unknown as Plain, APPEND_BYTES_MAX)
    const batch = this.#filling
    const hasSpace =
      batch !== undefined &&
      batch.events.length + entries.length <= ELEMENT_EVENTS_COUNT_MAX &&
      batch.bytes + bytes <= APPEND_BYTES_MAX
    if (!hasSpace) return this.#begin(entries, bytes)
    batch.events.push(...entries)
    batch.bytes += bytes
    return batch.landed
  }

  /** A write that waits for the one before it, and takes along what comes until then. */
  #begin(events: ElementEvent[], bytes: number): Promise<void> {
    const batch: Batch = { events, bytes, landed: Promise.resolve() }
    this.#filling = batch
    const appending = this.#array.append((view) => {
      if (this.#filling === batch) this.#filling = undefined
      // Cancelled before its turn, while the array ended: it has ended with it.
      return isFinal(view.state) ? undefined : { type: 'elements', events: batch.events }
    })
    batch.landed = appending.then(() => undefined)
    return batch.landed
  }
}

interface Batch {
  readonly events: ElementEvent[]
  bytes: number
  landed: Promise<void>
}

/**
 * Picks the events of one element out of those of its array, given from the first one on: its log as that of a single job, which counts as
 * submitted when its turn comes. An element that had not begun when the array ended ended with it.
 */
export function elementReader(element: number): (event: JobEvent) => readonly JobEvent[] {
  let submitted: JobEvent | undefined
  let last: JobEvent | undefined
  const extract = (event: JobEvent): readonly JobEvent[] => {
    if (event.type === 'elements') return event.events.filter((one) => one.element === element).map((one) => one.event)
    if (event.type !== 'ended' || last?.type === 'ended') return []
    const { atMs, reason } = event
    const number = (last?.number ?? 1) + 1
    return [{ type: 'ended', state: 'cancelled', exitCode: EXIT_CODES.cancelled, reason, atMs, number }]
  }
  return (event) => {
    if (event.type === 'submitted') submitted = event
    const events = extract(event)
    const [first] = events
    if (!first) return []
    const isFirst = last === undefined
    last = events.at(-1)
    return isFirst ? [submissionOf(submitted!, { element, atMs: first.atMs }), ...events] : events
  }
}

/** The first event of an element, as that of its array has it. */
export function submissionOf(array: JobEvent, { element, atMs }: { element: number; atMs: number }): JobEvent {
  const submitted = array as JobEvent & { readonly type: 'submitted' }
  return { ...submitted, jobId: elementIdOf(submitted.jobId, element), atMs }
}

/** The log of one element. */
export function elementEvents(array: readonly JobEvent[], element: number): readonly JobEvent[] {
  return array.flatMap(elementReader(element))
}
