import { Semaphore, type PeerId } from '../../../overlay/index.ts'
import {
  Backoff,
  OFFER_BACKOFF,
  OFFER_MS_MAX,
  OFFER_SILENCE_MS,
  QUEUE_LOOK_MS,
  shorten,
  Waker,
  type JobId,
} from '../base/index.ts'
import type { Claim, JobReply, JobRequest, QueuePlace } from '../model/index.ts'
import { inBackground, isStopping, unlessStopping, type Capacity, type JobContext } from '../ports/index.ts'
import {
  UnitQueue,
  type Estimate,
  type NodeState,
  type Plan,
  type Preemptible,
  type Preemption,
  type QueueNode,
  type UnitRequest,
} from '../scheduling/index.ts'
import { PRIORITY_MAX } from '../spec/index.ts'
import type { BackfillWindow } from '../why/index.ts'

/**
 * Whose turn it is at a node. Jobs for which there was no room wait here, and in the queues of a few other nodes; the controller takes whichever has room first, as
 * Sparrow binds tasks late (Ousterhout, Wendell, Zaharia and Stoica, SOSP 2013).
 *
 * At every change the plan is made anew (`unit-queue.ts`), and the controllers of those that could start now are told so. Such an *offer*
 * promises nothing: it is a controller's hold that takes the room, and only what the latest plan gives is held. So of two gangs that wait for each
 * other's nodes the one that comes first takes the other's offer away (wound-wait: Rosenkrantz, Stearns and Lewis, ACM TODS 3(2), 1978). All
 * nodes agree on which one that is (`queue-order.ts`), so gangs only ever wait for those before them, and the first of all for nothing but what runs.
 *
 * The queue is in memory alone: who waits here comes again after a while, in the place that he had.
 */
export class NodeQueue {
  readonly #context: JobContext
  readonly #node: QueuedNode
  readonly #queue: UnitQueue
  readonly #entries = new Map<string, Entry>()
  /** Those that could start now: gangs if their other nodes have room, and until then others in their place. */
  #offered: ReadonlySet<Entry> = new Set()
  #lent: ReadonlySet<Entry> = new Set()
  #estimates: { readonly madeMs: number; readonly byId: ReadonlyMap<string, Estimate> } | undefined
  #isPolling = false
  #isToSettle = false

  constructor(context: JobContext, node: QueuedNode) {
    this.#context = context
    this.#node = node
    this.#queue = new UnitQueue(node)
  }

  /** What is free and nobody here could take. */
  beside({ cores, memoryBytes }: Capacity): Capacity {
    for (const entry of this.#offered) {
      const request = this.#lent.has(entry) ? undefined : this.#queue.get(entry.id)
      if (!request) continue
      cores -= request.cores
      memoryBytes -= request.memoryBytes
    }
    return { cores: Math.max(0, cores), memoryBytes: Math.max(0, memoryBytes) }
  }

  /** What is kept for the first that cannot start yet. */
  get next(): BackfillWindow | undefined {
    const node = this.#node.state()
    const { reserved } = this.#queue.plan(node)
    return reserved && { startInMs: Math.ceil(reserved.fromMs - node.nowMs), spare: reserved.spare }
  }

  wait(from: PeerId, asked: JobRequest & { type: 'wait' }): JobReply {
    const { nowMs } = this.#context.runtime
    const request = this.#requestOf(from, asked, asked.claim)
    const { unitId: id } = request
    const refusal = this.#node.queueBlocker(request) ?? this.#add(request)
    if (refusal !== undefined) return { type: 'refused', reason: shorten(refusal) }
    this.#queue.expect(id, asked.notBeforeInMs === undefined ? undefined : nowMs + asked.notBeforeInMs)
    const untilMs = nowMs + asked.forMs
    const entry = this.#entries.get(id)
    if (entry) entry.untilMs = untilMs
    else {
      const waker = new Waker(this.#context.sleep)
      this.#entries.set(id, { id, request, jobId: asked.jobId, controller: from, waker, untilMs, isOffering: false })
    }
    this.#settleSoon()
    this.#node.onWaiting()
    this.#look()
    const place = this.#placeOf(id)
    return { type: 'waiting', isNew: !entry, ...(place && { place }) }
  }

  leave(from: PeerId, jobId: JobId): void {
    this.#forget(idOf(from, jobId))
    this.#settleSoon()
  }

  /** Takes a unit out that is given room now; or why it is not its turn. Of a gang this is asked when all other nodes have room. */
  admit(from: PeerId, asked: Wanted, claim: Claim = lastOf(from)): string | undefined {
    const count = this.#queue.count
    if (count === 0) return undefined
    const id = idOf(from, asked.jobId)
    const entry = this.#entries.get(id)
    if (entry) this.#queue.expect(id, undefined)
    const newcomer = entry ? undefined : this.#requestOf(from, asked, claim)
    const { starts } = this.#queue.plan(this.#node.state(), newcomer)
    if (!starts.some(({ unitId }) => unitId === id))
      return `other jobs go first: ${count} ${count === 1 ? 'unit is' : 'units are'} queued`
    this.#forget(id)
    return undefined
  }

  /** To be called whenever room has come or gone. */
  settle(): void {
    const before = this.#offered
    if (before.size === 0 && this.#queue.count === 0) return
    const entriesOf = (plan: Plan | undefined): Entry[] =>
      plan?.starts.map(({ unitId }) => this.#entries.get(unitId)!) ?? []
    const node = this.#node.state()
    const next = entriesOf(this.#queue.plan(node))
    this.#lent = new Set(entriesOf(this.#queue.planIfReady(node)).filter((entry) => !next.includes(entry)))
    this.#offered = new Set([...next, ...this.#lent])
    for (const entry of before) if (!next.includes(entry)) delete entry.keptSinceMs
    for (const entry of next) entry.keptSinceMs ??= node.nowMs
    for (const entry of this.#offered) {
      if (before.has(entry)) continue
      if (entry.isOffering) entry.waker.wake()
      else inBackground(this.#context, entry.jobId, this.#send(entry))
    }
    this.#node.onWaiting()
  }

  /** For whom room could be made by stopping some of these units, first come first. */
  preemptions(preemptible: readonly Preemptible[]): PlannedPreemption[] {
    return this.#queue.preemptions(this.#node.state(), preemptible).map((preemption) => {
      const { jobId, controller } = this.#entries.get(preemption.request.unitId)!
      return { ...preemption, jobId, controller }
    })
  }

  /** At once where few wait, else for all who come and go within a moment: a plan goes through the whole queue. */
  #settleSoon(): void {
    if (this.#node.state().free.cores === 0 || this.#isToSettle) return
    if (this.#queue.count < SETTLED_AT_ONCE_MAX) return this.settle()
    this.#isToSettle = true
    const settling = this.#context.sleep(SETTLE_MS).then(() => {
      this.#isToSettle = false
      this.settle()
    })
    inBackground(this.#context, this.#context.runtime.self, settling)
  }

  /** Nobody waits here any more. */
  clear(): void {
    for (const id of this.#entries.keys()) this.#forget(id)
  }

  /** Offers its room to a controller until that takes it, does not want it, or is silent: then the others come first. */
  async #send(entry: Entry): Promise<void> {
    const { runtime } = this.#context
    const backoff = new Backoff(runtime.rng, OFFER_BACKOFF)
    let heardMs = runtime.nowMs
    entry.isOffering = true
    while (this.#isOffered(entry)) {
      try {
        const reply = await this.#context.ask(entry.controller, { type: 'offer', jobId: entry.jobId })
        heardMs = runtime.nowMs
        const keptMs = heardMs - (entry.keptSinceMs ?? heardMs)
        if (reply.type === 'given-up' || keptMs >= OFFER_MS_MAX) this.leave(entry.controller, entry.jobId)
      } catch (thrown) {
        if (isStopping(thrown)) throw thrown
        const isSilent = runtime.nowMs - heardMs >= OFFER_SILENCE_MS
        if (isSilent && this.#isOffered(entry)) return this.#skipSilentController(entry)
      }
      if (this.#isOffered(entry)) await entry.waker.wait(backoff.next())
    }
    entry.isOffering = false
  }

  /** Has all that a silent controller has here wait outside of the queue, until it answers or they go. */
  async #skipSilentController(entry: Entry): Promise<void> {
    const { controller } = entry
    const ownEntries = (): Entry[] => [...this.#entries.values()].filter((each) => each.controller === controller)
    for (const { id } of ownEntries()) this.#queue.remove(id)
    this.settle()
    for (let [first] = ownEntries(); first; [first] = ownEntries())
      try {
        await this.#context.sleep(OFFER_SILENCE_MS)
        const reply = await this.#context.ask(controller, { type: 'offer', jobId: first.jobId })
        if (reply.type === 'given-up') this.#forget(first.id)
        for (const each of ownEntries()) if (this.#add(each.request) !== undefined) this.#forget(each.id)
        break
      } catch (thrown) {
        if (isStopping(thrown)) throw thrown
      }
    entry.isOffering = false
    this.settle()
  }

  /** Why it may not wait here. */
  #add(request: UnitRequest): string | undefined {
    const added = this.#queue.add(request)
    if (!added.isAccepted) return added.reason
    if (added.displaced) this.#forget(added.displaced.unitId)
    return undefined
  }

  #isOffered(entry: Entry): boolean {
    return this.#offered.has(entry) && this.#entries.get(entry.id) === entry
  }

  #forget(id: string): void {
    const entry = this.#entries.get(id)
    if (!entry) return
    this.#entries.delete(id)
    this.#queue.remove(id)
    entry.waker.wake()
  }

  /** Time alone makes room too: a hold ends, and the other nodes of a gang are ready. */
  #look(): void {
    if (this.#isPolling) return
    this.#isPolling = true
    const looking = async (): Promise<void> => {
      while (this.#entries.size > 0) {
        await this.#context.sleep(QUEUE_LOOK_MS)
        const { nowMs } = this.#context.runtime
        for (const { id, untilMs } of this.#entries.values()) if (untilMs <= nowMs) this.#forget(id)
        this.#evictUnstartable()
        this.settle()
      }
      this.#isPolling = false
    }
    inBackground(this.#context, this.#context.runtime.self, looking())
  }

  /**
   * Who can start here no more has to wait elsewhere. An offer says so: its controller comes for the room, is refused with the reason, and leaves the
   * node out.
   */
  #evictUnstartable(): void {
    const semaphore = new Semaphore(SENT_AWAY_AT_ONCE)
    for (const { id, request, jobId, controller } of this.#entries.values()) {
      if (this.#node.queueBlocker(request) === undefined) continue
      this.#forget(id)
      const offering = semaphore.run(() => this.#context.ask(controller, { type: 'offer', jobId }))
      inBackground(this.#context, jobId, offering.catch(unlessStopping))
    }
  }

  /** The whole queue is gone through for it, so the longer it is the older may an answer be. */
  #placeOf(id: string): QueuePlace | undefined {
    const { nowMs } = this.#context.runtime
    if (!this.#estimates || nowMs - this.#estimates.madeMs >= Math.min(this.#queue.count, ESTIMATE_REUSED_MS_MAX)) {
      const estimates = this.#queue.estimate(this.#node.state())
      this.#estimates = { madeMs: nowMs, byId: new Map(estimates.map((estimate) => [estimate.unitId, estimate])) }
    }
    const estimate = this.#estimates.byId.get(id)
    if (!estimate) return undefined
    const { aheadCount, startMs, roomAtMs: availableAtMs, isGuess } = estimate
    const inMs = (atMs: number): number => Math.max(0, Math.ceil(atMs - nowMs))
    return {
      aheadCount,
      isGuess,
      ...(startMs !== undefined && { startInMs: inMs(startMs) }),
      ...(availableAtMs !== undefined && { roomInMs: inMs(availableAtMs) }),
    }
  }

  #requestOf(from: PeerId, { jobId, cores, memoryBytes }: Wanted, claim: Claim): UnitRequest {
    const { owner, priority, limitMs, waitedMs, gangSinceMs } = claim
    return {
      unitId: idOf(from, jobId),
      owner,
      cores,
      memoryBytes,
      priority,
      queuedAtMs: this.#context.runtime.nowMs - waitedMs,
      ...(limitMs !== undefined && { limitMs }),
      ...(gangSinceMs !== undefined && { gang: { jobId, sinceMs: gangSinceMs } }),
    }
  }
}

interface Wanted extends Capacity {
  readonly jobId: JobId
}

/** What a queue knows of its node. */
export interface QueuedNode extends QueueNode {
  state(): NodeState
  /** Why such a unit would wait here in vain. */
  queueBlocker(request: UnitRequest): string | undefined
  /** Some wait, and it may be others than before, or beside others that run. */
  onWaiting(): void
}

const SETTLED_AT_ONCE_MAX = 100
const SETTLE_MS = 50
const ESTIMATE_REUSED_MS_MAX = 1_000
const SENT_AWAY_AT_ONCE = 32

/** Who does not say as what it comes. */
function lastOf(controller: PeerId): Claim {
  return { owner: controller, priority: -PRIORITY_MAX, waitedMs: 0 }
}

interface Entry {
  readonly id: string
  readonly request: UnitRequest
  readonly jobId: JobId
  readonly controller: PeerId
  /** Wakes who tells its controller. */
  readonly waker: Waker
  /** It goes then, unless its controller comes again. */
  untilMs: number
  isOffering: boolean
  /** Since when room is kept for it that it could take. */
  keptSinceMs?: number
}

/** A job has one unit a node; and nobody takes the place of another's. */
function idOf(controller: PeerId, jobId: JobId): string {
  return `${jobId} ${controller}`
}

export interface PlannedPreemption extends Preemption {
  readonly jobId: JobId
  readonly controller: PeerId
}
