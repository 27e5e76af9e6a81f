import { Mutex, asRoostError, shape, type PeerId } from '../../../overlay/index.ts'
import {
  elementIdOf,
  GRACE_MS,
  parseElementId,
  parseUnitId,
  shorten,
  Waker,
  type LeaseTerms,
  type UnitId,
} from '../base/index.ts'
import { indexesText } from '../jobspec/index.ts'
import { expiryMsOf, type ControlledJob, type Decision } from '../log/index.ts'
import {
  countOf,
  isFinal,
  PACKED_COUNT_MAX,
  packResults,
  placedInRange,
  rangeWith,
  SESSION_RANGES_MAX,
  resultsIn,
  SYNCED_COUNT_MAX,
  type ElementResult,
  type JobEvent,
  type JobEventPayload,
  type JobReply,
  type JobRequest,
  type LeasedRange,
} from '../model/index.ts'
import { inBackground, retryForever, unlessStopping, type JobContext } from '../ports/index.ts'
import type { ControllerDependencies } from './controller-ports.ts'

/** The most nodes that hold ranges of one array. Their requests are committed one after another. */
const HOLDERS_COUNT_MAX = 128
/** How long a session may be silent before its ranges are recalled. A restarted worker has forgotten them. */
const SILENCE_MS = 5_000
const WATCH_MS = 1_000
/** How long an idle node's request waits for another node to give up elements. */
const STEAL_MS = 500
/** Ranges shrink towards the end of an array, but not below this. */
const RANGE_COUNT_MIN = 8

export type Sync = JobRequest & { readonly type: 'range-sync' }
type Session = Pick<LeasedRange, 'node' | 'session'>

interface Holder extends Session {
  readonly waker: Waker
  /** When its leases were last renewed. It starts later than any renewal by an earlier controller. */
  renewedMs: number
  /** About how many of its elements have not started. */
  pendingCount: number
  isLeaving: boolean
  /** How many elements it may be running at once. Slots are not logged, so a new controller assumes the worst. */
  slotsCount: number
  /** What its worker has promised, which adopted elements inherit. */
  terms?: LeaseTerms
}

export interface RangeLeasesPorts extends Pick<ControllerDependencies, 'jobs' | 'blocklist'> {
  readonly context: JobContext
  readonly leaseMs: number
  mayLease(node: PeerId, request: Sync): boolean
  /** Counts the unfinished elements that have events of their own. */
  activeCount(): number
  /** Takes up to `count` waiting elements, in index order. */
  take(count: number): number[]
  /** Makes `take` consider this element and later ones again. */
  rewind(element: number): void
  /** Logs an element's first events, and then runs it like any other. */
  activate(element: number, events: readonly JobEvent[]): Promise<void>
  /** Called when a session has ended, so that its node may be idle. */
  onLeft(): void
}

/**
 * Leases ranges of an array to workers (`worker/range-session.ts`), which start the elements by themselves and report
 * results in batches. Ranges shrink towards the end of the array, as in guided self-scheduling, and an idle node
 * steals half of the longest backlog.
 *
 * A lease is logged before its worker learns of it. An element leaves its range in one of three ways, all logged:
 *
 * - It *finishes*: its result is committed, and only then acknowledged.
 * - It is *returned*, after the worker has answered a recall with the promise never to start it under this lease.
 * - It is *adopted* as an ordinary element that is placed on the range's node. That covers everything else: long runs,
 *   retries, signals, preemption and restarts. If the lease has expired, the element is adopted as lost.
 *
 * One mutex orders these steps and the renewals, so a range cannot be both renewed and declared lost.
 */
export class RangeLeases {
  readonly #array: ControlledJob
  readonly #ports: RangeLeasesPorts
  readonly #mutex = new Mutex()
  readonly #holders = new Map<string, Holder>()
  /** The elements whose lease or adoption is being written. */
  readonly #moving = new Set<number>()

  constructor(array: ControlledJob, ports: RangeLeasesPorts) {
    this.#array = array
    this.#ports = ports
  }

  get isInUse(): boolean {
    return this.#holders.size > 0
  }

  /** Counts the slots of an array with a concurrency limit that sessions may be using, apart from one session's. */
  countSlots(except?: Holder): number {
    for (const range of this.#ranges) this.#holderOf(range)
    return [...this.#holders.values()].reduce((sum, holder) => (holder === except ? sum : sum + holder.slotsCount), 0)
  }

  has(element: number): boolean {
    return this.#moving.has(element) || rangeWith(this.#ranges, element) !== undefined
  }

  isHeldBy(node: PeerId): boolean {
    return [...this.#holders.values()].some((holder) => holder.node === node && !holder.isLeaving)
  }

  /** Watches the ranges in the log, and checks at once whether they must be recalled. */
  review(): void {
    for (const range of this.#ranges) this.#holderOf(range).waker.wake()
  }

  /** Commits a worker's results and its next range in one write, and renews its leases. */
  async sync(node: PeerId, request: Sync): Promise<JobReply> {
    const { context, jobs, blocklist, leaseMs } = this.#ports
    const { session, pendingCount, wantedCount, isLast, frozenMsMax } = request
    const own = { node, session }
    const mayLease = (): boolean => this.#ports.mayLease(node, request)
    const hasSlots = this.#atOnce === undefined || request.slots.heldCount > 0
    if (pendingCount === 0 && wantedCount > 0 && this.#unleasedCount < RANGE_COUNT_MIN && hasSlots && mayLease())
      await this.#stealFor(node)
    return this.#mutex.run(async () => {
      const { results, unrecorded } = this.#sortResults(node, request)
      const payloads: JobEventPayload[] = []
      for (let at = 0; at < results.length; at += PACKED_COUNT_MAX)
        payloads.push({
          type: 'range-finished',
          node,
          leaseMs,
          results: packResults(results.slice(at, at + PACKED_COUNT_MAX)),
        })
      const { owner, description } = this.#array.view
      for (const { element, code, ranMs } of results) {
        const id = elementIdOf(this.#array.id, element)
        blocklist.note(node, { id, owner, description }, { exit: { kind: 'exited', code }, ranMs })
      }
      const hasMore = mayLease() && (this.#holders.has(keyOf(own)) || this.#holders.size < HOLDERS_COUNT_MAX)
      const slotsCount = this.#grantSlots(own, request, hasMore)
      const granted = hasMore && slotsCount !== 0 ? this.#take(own, wantedCount) : []
      if (granted.length > 0) payloads.push({ type: 'range-leased', ...own, leaseMs, indexes: indexesText(granted) })
      // A write proves leadership too. Without that proof, a renewal could outlast the time that a successor waits.
      if (!(await this.#move(granted, () => this.#append(payloads)))) await jobs.requireLeader?.()
      const held = this.#rangesOf(own)
      const holder = held.length > 0 ? this.#holderOf(own) : this.#holders.get(keyOf(own))
      if (holder) {
        holder.renewedMs = context.runtime.nowMs
        holder.pendingCount = pendingCount + granted.length
        if (frozenMsMax) holder.terms = { frozenMsMax }
        holder.isLeaving ||= isLast
        if (isLast) holder.waker.wake()
      }
      const ranges = held.map((range) => ({
        id: range.id,
        leaseMs: range.leaseMs,
        indexes: indexesText(range.elements),
      }))
      return { type: 'ranges', ranges, unrecorded, hasMore, ...(slotsCount !== undefined && { slotsCount }) }
    })
  }

  /** Makes an element an ordinary one if it is leased, and to `node` if that is given. */
  adopt(element: number, node?: PeerId): Promise<void> {
    return this.#mutex.run(async () => {
      const range = rangeWith(this.#ranges, element)
      if (range && range.node === (node ?? range.node)) await this.#adopt(range, [element])
    })
  }

  /** Takes back one element or all. Those that have started are adopted, and those on a silent node stay leased. */
  async recall(only?: number): Promise<void> {
    await this.#mutex.idle()
    const isWanted = (element: number): boolean => element === (only ?? element)
    await Promise.all(this.#ranges.map((range) => this.#recall(range, range.elements.filter(isWanted))))
  }

  get #ranges(): readonly LeasedRange[] {
    return this.#array.view.array!.ranges
  }

  get #atOnce(): number | undefined {
    return this.#array.view.description.array?.atOnce
  }

  /** Returns a session's part of the concurrency limit. One that gets none still slows down ordinary placement. */
  #grantSlots(own: Session, { slots }: Sync, hasMore: boolean): number | undefined {
    const atOnce = this.#atOnce
    if (atOnce === undefined) return undefined
    if (!hasMore && !this.#holders.has(keyOf(own))) return 0
    const holder = this.#holderOf(own)
    const freeCount = atOnce - this.#ports.activeCount() - this.countSlots(holder)
    const count = Math.max(0, Math.min(slots.wantedCount, freeCount))
    // The reply may be lost, so a reduction counts only once the worker has confirmed it.
    holder.slotsCount = Math.max(count, slots.heldCount)
    return count
  }

  get #unleasedCount(): number {
    return this.#ranges.reduce(
      (count, { elements }) => count - elements.length,
      countOf(this.#array.view.array!, 'queued'),
    )
  }

  #rangesOf({ node, session }: Session): LeasedRange[] {
    return this.#ranges.filter((range) => range.node === node && range.session === session)
  }

  /** Separates the results that end a leased element from those that need an ordinary report. */
  #sortResults(node: PeerId, { results, packed, atMs }: Sync): { results: ElementResult[]; unrecorded: UnitId[] } {
    const { retries } = this.#array.view.description
    const isRetried = (code: number): boolean =>
      code !== 0 && retries.exit > 0 && (retries.codes?.includes(code) ?? true)
    const [final, unrecorded] = [new Map<number, ElementResult>(), [] as UnitId[]]
    const expanded = [...results, ...packed.flatMap(resultsIn)]
    if (expanded.length > SYNCED_COUNT_MAX) throw shape.malformed('results', `at most ${SYNCED_COUNT_MAX} elements`)
    for (const { record, empty = [] } of expanded) {
      const { unitId, exit, usage, startedAtMs, endedAtMs } = record
      const { arrayId, element = -1 } = firstAttemptOf(unitId) ?? {}
      const isLeased = arrayId === this.#array.id && rangeWith(this.#ranges, element)?.node === node
      const [agoMs, ranMs] = [Math.max(0, atMs - endedAtMs), Math.max(0, endedAtMs - startedAtMs)]
      if (isLeased && exit.kind === 'exited' && exit.publishedTo === undefined && !isRetried(exit.code))
        final.set(element, { element, code: exit.code, empty, agoMs, ranMs, usage })
      else unrecorded.push(unitId)
    }
    return { results: [...final.values()], unrecorded }
  }

  #take(own: Session, wantedCount: number): number[] {
    if (this.#rangesOf(own).length >= SESSION_RANGES_MAX) return []
    const share = Math.max(RANGE_COUNT_MIN, Math.ceil(this.#unleasedCount / (this.#holders.size + 1)))
    return this.#ports.take(Math.min(wantedCount, share))
  }

  /** Recalls the later half of the longest backlog, so that `take` finds it. */
  async #stealFor(thief: PeerId): Promise<void> {
    const [victim] = [...this.#holders.values()]
      .filter(({ node, pendingCount }) => node !== thief && pendingCount > 1)
      .sort((one, other) => other.pendingCount - one.pendingCount)
    const range = victim && this.#rangesOf(victim).at(-1)
    if (!range) return
    const elements = range.elements.slice(-Math.floor(victim.pendingCount / 2))
    victim.pendingCount -= elements.length
    const recalling = this.#recall(range, elements)
    await Promise.race([recalling, this.#ports.context.sleep(STEAL_MS)])
  }

  /** Asks a worker to give up elements. After a failure they are still leased. */
  async #recall({ id, node, session }: LeasedRange, elements: readonly number[]): Promise<void> {
    if (elements.length === 0) return
    const { id: jobId, controller: home } = this.#array.view
    try {
      const request = { type: 'range-recall', home, jobId, session, range: id, indexes: indexesText(elements) } as const
      const reply = await this.#ports.context.ask(node, request)
      if (reply.type !== 'recalled') return
      await this.#mutex.run(async () => {
        const range = this.#ranges.find((one) => one.id === id)
        if (!range) return
        const { started = [], returned = [] } = Object.groupBy(
          elements.filter((element) => range.elements.includes(element)),
          (element) => (reply.started.includes(element) ? 'started' : 'returned'),
        )
        const start = { type: 'unit-started', unit: 0, node, attempt: 1 } as const
        await this.#adopt(range, started, (element) => (reply.running.includes(element) ? start : undefined))
        if (returned.length > 0)
          await this.#move(returned, () => this.#append([{ type: 'range-returned', indexes: indexesText(returned) }]))
      })
    } catch (thrown) {
      unlessStopping(thrown)
      if (asRoostError(thrown).code === 'INTERNAL') this.#ports.context.onError(jobId, thrown)
    }
  }

  /** Adopts elements. `nextOf` gives the event that follows an element's placement, if any. */
  #adopt(
    range: LeasedRange,
    elements: readonly number[],
    nextOf?: (element: number) => JobEventPayload | undefined,
  ): Promise<void> {
    const { context, activate } = this.#ports
    const atMs = Math.floor(context.runtime.wallMs)
    const placement = { ...range, terms: this.#holders.get(keyOf(range))?.terms }
    // A write that seems to fail may count after a restart, so no lease may be renewed until it has succeeded.
    const write = (element: number): Promise<void> =>
      retryForever(context, this.#array.id, () => activate(element, placedInRange(placement, atMs, nextOf?.(element))))
    return this.#move(elements, async () => void (await Promise.all(elements.map(write))))
  }

  /** Keeps elements from being started during a write, and lets the array find those that are waiting after it. */
  async #move<Result>(elements: readonly number[], write: () => Promise<Result>): Promise<Result> {
    for (const element of elements) this.#moving.add(element)
    try {
      return await write()
    } finally {
      this.#moving.clear()
      if (elements[0] !== undefined) this.#ports.rewind(elements[0])
      this.#array.placing.wake()
    }
  }

  #append(payloads: readonly JobEventPayload[]): Promise<boolean> {
    return this.#array.append(
      ...payloads.map(
        (payload): Decision =>
          (view) =>
            isFinal(view.state) ? undefined : payload,
      ),
    )
  }

  #holderOf({ node, session }: Session): Holder {
    const known = this.#holders.get(keyOf({ node, session }))
    if (known) return known
    const { context } = this.#ports
    const waker = new Waker(context.sleep)
    const holder = {
      node,
      session,
      waker,
      renewedMs: context.runtime.nowMs,
      pendingCount: 0,
      isLeaving: false,
      slotsCount: this.#atOnce ?? 0,
    }
    this.#holders.set(keyOf(holder), holder)
    inBackground(context, this.#array.id, this.#watch(holder))
    return holder
  }

  /** Recalls a session's ranges once it is over, until its worker answers or their leases expire. */
  async #watch(holder: Holder): Promise<void> {
    for (;;) {
      await holder.waker.wait(WATCH_MS)
      const { held, cancelling } = this.#array.view
      if (!holder.isLeaving && !held && !cancelling && this.#silentMs(holder) < SILENCE_MS) continue
      await Promise.all(this.#rangesOf(holder).map((range) => this.#recall(range, range.elements)))
      await this.#mutex.run(() => this.#expire(holder))
      if (this.#rangesOf(holder).length === 0) break
    }
    this.#holders.delete(keyOf(holder))
    this.#ports.onLeft()
  }

  async #expire(holder: Holder): Promise<void> {
    const { node } = holder
    const reason = shorten(`${this.#ports.context.nameOf(node)} is not responding`)
    for (const range of this.#rangesOf(holder)) {
      const limitMs = this.#array.view.cancelling?.isForced ? GRACE_MS : expiryMsOf(range.leaseMs)
      if (this.#silentMs(holder) >= limitMs)
        await this.#adopt(range, range.elements, () => ({ type: 'unit-lost', unit: 0, node, attempt: 1, reason }))
    }
  }

  #silentMs({ renewedMs }: Holder): number {
    return this.#ports.context.runtime.nowMs - renewedMs
  }
}

/** Returns the element of a unit that a range could have started. */
export function firstAttemptOf(unitId: UnitId): ReturnType<typeof parseElementId> {
  const unit = parseUnitId(unitId)
  return unit?.attempt === 1 && unit.index === 0 ? parseElementId(unit.jobId) : undefined
}

function keyOf({ node, session }: Session): string {
  return `${node} ${session}`
}
