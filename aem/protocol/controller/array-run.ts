import { elementIdOf, FOLLOW_MS, parseElementId, type JobId } from '../base/index.ts'
import { ElementLog, ControlledJob, submissionOf } from '../log/index.ts'
import {
  countOf,
  EXIT_CODES,
  isFinal,
  outcomeOf,
  positionOf,
  stateAt,
  type ArrayProgress,
  type JobEvent,
  type JobEventPayload,
  type JobView,
} from '../model/index.ts'
import { inBackground, retryForever, type JobContext } from '../ports/index.ts'
import type { ElementCheck } from './element-dependencies.ts'

/** How many elements of one array search for nodes at once. The rest wait at no cost. */
const ELEMENTS_PLACING_MAX = 16

export interface ArrayRunPorts {
  readonly context: JobContext
  /** Runs an element to completion, like an ordinary job. */
  readonly drive: (element: ControlledJob) => Promise<void>
}

/**
 * Runs a job array. Elements start in index order, and each is placed and monitored like an ordinary job. Their events
 * go into the array's log (`ElementLog`), from which a new controller can resume. An inactive element takes one byte of
 * state.
 */
export class ArrayRun {
  readonly #array: ControlledJob
  readonly #ports: ArrayRunPorts
  readonly #log: ElementLog
  readonly #active = new Map<JobId, ControlledJob>()
  readonly #driven = new WeakSet<ControlledJob>()
  readonly #first: JobEvent
  /** All elements before this position have been started. */
  #nextPosition = 0

  /** Restores the active elements from `log`, the array's events so far. */
  constructor(array: ControlledJob, log: readonly JobEvent[], ports: ArrayRunPorts) {
    this.#array = array
    this.#ports = ports
    this.#log = new ElementLog(array)
    this.#first = log[0]!
    for (const [element, events] of unfinished(log)) this.#keep(element, events)
  }

  /** The elements that have been started and have not ended. */
  get active(): Iterable<ControlledJob> {
    return this.#active.values()
  }

  element(id: JobId): ControlledJob | undefined {
    return this.#active.get(id)
  }

  /** Cancels an active or waiting element. Returns undefined if it does not exist or has ended. */
  async cancel(id: JobId, cancelling: Cancelling): Promise<JobView | undefined> {
    const active = this.#active.get(id)
    const { element } = parseElementId(id)!
    const position = positionOf(this.#progress, element)
    if (!active && (position === undefined || stateAt(this.#progress, position) !== 'queued')) return undefined
    const record = active ?? this.#keep(element, [])
    try {
      await record.append((view) => cancelled(view, cancelling))
    } catch (thrown) {
      if (!active) this.#putBack(id, position!)
      throw thrown
    }
    record.wakeAll()
    this.#drive(record)
    return record.view
  }

  /** Starts elements until the array has ended. With `check`, an element that has to wait is overtaken. */
  async run(check?: ElementCheck): Promise<void> {
    for (const element of this.#active.values()) this.#drive(element)
    while (!isFinal(this.#array.view.state)) {
      if (this.#array.view.cancelling) await this.#cancelActive()
      else if (!this.#array.view.held) this.#beginSome(check)
      const hasEnded =
        this.#active.size === 0 &&
        (await retryForever(this.#ports.context, this.#array.id, () => this.#array.append(ending)))
      if (!hasEnded) await this.#array.placing.wait(FOLLOW_MS)
    }
  }

  get #progress(): ArrayProgress {
    return this.#array.view.array!
  }

  /** Starts as many elements as the concurrency limits allow. */
  #beginSome(check: ElementCheck | undefined): void {
    const { atOnce = Infinity } = this.#array.view.description.array!
    let placingCount = 0
    for (const { view } of this.#active.values()) if (view.placement !== 'placed') placingCount++
    for (let position = this.#nextPosition; position < this.#progress.indexes.length; position++) {
      if (placingCount >= ELEMENTS_PLACING_MAX || this.#active.size >= atOnce) return
      const element = this.#progress.indexes[position]!
      if (stateAt(this.#progress, position) === 'queued' && !this.#active.has(elementIdOf(this.#array.id, element))) {
        const verdict = check?.(element) ?? 'ready'
        if (verdict === 'waiting') continue
        if (verdict === 'ready') this.#drive(this.#keep(element, []))
        else this.#endUnstarted(this.#keep(element, []), verdict.reason)
        placingCount++
      }
      if (position === this.#nextPosition) this.#nextPosition++
    }
  }

  #endUnstarted(element: ControlledJob, reason: string): void {
    const { context } = this.#ports
    const event = { type: 'ended', state: 'cancelled', exitCode: EXIT_CODES.neverStarted, reason } as const
    const append = (): Promise<unknown> => element.append((view) => (isFinal(view.state) ? undefined : event))
    inBackground(context, element.id, retryForever(context, element.id, append))
  }

  async #cancelActive(): Promise<void> {
    const { cancelling } = this.#array.view
    const cancel = async (element: ControlledJob): Promise<void> => {
      const isNew = await retryForever(this.#ports.context, element.id, () =>
        element.append((view) => cancelled(view, cancelling!)),
      )
      if (isNew) element.wakeAll()
    }
    await Promise.all([...this.#active.values()].map(cancel))
  }

  /** Returns an element to the waiting state after a failed cancellation. */
  #putBack(id: JobId, position: number): void {
    this.#active.delete(id)
    this.#nextPosition = Math.min(this.#nextPosition, position)
    this.#array.placing.wake()
  }

  #drive(element: ControlledJob): void {
    if (this.#driven.has(element)) return
    this.#driven.add(element)
    inBackground(this.#ports.context, element.id, this.#ports.drive(element))
  }

  #keep(element: number, events: readonly JobEvent[]): ControlledJob {
    const { runtime, sleep } = this.#ports.context
    const id = elementIdOf(this.#array.id, element)
    const onEvent = ({ type }: JobEvent): void => {
      if (type === 'ended') this.#active.delete(id)
      if (type === 'ended' || type === 'placed') this.#array.placing.wake()
    }
    const store = { append: (_id: JobId, appended: readonly JobEvent[]) => this.#log.append(element, appended) }
    const atMs = events[0]?.atMs ?? Math.floor(runtime.wallMs)
    const submitted = submissionOf(this.#first, { element, atMs })
    const record = new ControlledJob([submitted, ...events], { store, runtime, sleep, onEvent })
    this.#active.set(id, record)
    return record
  }
}

type Cancelling = NonNullable<JobView['cancelling']>

function cancelled(view: JobView, { by, reason }: Cancelling): JobEventPayload | undefined {
  return isFinal(view.state) || view.cancelling ? undefined : { type: 'cancelling', by, reason }
}

/** Returns the events of each element that has been started and has not ended. */
function unfinished(log: readonly JobEvent[]): ReadonlyMap<number, readonly JobEvent[]> {
  const found = new Map<number, JobEvent[]>()
  for (const entry of log) {
    if (entry.type !== 'elements') continue
    for (const { element, event } of entry.events) {
      if (event.type === 'ended') found.delete(element)
      else if (found.has(element)) found.get(element)!.push(event)
      else found.set(element, [event])
    }
  }
  return found
}

/** Returns the final event of an array with no active elements, or undefined if some are still to run. */
function ending(view: JobView): JobEventPayload | undefined {
  const isOver = view.cancelling !== undefined || countOf(view.array!, 'queued') === 0
  return isFinal(view.state) || !isOver ? undefined : { type: 'ended', ...outcomeOf(view) }
}
