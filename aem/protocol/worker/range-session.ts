import { asRoostError, type PeerId } from '../../../overlay/index.ts'
import { elementIdOf, submittedIdOf, Waker } from '../base/index.ts'
import { indexesOf, hasElement } from '../jobspec/index.ts'
import {
  orderOf,
  RANGE_COUNT_MAX,
  recordOf,
  SYNCED_COUNT_MAX,
  VerifiedSubmission,
  SESSION_RANGES_MAX,
  type Assignment,
  type JobReply,
  type UnitOrder,
} from '../model/index.ts'
import { authorizeOrder } from '../policy/index.ts'
import { unlessStopping, inBackground, type JobContext, type JobPorts } from '../ports/index.ts'
import type { RequestOf } from './replies.ts'
import type { UnitRecord } from './unit-record.ts'
import { freezingOf } from './verify-order.ts'

/** How long results wait for others. A longer time saves commits, but users see progress later. */
const SYNC_MS = 500
/** How long results wait once a session has started `STEADY_COUNT_MIN` elements, unless its lease is too short for it. */
const STEADY_SYNC_MS = 1_000
const STEADY_COUNT_MIN = 200
/** An element that runs for longer is reported by itself, so that users can see it. */
const BATCHED_MS_MAX = 1_500
/** A session ends if no element of its array starts or ends here for this long, so that other nodes can have its elements. */
const IDLE_MS_MAX = 3_000
/** It also ends if a range lasts this long, because its elements have become slow. */
const RANGE_MS_MAX = 20_000
/** A session keeps between one and two times as many elements in stock as it has started in this many waits. */
const STOCK_SYNCS_COUNT = 2
const STOCK_COUNT_MIN = 8
/** The part of a lease in which elements may start. They need the rest to get a lease of their own. */
const START_SHARE = 0.25
/** A session ends after this many failures in a row, which may be the node's fault. */
const FAILURES_COUNT_MAX = 16

export interface RangeHost {
  controllerOf(origin: PeerId): PeerId
  /**
   * Starts a unit whose lease counts from `askedMs`, if it is its turn. `waitedMs` ranks it in the node's queue. The
   * promise resolves to undefined if this node cannot run it.
   */
  start(order: UnitOrder, times: { askedMs: number; waitedMs: number }): 'busy' | Promise<UnitRecord | undefined>
  /** Hands a unit over to ordinary reporting, which also settles it. */
  report(unit: UnitRecord): void
}

interface HeldRange {
  readonly sinceMs: number
  /** The elements that were started or recalled. A reply that was already on its way may still list them. */
  readonly spent: Set<number>
  pending: number[]
  leaseMs: number
}

/**
 * Runs the elements of one array that are leased to this node (`controller/range-leases.ts`). Each is an ordinary unit
 * that takes its turn in the node's queue; only its placement and its report are shared with others.
 *
 * A session is not persisted, and ends on any failure. Its units then report by themselves, as they do after a restart,
 * and the controller recalls the rest.
 */
export class RangeSession {
  readonly id: number
  readonly #context: JobContext
  readonly #ports: JobPorts
  readonly #host: RangeHost
  readonly #assignment: Assignment
  readonly #waker: Waker
  readonly #ranges = new Map<number, HeldRange>()
  /** The units that have not ended, with their start times. */
  readonly #running = new Map<UnitRecord, number>()
  readonly #finished: UnitRecord[] = []
  #verified: VerifiedSubmission
  /** When the last successful request was sent, by `Launcher.uptimeMs`. */
  #askedMs = -Infinity
  #recentStartsMs: number[] = []
  /** When this session last started an element, and when any element of its array last ended here. */
  #activeMs: number
  #endedMs = -Infinity
  #admittingCount = 0
  #failuresCount = 0
  #hasMore = true
  #isOver = false
  startedCount = 0

  /** `assignment` is that of an element that this node has verified and run. */
  constructor(assignment: Assignment, context: JobContext, ports: JobPorts, host: RangeHost) {
    this.id = Math.floor(context.runtime.rng.real() * 2 ** 48)
    this.#context = context
    this.#ports = ports
    this.#host = host
    this.#assignment = assignment
    this.#waker = new Waker(context.sleep)
    this.#activeMs = context.runtime.nowMs
    this.#verified = VerifiedSubmission.verify(assignment.statement, ports.check)
  }

  get origin(): PeerId {
    return this.#assignment.controller
  }

  /** What ranks this session among others that want the same cores. */
  get standing(): { readonly owner: string; readonly priority: number; readonly activeMs: number } {
    const { owner, submission } = this.#verified
    return { owner, priority: submission.description.priority ?? 0, activeMs: this.#activeMs }
  }

  /** Exchanges results for ranges until the session ends. Calls `fill` whenever it may have elements to start. */
  async run(fill: () => void): Promise<void> {
    try {
      while (await this.#sync()) {
        fill()
        if (this.#finished.length < SYNCED_COUNT_MAX) await this.#waker.wait(this.#syncMs)
        this.#review()
      }
    } catch (thrown) {
      unlessStopping(thrown)
      if (asRoostError(thrown).code === 'INTERNAL') this.#context.onError(this.#assignment.jobId, thrown)
    } finally {
      this.#isOver = true
    }
    for (const unit of [...this.#finished.splice(0), ...this.#running.keys()]) this.#handOver(unit)
  }

  /** Starts the next element. Returns false if there is none, or it has to wait. */
  startNext(): boolean {
    const range = [...this.#ranges.values()].find(({ pending }) => pending.length > 0)
    const element = range?.pending[0]
    if (this.#isOver || !range || element === undefined) return false
    const { leaseMs } = range
    if (this.#ports.launcher.uptimeMs > this.#askedMs + START_SHARE * leaseMs) return false
    const { nowMs } = this.#context.runtime
    const jobId = elementIdOf(submittedIdOf(this.#assignment.jobId), element)
    const order = this.#orderOf({ ...this.#assignment, jobId, attempt: 1, leaseMs })
    const starting = this.#host.start(order, { askedMs: this.#askedMs, waitedMs: Math.floor(nowMs - this.#activeMs) })
    if (starting === 'busy') return false
    range.pending.shift()
    range.spent.add(element)
    this.#recentStartsMs.push((this.#activeMs = nowMs))
    this.startedCount++
    this.#admittingCount++
    void starting.then((unit) => this.#track(unit))
    if (this.#pendingCount === 0) this.#waker.wake()
    return true
  }

  /** Notes the end of an element of the array, and collects its result if this session reports for it. */
  ended(unit: UnitRecord): void {
    this.#endedMs = this.#context.runtime.nowMs
    if (!this.#running.delete(unit)) return
    const { exit } = unit.status
    if (exit?.kind === 'exited') this.#finished.push(unit)
    else this.#handOver(unit)
    this.#failuresCount = exit?.kind === 'exited' && exit.code === 0 ? 0 : this.#failuresCount + 1
    this.#isOver ||= this.#failuresCount >= FAILURES_COUNT_MAX
    if (this.#isDrained || this.#finished.length === SYNCED_COUNT_MAX) this.#waker.wake()
  }

  /** Ensures that these elements do not start under a range's lease, which this session may not have heard of yet. */
  recall(rangeId: number, elements: Iterable<number>): void {
    // No honest controller has this many ranges open.
    this.#isOver ||= this.#ranges.size > 4 * SESSION_RANGES_MAX
    if (this.#isOver) return
    const range = this.#rangeOf(rangeId)
    for (const element of elements) range.spent.add(element)
    range.pending = range.pending.filter((element) => !range.spent.has(element))
  }

  get #syncMs(): number {
    const hasTime = START_SHARE * (this.#assignment.leaseMs ?? 0) >= 4 * STEADY_SYNC_MS
    return hasTime && this.startedCount >= STEADY_COUNT_MIN ? STEADY_SYNC_MS : SYNC_MS
  }

  get #pendingCount(): number {
    return [...this.#ranges.values()].reduce((count, { pending }) => count + pending.length, 0)
  }

  get #isDrained(): boolean {
    return this.#running.size + this.#admittingCount + this.#pendingCount === 0
  }

  #track(unit: UnitRecord | undefined): void {
    this.#admittingCount--
    if (!unit) this.#isOver = true
    else if (this.#isOver || unit.hasEnded) this.#handOver(unit)
    else this.#running.set(unit, this.#context.runtime.nowMs)
  }

  #review(): void {
    const { nowMs } = this.#context.runtime
    for (const [unit, sinceMs] of this.#running) if (nowMs - sinceMs > BATCHED_MS_MAX) this.#handOver(unit)
    this.#recentStartsMs = this.#recentStartsMs.filter((atMs) => nowMs - atMs < STOCK_SYNCS_COUNT * this.#syncMs)
    this.#isOver ||=
      nowMs - Math.max(this.#activeMs, this.#endedMs) > IDLE_MS_MAX ||
      (!this.#hasMore && this.#isDrained) ||
      [...this.#ranges.values()].some(({ pending, sinceMs }) => pending.length > 0 && nowMs - sinceMs > RANGE_MS_MAX)
  }

  /** Sends one request, and returns whether the session continues. */
  async #sync(): Promise<boolean> {
    const { runtime } = this.#context
    // The owner's certificate and the policies can change while an array runs.
    this.#verified = VerifiedSubmission.verify(this.#assignment.statement, this.#ports.check)
    await authorizeOrder(this.#orderOf(this.#assignment), runtime.self, this.#ports)
    const request = this.#nextRequest()
    const [askedMs, knownIds] = [this.#ports.launcher.uptimeMs, [...this.#ranges.keys()]]
    const reply = await this.#context.ask(this.#host.controllerOf(this.origin), request)
    if (reply.type !== 'ranges') return false
    for (const unit of this.#finished.splice(0, request.results.length)) {
      if (!reply.unrecorded.includes(unit.id)) unit.reportedNumber = unit.status.lastNumber
      this.#handOver(unit)
    }
    for (const id of knownIds) if (!reply.ranges.some((range) => range.id === id)) this.#ranges.delete(id)
    this.#accept(reply)
    this.#askedMs = askedMs
    return !request.isLast
  }

  #nextRequest(): RequestOf<'range-sync'> {
    const { runtime } = this.#context
    const results = this.#finished.slice(0, SYNCED_COUNT_MAX).map((unit) => {
      const empty = unit.unitEvents.find((event) => event.type === 'exited')?.empty
      return { record: (unit.usageRecord ??= recordOf(unit.order, unit.unitEvents, runtime)!), ...(empty && { empty }) }
    })
    const pendingCount = this.#pendingCount
    const stockCount = Math.max(STOCK_COUNT_MIN, this.#recentStartsMs.length)
    const isLow = !this.#isOver && pendingCount < stockCount
    return {
      type: 'range-sync',
      home: this.origin,
      jobId: submittedIdOf(this.#assignment.jobId),
      session: this.id,
      atMs: Math.floor(runtime.wallMs),
      results,
      pendingCount,
      wantedCount: isLow ? Math.min(RANGE_COUNT_MAX, 2 * stockCount - pendingCount) : 0,
      ...freezingOf(this.#ports),
      isLast: this.#isOver && results.length === this.#finished.length,
    }
  }

  #accept({ ranges, hasMore }: JobReply & { readonly type: 'ranges' }): void {
    const { array } = this.#verified.submission.description
    for (const { id, leaseMs, indexes } of ranges) {
      const range = this.#rangeOf(id)
      range.leaseMs = leaseMs
      range.pending = [...indexesOf({ indexes })].filter(
        (element) => !range.spent.has(element) && array && hasElement(array, element),
      )
    }
    this.#hasMore = hasMore
  }

  #rangeOf(id: number): HeldRange {
    const range = this.#ranges.get(id) ?? {
      sinceMs: this.#context.runtime.nowMs,
      spent: new Set(),
      pending: [],
      leaseMs: 0,
    }
    this.#ranges.set(id, range)
    return range
  }

  #orderOf(assignment: Assignment): UnitOrder {
    return { ...orderOf(this.#verified.submission, this.#verified.owner, assignment), ...freezingOf(this.#ports) }
  }

  #handOver(unit: UnitRecord): void {
    this.#running.delete(unit)
    unit.isBatched = false
    if (!unit.hasEnded) inBackground(this.#context, unit.id, unit.flush())
    this.#host.report(unit)
  }
}
