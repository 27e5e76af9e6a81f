import { asRoostError, type PeerId } from '../../../overlay/index.ts'
import { elementIdOf, submittedIdOf, Waker, unitIdOf, type UnitId } from '../base/index.ts'
import { indexesOf, hasElement } from '../jobspec/index.ts'
import {
  orderOf,
  RANGE_COUNT_MAX,
  recordOf,
  SYNCED_COUNT_MAX,
  type VerifiedSubmission,
  SESSION_RANGES_MAX,
  packedRecordsOf,
  elementOrderOf,
  type Assignment,
  type JobReply,
  type UnitOrder,
} from '../model/index.ts'
import { authorizeOrder } from '../policy/index.ts'
import {
  unlessStopping,
  inBackground,
  retryForever,
  type JobContext,
  type WorkerPorts,
  type RangeJournal,
} from '../ports/index.ts'
import type { RequestOf } from './replies.ts'
import type { UnitRecord } from './unit-record.ts'
import { freezingOf, openAssigned, amended } from './verify-order.ts'
import { RangeSlots, type Slot, type SlotHost } from './range-slots.ts'

/** How long results wait for others. A longer time saves commits, but users see progress later. */
const SYNC_MS = 500
/** How long results wait once a session has started `STEADY_COUNT_MIN` elements, unless its lease is too short for it. */
const STEADY_SYNC_MS = 1_000
const STEADY_COUNT_MIN = 200
/** An element that runs for longer is reported by itself, so that users can see it. */
const BATCHED_MS_MAX = 1_500
/** How much of its preparation is not counted. Until it leaves, its lease and its quota deadline are not extended. */
const PREPARE_MS_MAX = 4_000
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

interface StartTerms extends Slot {
  readonly askedMs: number
  readonly waitedMs: number
  readonly journal: RangeJournal | undefined
}

export interface RangeHost extends SlotHost {
  controllerOf(origin: PeerId): PeerId
  /**
   * Starts a unit whose lease counts from `askedMs`, if it is its turn. `waitedMs` ranks it in the node's queue. The
   * promise resolves to undefined if this node cannot run it.
   */
  start(order: UnitOrder, terms: StartTerms): 'busy' | Promise<UnitRecord | undefined>
  /** Hands a unit over to ordinary reporting, which also settles it. */
  report(unit: UnitRecord): void
  /** Removes a settled unit that is only in a journal from memory. */
  drop(unit: UnitRecord): void
  /** Starts the retention period of a journal. */
  keep(journal: RangeJournal): void
}

type RangesReply = JobReply & { readonly type: 'ranges' }
type Results = Pick<RequestOf<'range-sync'>, 'results' | 'packed'>

interface HeldRange {
  readonly sinceMs: number
  /** The elements that were started or recalled. A reply that was already on its way may still list them. */
  readonly spent: Set<number>
  pending: number[]
  leaseMs: number
  /** The journal in which the range is claimed. */
  journal?: RangeJournal
}

/**
 * Runs the elements of one array that are leased to this node (`controller/range-leases.ts`). Each is a unit that takes
 * its turn in the node's queue, but shares its placement and its report with others. If the launcher can serve the array
 * with runners, they also share one journal instead of having logs, and one usage record for each request.
 *
 * A session is not persisted, and ends on any failure. Its units then report by themselves, as they do after a restart,
 * and the controller recalls the rest.
 */
export class RangeSession {
  readonly id: number
  readonly #context: JobContext
  readonly #ports: WorkerPorts
  readonly #host: RangeHost
  readonly #assignment: Assignment
  readonly #waker: Waker
  readonly #ranges = new Map<number, HeldRange>()
  /** The units that have not ended, with their start times. */
  readonly #running = new Map<UnitRecord, number>()
  readonly #finished: UnitRecord[] = []
  #verified: Pick<VerifiedSubmission, 'owner' | 'submission'>
  /** The order that those of the elements are derived from. */
  #order: UnitOrder
  readonly #slots: RangeSlots
  #journal: RangeJournal | undefined
  /** The writes that give units logs of their own. The journal stays open until they are done. */
  readonly #flushes = new Set<Promise<void>>()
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
  constructor(assignment: Assignment, context: JobContext, ports: WorkerPorts, host: RangeHost) {
    this.id = Math.floor(context.runtime.rng.real() * 2 ** 48)
    this.#context = context
    this.#ports = ports
    this.#host = host
    this.#assignment = assignment
    this.#waker = new Waker(context.sleep)
    this.#activeMs = context.runtime.nowMs
    this.#verified = this.#verify()
    this.#order = this.#orderOf(this.#assignment)
    const isLimited = this.#verified.submission.description.array?.atOnce !== undefined
    this.#slots = new RangeSlots(isLimited ? 0 : Infinity, context.runtime, host)
  }

  get origin(): PeerId {
    return this.#assignment.controller
  }

  /** What ranks this session among others that want the same cores. */
  get standing(): { readonly owner: string; readonly priority: number; readonly activeMs: number } {
    const { owner, submission } = this.#verified
    return { owner, priority: submission.description.priority ?? 0, activeMs: this.#activeMs }
  }

  /** Exchanges results for ranges until the session ends. */
  async run(): Promise<void> {
    try {
      while (await this.#sync()) {
        this.#host.fill()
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
    this.#slots.close()
    if (this.#journal) inBackground(this.#context, this.#journal.id, this.#close(this.#journal))
  }

  async #close(journal: RangeJournal): Promise<void> {
    do await Promise.all(this.#flushes)
    while (this.#flushes.size > 0)
    await journal.close().finally(() => this.#host.keep(journal))
  }

  /** Starts the next element. Returns false if there is none, or it has to wait. */
  startNext(): boolean {
    const range = [...this.#ranges.values()].find(({ pending }) => pending.length > 0)
    const element = range?.pending[0]
    if (this.#isOver || !range || element === undefined) return false
    const { leaseMs } = range
    const journal = range.journal?.isWorthwhile ? range.journal : undefined
    if (this.#ports.launcher.uptimeMs > this.#askedMs + START_SHARE * leaseMs) return false
    const { nowMs } = this.#context.runtime
    const jobId = elementIdOf(submittedIdOf(this.#assignment.jobId), element)
    const order = journal
      ? { ...elementOrderOf(this.#order, element), leaseMs }
      : this.#orderOf({ ...this.#assignment, jobId, attempt: 1, leaseMs })
    const slot = this.#slots.take(order)
    if (!slot) return false
    const waitedMs = Math.floor(nowMs - this.#activeMs)
    const starting = this.#host.start(order, { ...slot, askedMs: this.#askedMs, waitedMs, journal })
    if (starting === 'busy') {
      this.#slots.putBack(slot)
      return false
    }
    range.pending.shift()
    range.spent.add(element)
    this.#recentStartsMs.push((this.#activeMs = nowMs))
    this.startedCount++
    this.#admittingCount++
    void starting.then((unit) => this.#track(unit, slot))
    if (this.#pendingCount === 0) this.#waker.wake()
    return true
  }

  /** Notes the end of an element of the array, and collects its result if this session reports for it. */
  ended(unit: UnitRecord): void {
    this.#endedMs = this.#context.runtime.nowMs
    if (!this.#running.delete(unit)) return
    this.#slots.putBack({ grant: unit.slotGrant })
    const { exit } = unit.status
    // The results of a range have no room for a warning.
    const hasWarning = unit.unitEvents.some((event) => event.type === 'exited' && event.warning !== undefined)
    if (exit?.kind === 'exited' && !hasWarning) this.#finished.push(unit)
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

  #track(unit: UnitRecord | undefined, slot: Slot): void {
    this.#admittingCount--
    if (!unit || unit.hasEnded) this.#slots.putBack(slot)
    if (!unit) this.#isOver = true
    else if (this.#isOver || unit.hasEnded) this.#handOver(unit)
    else this.#running.set(unit, this.#context.runtime.nowMs)
  }

  #review(): void {
    const { nowMs } = this.#context.runtime
    for (const [unit, sinceMs] of this.#running) {
      // The time for preparing a runner says nothing about its first element.
      if (this.#isNewlyPreparing(unit)) this.#running.set(unit, nowMs)
      else if (nowMs - sinceMs > BATCHED_MS_MAX) this.#handOver(unit)
    }
    this.#recentStartsMs = this.#recentStartsMs.filter((atMs) => nowMs - atMs < STOCK_SYNCS_COUNT * this.#syncMs)
    this.#isOver ||=
      nowMs - Math.max(this.#activeMs, this.#endedMs) > IDLE_MS_MAX ||
      this.#journal?.isFull === true ||
      (!this.#hasMore && this.#isDrained) ||
      [...this.#ranges.values()].some(({ pending, sinceMs }) => pending.length > 0 && nowMs - sinceMs > RANGE_MS_MAX)
  }

  #isNewlyPreparing({ journal, status, order, unitEvents }: UnitRecord): boolean {
    if (!journal || status.phase !== 'starting') return false
    const ageMs = Math.abs(this.#context.runtime.wallMs - (unitEvents[0]?.atMs ?? 0))
    return ageMs < Math.min(PREPARE_MS_MAX, START_SHARE * (order.leaseMs ?? 0))
  }

  /** Sends one request, and returns whether the session continues. */
  async #sync(): Promise<boolean> {
    const { runtime } = this.#context
    // The owner's certificate and the policies can change while an array runs.
    this.#verified = this.#verify()
    this.#order = this.#orderOf(this.#assignment)
    await authorizeOrder(this.#order, runtime.self, this.#ports)
    const sent = this.#finished.slice(0, SYNCED_COUNT_MAX)
    const results = await this.#storeResults(sent)
    const request = this.#nextRequest(results, sent.length)
    const [askedMs, knownIds] = [this.#ports.launcher.uptimeMs, [...this.#ranges.keys()]]
    const reply = await this.#context.ask(this.#host.controllerOf(this.origin), request)
    if (reply.type !== 'ranges') return false
    this.#acknowledge(this.#finished.splice(0, sent.length), reply.unrecorded)
    if (reply.slotsCount !== undefined) this.#slots.limit = reply.slotsCount
    for (const id of knownIds) if (!reply.ranges.some((range) => range.id === id)) this.#ranges.delete(id)
    if (!this.#isOver) await this.#claim(reply.ranges)
    this.#accept(reply)
    this.#askedMs = askedMs
    return !request.isLast
  }

  /** Makes the outcomes of ended units durable on this node, and returns their signed records. */
  async #storeResults(units: readonly UnitRecord[]): Promise<Results> {
    const { runtime } = this.#context
    const single = units
      .filter(({ journal }) => !journal)
      .map((unit) => {
        const empty = unit.unitEvents.find((event) => event.type === 'exited')?.empty
        return {
          record: (unit.usageRecord ??= recordOf(unit.order, unit.unitEvents, runtime)!),
          ...(empty && { empty }),
        }
      })
    const journaled = units.flatMap(({ id, order, journal }) =>
      journal ? { order, outcome: journal.outcomeOf(id)! } : [],
    )
    const packed = packedRecordsOf(journaled, runtime)
    if (packed.length > 0) await Promise.all([this.#journal?.sync(), this.#ports.ledger.put(packed)])
    return { results: single, packed }
  }

  #acknowledge(units: readonly UnitRecord[], unrecorded: readonly UnitId[]): void {
    const settled: UnitId[] = []
    for (const unit of units) {
      const isRecorded = !unrecorded.includes(unit.id)
      if (isRecorded) unit.reportedNumber = unit.status.lastNumber
      if (isRecorded && unit.journal) {
        settled.push(unit.id)
        this.#host.drop(unit)
      } else this.#handOver(unit)
    }
    this.#journal?.settle(settled)
  }

  /** Claims new ranges in the journal, if runners can serve the array. */
  async #claim(ranges: RangesReply['ranges']): Promise<void> {
    const { launcher, onRangeClaimed, secureResults } = this.#ports
    // A journal records an element's outcome before its backup is made.
    if (secureResults) return
    for (const { id, indexes } of ranges) {
      if (this.#rangeOf(id).leaseMs > 0) continue
      this.#journal ??= await launcher.openJournal?.(unitIdOf(submittedIdOf(this.#order.jobId), 1, id), this.#order)
      if (!this.#journal) return
      await this.#journal.claim(id, [...indexesOf({ indexes })])
      this.#rangeOf(id).journal = this.#journal
      onRangeClaimed(this.#host.controllerOf(this.origin), this.#order, { id, indexes })
    }
  }

  #nextRequest(results: Results, resultsCount: number): RequestOf<'range-sync'> {
    const { runtime } = this.#context
    const pendingCount = this.#pendingCount
    const stockCount = Math.max(STOCK_COUNT_MIN, this.#recentStartsMs.length)
    const isLow = !this.#isOver && pendingCount < stockCount
    return {
      type: 'range-sync',
      home: this.origin,
      jobId: submittedIdOf(this.#assignment.jobId),
      session: this.id,
      atMs: Math.floor(runtime.wallMs),
      ...results,
      ...(this.#order.revision !== undefined && { revision: this.#order.revision }),
      slots: this.#slots.review(this.#order),
      pendingCount,
      wantedCount: isLow ? Math.min(RANGE_COUNT_MAX, 2 * stockCount - pendingCount) : 0,
      ...freezingOf(this.#ports),
      isLast: this.#isOver && resultsCount === this.#finished.length,
    }
  }

  #accept({ ranges, hasMore }: RangesReply): void {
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

  #verify(): Pick<VerifiedSubmission, 'owner' | 'submission'> {
    const { owner, submission } = openAssigned(this.#assignment, this.#ports)
    return { owner, submission: amended(submission, owner, this.#assignment, this.#ports) }
  }

  #orderOf(assignment: Assignment): UnitOrder {
    return { ...orderOf(this.#verified.submission, this.#verified.owner, assignment), ...freezingOf(this.#ports) }
  }

  #handOver(unit: UnitRecord): void {
    this.#running.delete(unit)
    unit.isBatched = false
    if (!unit.hasEnded) this.#slots.handOver(unit)
    if (!unit.journal) {
      if (!unit.hasEnded) inBackground(this.#context, unit.id, unit.flush())
      return this.#host.report(unit)
    }
    const flushing = retryForever(this.#context, unit.id, () => unit.flush()).then(() => {
      this.#flushes.delete(flushing)
      this.#host.report(unit)
    })
    this.#flushes.add(flushing)
    inBackground(this.#context, unit.id, flushing)
  }
}
