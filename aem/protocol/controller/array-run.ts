import { elementIdOf, FOLLOW_MS, parseElementId, type JobId } from '../base/index.ts'
import { LISTED_COUNT_MAX } from '../jobspec/index.ts'
import { ElementLog, ControlledJob, submissionOf } from '../log/index.ts'
import {
  countOf,
  EXIT_CODES,
  isFinal,
  outcomeOf,
  positionOf,
  stateAt,
  runningCountOf,
  type ArrayProgress,
  type JobEvent,
  type JobEventPayload,
  type JobView,
} from '../model/index.ts'
import { inBackground, retryForever, type JobContext, type Leadership } from '../ports/index.ts'
import type { ElementCheck } from './element-dependencies.ts'
import type { PeerId } from '../../../overlay/index.ts'
import type { ControllerDependencies } from './controller-ports.ts'
import { cancelled, type Cancelling } from './job-changes.ts'
import { RangeLeases } from './range-leases.ts'
import { RangeRules } from './range-rules.ts'

/** How many elements of one array search for nodes at once. The rest wait at no cost. */
const ELEMENTS_PLACING_MAX = 16
/** While ranges are in use, an element is placed this long after the last one, to find further nodes. */
const SCOUT_GAP_MS = 2_000
/** The gap after a scout that found no further node. A scout costs as much as dozens of leased elements. */
const FUTILE_SCOUT_GAP_MS = 8_000
/** How many elements that wait for another array may be overtaken. Each is checked again on every wake-up. */
const OVERTAKEN_COUNT_MAX = 10_000
/** An array starts no more elements once its log takes about this much memory on each replica. */
const LOG_BYTES_MAX = 512 * 1024 ** 2
const LOG_FULL = "the array's log is full; run the remaining elements with `roost rerun --failed`"

export interface ArrayRunPorts {
  readonly context: JobContext
  readonly controller: ControllerDependencies
  readonly leadership: Leadership
  readonly leaseMs: number
  /** Runs an element to completion, like an ordinary job. */
  readonly drive: (element: ControlledJob) => Promise<void>
}

/**
 * Runs a job array. Elements start in index order, and each is placed and monitored like an ordinary job. Their events
 * go into the array's log (`ElementLog`), from which a new controller can resume. An inactive element takes one byte of
 * state.
 *
 * A node on which an element ends quickly goes on to lease whole ranges (`range-leases.ts`). Ordinary placement then
 * slows to a few *scouts*, and speeds up again for as long as they land on nodes without a range.
 */
export class ArrayRun {
  readonly #array: ControlledJob
  readonly #ports: ArrayRunPorts
  readonly #log: ElementLog
  readonly #active = new Map<JobId, ControlledJob>()
  readonly #driven = new WeakSet<ControlledJob>()
  readonly #first: JobEvent
  readonly #rules: RangeRules
  readonly ranges: RangeLeases
  /** The leased elements that are being recalled in order to be cancelled. */
  readonly #withheld = new Set<number>()
  /** All elements before this position have been started or leased. */
  #nextPosition = 0
  /** How many elements may be placed although ranges are in use. */
  #scoutsCount = 0
  #scoutedMs = -Infinity
  #scoutGapMs = SCOUT_GAP_MS

  /** Restores the active elements from `log`, the array's events so far. */
  constructor(array: ControlledJob, log: readonly JobEvent[], ports: ArrayRunPorts) {
    this.#array = array
    this.#ports = ports
    this.#log = new ElementLog(array)
    this.#first = log[0]!
    const { context, controller, leadership, leaseMs } = ports
    this.#rules = new RangeRules(context, controller, leadership)
    this.ranges = new RangeLeases(array, {
      context,
      leaseMs,
      jobs: controller.jobs,
      blocklist: controller.blocklist,
      mayLease: (node, request) =>
        !isFull(array.view) && !array.isUpdating && this.#rules.mayLease(array.view, node, request),
      activeCount: () => this.#active.size,
      take: (count) => this.#take(count),
      rewind: (element) => this.#rewind(element),
      activate: async (element, placed) => {
        const events = withUpdate(placed, array.view)
        await this.#log.append(element, events)
        this.#drive(this.#keep(element, events))
      },
      onLeft: () => this.#addScouts(),
    })
    for (const [element, events] of unfinished(log)) this.#keep(element, events)
  }

  /** The elements that have been started and have not ended. */
  get active(): Iterable<ControlledJob> {
    return this.#active.values()
  }

  element(id: JobId): ControlledJob | undefined {
    return this.#active.get(id)
  }

  /** Returns whether a begun element must wait, because the array's throttle has been lowered since. */
  isThrottled(element: ControlledJob): boolean {
    const { atOnce = Infinity } = this.#array.view.description.array!
    if (this.#active.size <= atOnce) return false
    const waiting = [...this.active].filter(({ view }) => view.placement !== 'placed')
    const position = waiting.filter(({ isOverLimit }) => !isOverLimit).indexOf(element)
    return this.#active.size - waiting.length + position >= atOnce
  }

  /** Cancels an active or waiting element. Returns undefined if it does not exist or has ended. */
  async cancel(id: JobId, cancelling: Cancelling): Promise<JobView | undefined> {
    const { element } = parseElementId(id)!
    while (this.ranges.has(element)) {
      this.#withheld.add(element)
      await this.ranges.recall(element)
      await this.ranges.adopt(element)
      this.#withheld.delete(element)
    }
    const active = this.#active.get(id)
    const position = positionOf(this.#progress, element)
    if (!active && (position === undefined || stateAt(this.#progress, position) !== 'queued')) return undefined
    const record = active ?? this.#keep(element, [])
    try {
      await record.append((view) => cancelled(view, cancelling))
    } catch (thrown) {
      if (!active) this.#putBack(id, element)
      throw thrown
    }
    record.wakeAll()
    this.#drive(record)
    return record.view
  }

  /** Starts elements until the array has ended. With `check`, an element that has to wait is overtaken. */
  async run(check?: ElementCheck): Promise<void> {
    for (const element of this.#active.values()) this.#drive(element)
    this.ranges.review()
    while (!isFinal(this.#array.view.state)) {
      this.#admitRetries()
      if (this.#array.view.cancelling) await this.#cancelActive()
      else if (!this.#array.view.held && !isFull(this.#array.view)) this.#beginSome(check)
      const hasEnded =
        this.#active.size === 0 &&
        (await retryForever(this.#ports.context, this.#array.id, () => this.#array.append(ending)))
      if (!hasEnded) await this.#array.placing.wait(this.ranges.isInUse ? SCOUT_GAP_MS : FOLLOW_MS)
    }
  }

  get #progress(): ArrayProgress {
    return this.#array.view.array!
  }

  /** The concurrency limit without the slots of range sessions. */
  get #activeCountMax(): number {
    const { atOnce } = this.#array.view.description.array!
    return atOnce === undefined ? Infinity : atOnce - this.ranges.countSlots()
  }

  /** Lets adopted elements be placed again as the concurrency limit allows. A lost range brings many at once. */
  #admitRetries(): void {
    if (!this.#progress.hasLeased) return
    const waiting = [...this.#active.values()].filter(
      ({ isOverLimit, view }) => isOverLimit && view.placement !== 'placed',
    )
    const freeCount = this.#activeCountMax - (this.#active.size - waiting.length)
    for (const element of waiting.slice(0, Math.max(0, freeCount))) {
      element.isOverLimit = false
      element.placing.wake()
    }
  }

  /** Starts as many elements as the concurrency limits allow. */
  #beginSome(check: ElementCheck | undefined): void {
    const activeCountMax = this.#activeCountMax
    const { nowMs } = this.#ports.context.runtime
    let [placingCount, overtakenCount] = [0, 0]
    for (const { view } of this.#active.values()) if (view.placement !== 'placed') placingCount++
    if (placingCount > 0) this.#scoutedMs = nowMs
    if (!this.ranges.isInUse) this.#scoutsCount = 0
    else if (nowMs - this.#scoutedMs >= this.#scoutGapMs) this.#scoutsCount ||= 1
    for (let position = this.#nextPosition; position < this.#progress.indexes.length; position++) {
      if (placingCount >= ELEMENTS_PLACING_MAX || this.#active.size >= activeCountMax) return
      if ((this.ranges.isInUse && this.#scoutsCount === 0) || overtakenCount >= OVERTAKEN_COUNT_MAX) return
      if (this.#isWaiting(position)) {
        const element = this.#progress.indexes.at(position)
        const verdict = check?.(element) ?? 'ready'
        if (verdict === 'waiting') {
          overtakenCount++
          continue
        }
        if (verdict === 'ready') this.#begin(element)
        else this.#endUnstarted(this.#keep(element, []), verdict.reason)
        placingCount++
      }
      if (position === this.#nextPosition) this.#nextPosition++
    }
  }

  #begin(element: number): void {
    const job = this.#keep(element, [])
    job.offersRanges = this.#rules.invites(this.#array.view)
    this.#scoutsCount = Math.max(0, this.#scoutsCount - 1)
    this.#scoutedMs = this.#ports.context.runtime.nowMs
    this.#drive(job)
  }

  #notePlacement(node: PeerId): void {
    this.#rules.placed(this.#array.view, node)
    if (this.ranges.isHeldBy(node)) this.#scoutGapMs = FUTILE_SCOUT_GAP_MS
    else this.#addScouts()
  }

  /** Allows two more placements, so that their number doubles while they find unused nodes. */
  #addScouts(): void {
    this.#scoutGapMs = SCOUT_GAP_MS
    this.#scoutsCount = Math.min(ELEMENTS_PLACING_MAX, this.#scoutsCount + 2)
    this.#array.placing.wake()
  }

  #take(count: number): number[] {
    const { indexes } = this.#progress
    const elements: number[] = []
    for (; elements.length < count && this.#nextPosition < indexes.length; this.#nextPosition++)
      if (this.#isWaiting(this.#nextPosition)) elements.push(indexes.at(this.#nextPosition))
    return elements
  }

  #isWaiting(position: number): boolean {
    if (stateAt(this.#progress, position) !== 'queued') return false
    const element = this.#progress.indexes.at(position)
    return (
      !this.ranges.has(element) &&
      !this.#withheld.has(element) &&
      !this.#active.has(elementIdOf(this.#array.id, element))
    )
  }

  #rewind(element: number): void {
    this.#nextPosition = Math.min(this.#nextPosition, positionOf(this.#progress, element) ?? Infinity)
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
  #putBack(id: JobId, element: number): void {
    this.#active.delete(id)
    this.#rewind(element)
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
    const onEvent = ({ type }: JobEvent, { units: [unit] }: JobView): void => {
      if (type === 'placed' && unit?.node) this.#notePlacement(unit.node)
      if (type === 'ended') this.#active.delete(id)
      if (type === 'ended' && this.#array.view.update?.changes.atOnce)
        for (const other of this.active) if (other.view.placement === 'none') other.placing.wake()
      if (type === 'ended' || type === 'placed' || record.isOverLimit) this.#array.placing.wake()
    }
    const store = {
      append: (_id: JobId, appended: readonly JobEvent[]) => this.#log.append(element, appended),
      leaseClosedMs: (_id: JobId, index: number) => this.#ports.controller.jobs.leaseClosedMs?.(id, index),
    }
    const atMs = events[0]?.atMs ?? Math.floor(runtime.wallMs)
    const submitted = submissionOf(this.#first, { element, atMs })
    const record: ControlledJob = new ControlledJob([submitted, ...events], { store, runtime, sleep, onEvent })
    record.array = this.#array
    const hasSlots = this.#progress.hasLeased === true && this.#array.view.description.array?.atOnce !== undefined
    record.isOverLimit = hasSlots && events.length > 0
    this.#active.set(id, record)
    return record
  }
}

/** Puts an array's update before the first events of an adopted element. No range outlasts an update. */
function withUpdate(events: readonly JobEvent[], { update }: JobView): readonly JobEvent[] {
  const [first] = events
  if (!update || !first) return events
  const { type, revision, changes, by, wish } = update
  const updated = { type, revision, changes, by, wish, number: first.number, atMs: first.atMs }
  return [updated, ...events.map((event) => ({ ...event, number: event.number + 1 }))]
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
  const array = view.array!
  if (isFinal(view.state) || array.ranges.length > 0 || runningCountOf(array) > 0) return undefined
  if (view.cancelling || countOf(array, 'queued') === 0) return { type: 'ended', ...outcomeOf(view) }
  return isFull(view)
    ? { type: 'ended', state: 'cancelled', exitCode: EXIT_CODES.neverStarted, reason: LOG_FULL }
    : undefined
}

/** A smaller array always runs to its end: the limits of each element bound its log. */
function isFull({ array }: JobView): boolean {
  return array!.indexes.length > LISTED_COUNT_MAX && array!.logBytes >= LOG_BYTES_MAX
}
