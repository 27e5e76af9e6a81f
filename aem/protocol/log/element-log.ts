import type { Plain } from '../../../overlay/index.ts'
import { APPEND_BYTES_MAX, elementIdOf, plainBytes } from '../base/index.ts'
import {
  ELEMENT_EVENTS_COUNT_MAX,
  EXIT_CODES,
  isFinal,
  elementEventsIn,
  type ElementEvent,
  type JobEvent,
} from '../model/index.ts'
import type { ControlledJob } from './controlled-job.ts'

/**
 * Merges the logs of an array's elements into the array's log. Events that arrive during a write are batched into the
 * next one, so 10,000 elements need few writes (group commit: DeWitt et al., "Implementation Techniques for Main Memory
 * Database Systems", 1984).
 */
export class ElementLog {
  readonly #array: ControlledJob
  #filling: Batch | undefined

  constructor(array: ControlledJob) {
    this.#array = array
  }

  /** Appends an element's events durably. A store error fails the whole batch. */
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

  /** Opens a batch, which collects events until the previous write has finished. */
  #begin(events: ElementEvent[], bytes: number): Promise<void> {
    const batch: Batch = { events, bytes, landed: Promise.resolve() }
    this.#filling = batch
    const appending = this.#array.append((view) => {
      if (this.#filling === batch) this.#filling = undefined
      // The array ended while a waiting element was being cancelled, which ended the element too.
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
 * Returns a function that extracts one element's events from the array's, which must be passed in order from the first.
 * The element counts as submitted when its turn comes. If it never started, it ends with the array.
 */
export function elementReader(element: number): (event: JobEvent) => readonly JobEvent[] {
  let submitted: JobEvent | undefined
  let last: JobEvent | undefined
  const extract = (event: JobEvent): readonly JobEvent[] => {
    if (event.type !== 'ended') return elementEventsIn(event, element).map((one) => one.event)
    if (last?.type === 'ended') return []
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

/** Derives an element's `submitted` event from the array's. */
export function submissionOf(array: JobEvent, { element, atMs }: { element: number; atMs: number }): JobEvent {
  const { keepers: _keepers, ...submitted } = array as JobEvent & { readonly type: 'submitted' }
  return { ...submitted, jobId: elementIdOf(submitted.jobId, element), atMs }
}

/** Extracts one element's log from the array's. */
export function elementEvents(array: readonly JobEvent[], element: number): readonly JobEvent[] {
  return array.flatMap(elementReader(element))
}
