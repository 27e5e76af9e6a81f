import { Backoff, Semaphore, type PeerId } from '../../../overlay/index.ts'
import {
  GANG_QUEUE_REFRESH_MS,
  LOOK_BACKOFF,
  LOOK_GAP_MS,
  NODES_CHANGED_MS,
  SEEK_GAP_MS,
  QUEUE_REFRESH_MS,
  type JobId,
  shorten,
} from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import {
  needsNodes,
  isUnplaced,
  shortfallOf,
  type JobReply,
  type JobRequest,
  type JobView,
  type QueuePlace,
} from '../model/index.ts'
import { type Placer, rejected } from '../placement/index.ts'
import { inBackground, isStopping, type JobContext, type Leadership, retryForever } from '../ports/index.ts'
import type { JobTable } from './job-table.ts'
import { kindOf, WaitingJobs } from './waiting-jobs.ts'
import { estimateStart, type StartEstimate } from '../why/index.ts'
import { ChildCoresGate } from './child-limits.ts'

/** How many jobs a controller places at once. */
export const PLACING_COUNT_MAX = 16

/**
 * Decides when each waiting job tries to find nodes again: after an offer from a node, a membership change, the end of
 * another job, or a timeout. It also limits how many placements run at once.
 */
export class WaitQueue {
  readonly #context: JobContext
  readonly #leadership: Leadership
  readonly #table: JobTable
  readonly #placer: Placer
  readonly #semaphore = new Semaphore(PLACING_COUNT_MAX)
  readonly #waiting = new WaitingJobs()
  readonly #childCores = new ChildCoresGate((parent) =>
    this.#table.childrenOf(parent).flatMap((child) => this.#table.targetsOf(child, child.id)),
  )
  readonly #pollBackoff: Backoff
  #isPolling = false
  #isNodesChangeNoted = false
  /** Changed nodes whose queue entries are being refreshed, in case they restarted and lost them. */
  readonly #renewing = new Set<PeerId>()

  constructor(context: JobContext, leadership: Leadership, table: JobTable, placer: Placer) {
    this.#context = context
    this.#leadership = leadership
    this.#table = table
    this.#placer = placer
    placer.watchQueues((job) => this.#waiting.noteLoss(job))
    this.#pollBackoff = new Backoff(context.runtime.rng, LOOK_BACKOFF)
  }

  /** Makes one placement attempt. Returns the reason if the job must keep waiting. */
  tryPlacing(job: ControlledJob): Promise<string | undefined> {
    if (job.view.description.parent?.cores === undefined) return this.#tryWithinQuota(job)
    return this.#childCores.pass(job, () => this.#tryWithinQuota(job))
  }

  #tryWithinQuota(job: ControlledJob): Promise<string | undefined> {
    if (job.isOverLimit) return Promise.resolve('the array is at its concurrency limit')
    const { quota } = this.#placer
    if (!quota?.applies(job)) return this.#tryPlacing(job)
    // The ledger is asked outside the semaphore, so that its outage cannot delay the jobs of members without a quota.
    return quota
      .pass(job, () => this.#tryPlacing(job))
      .then(async (result) => {
        if (quota.reasonOf(job) !== undefined) this.#placer.leaveQueues(job)
        if (typeof result !== 'object') return result
        if (job.view.reserved && result.isShortage)
          await retryForever(this.#context, job.id, () => job.append((view) => rejected(view, shorten(result.reason))))
        return result.reason
      })
  }

  /** Returns why a job is waiting for quota, if it is. For an array, uses its next waiting element. */
  quotaWait(jobId: JobId): string | undefined {
    const job = this.#nextWaiting(jobId)
    return job && needsNodes(job.view)
      ? (this.#childCores.reasonOf(job) ?? this.#placer.quota?.reasonOf(job))
      : undefined
  }

  #nextWaiting(jobId: JobId): ControlledJob | undefined {
    const elements = [...(this.#table.arrayRun(jobId)?.active ?? [])]
    return elements.find(({ view }) => isUnplaced(view)) ?? this.#table.record(jobId)
  }

  async #tryPlacing(job: ControlledJob): Promise<string | undefined> {
    const isOffered = this.#placer.hasOffers(job)
    const kind = job.view.state === 'submitted' || isOffered ? undefined : kindOf(job)
    const reason = isOffered ? await this.#attempt(job) : await this.#semaphore.run(() => this.#attempt(job))
    // The job found capacity without an offer, so there may be more for the next one.
    if (kind !== undefined && !needsNodes(job.view)) for (const next of this.#waiting.after(kind)) next.placing.wake()
    return reason
  }

  /**
   * Marks a job as waiting, and adds it to node queues if possible. Returns how long it should sleep, or undefined if
   * the polling loop or the quota gate will wake it.
   */
  async enqueue(job: ControlledJob, backoff: Backoff, untilMs: number): Promise<number | undefined> {
    if (this.#childCores.reasonOf(job) !== undefined) {
      this.#placer.leaveQueues(job)
      return Math.min(QUEUE_REFRESH_MS, untilMs - this.#context.runtime.nowMs)
    }
    if (job.isOverLimit || this.#placer.quota?.reasonOf(job) !== undefined)
      return untilMs === Infinity ? undefined : untilMs - this.#context.runtime.nowMs
    const refreshMs = Math.max(
      isGang(job.view) ? GANG_QUEUE_REFRESH_MS : QUEUE_REFRESH_MS,
      this.#waiting.count * LOOK_GAP_MS,
    )
    const isQueued = await this.#semaphore.run(() => this.#placer.queue(job, refreshMs))
    if (isQueued) backoff.reset()
    const seekMs = (): number => Math.max(backoff.next(), this.#waiting.countOf(kindOf(job)) * SEEK_GAP_MS)
    const restMs = isQueued ? refreshMs : (this.#placer.restMs(job) ?? seekMs())
    const { nowMs } = this.#context.runtime
    this.#waiting.add(job, nowMs + restMs)
    this.#startPolling()
    const canPark = isQueued && restMs >= QUEUE_REFRESH_MS && untilMs === Infinity
    return canPark ? undefined : Math.min(restMs, untilMs - nowMs)
  }

  /** Sleeps until the job should try to find nodes again. */
  async waitForTurn(job: ControlledJob, restMs: number | undefined): Promise<void> {
    await job.placing.wait(restMs)
    this.#waiting.delete(job)
  }

  /** Calls `resume` when the job is next woken. Suspended functions would take 25% of the memory of a long queue. */
  park(job: ControlledJob, resume: () => Promise<void>): 'parked' {
    job.placing.whenWoken(() => {
      this.#waiting.delete(job)
      inBackground(this.#context, job.id, resume())
    })
    return 'parked'
  }

  /** Runs work for a waiting job under the same concurrency limit as placements. */
  throttle<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.#semaphore.run(work)
  }

  /** Returns a job's positions in node queues. For an array, uses its next waiting element. */
  async places(jobId: JobId): Promise<ReadonlyMap<PeerId, QueuePlace>> {
    const job = this.#nextWaiting(jobId)
    return job ? this.#placer.places(job) : new Map()
  }

  /** Estimates when a job starts, from what its nodes last said. For an array, uses its next waiting element. */
  estimate(view: JobView): StartEstimate | undefined {
    const job = this.#nextWaiting(view.id)
    return estimateStart(view, {
      wallMs: this.#context.runtime.wallMs,
      nameOf: this.#context.nameOf,
      awaitsQuota: this.quotaWait(view.id) !== undefined,
      elements: Array.from(this.#table.arrayRun(view.id)?.active ?? [], (element) => element.view),
      ...(job && this.#placer.outlookOf(job)),
    })
  }

  /** Handles a node's offer of resources for a queued job. */
  offer(from: PeerId, { jobId, isInTurn = false, isWithdrawn }: JobRequest & { type: 'offer' }): JobReply {
    const job = this.#table.record(jobId)
    if (job && isWithdrawn) {
      this.#placer.offerWithdrawn(job, from)
      return { type: 'noted' }
    }
    if (!job || !needsNodes(job.view) || !this.#placer.offered(job, from, isInTurn))
      return { type: 'given-up', reason: 'the job is no longer queued on this node' }
    if (this.#placer.hasOffers(job)) job.placing.wake()
    return { type: 'noted' }
  }

  /** Handles a node's offer to preempt other units for a queued job. */
  couldPreempt(from: PeerId, { jobId }: JobRequest & { type: 'could-preempt' }): JobReply {
    const job = this.#table.record(jobId)
    if (!job || !needsNodes(job.view)) return { type: 'given-up', reason: 'the job is no longer queued on this node' }
    return this.#placer.couldPreempt(job, from)
      ? { type: 'noted' }
      : { type: 'refused', reason: 'the job does not need preemption on this node now' }
  }

  /** Refreshes the queue entries at a changed node, and schedules another placement round. */
  nodeChanged(node: PeerId): void {
    if (this.#waiting.count === 0) return
    if (!this.#renewing.has(node)) {
      this.#renewing.add(node)
      const renewing = this.#placer
        .nodeChanged(node, [...this.#waiting.jobs()])
        .finally(() => this.#renewing.delete(node))
      inBackground(this.#context, node, renewing)
    }
    if (this.#isNodesChangeNoted) return
    this.#isNodesChangeNoted = true
    inBackground(
      this.#context,
      node,
      this.#context.sleep(NODES_CHANGED_MS).then(() => {
        this.#isNodesChangeNoted = false
        this.wakeWaiting()
        this.#wakeFirstOfEachKind()
      }),
    )
  }

  /**
   * Wakes the longest-waiting jobs because capacity may have been freed. Skips jobs in node queues, which get offers.
   */
  wakeWaiting(): void {
    this.#pollBackoff.reset()
    this.#placer.quota?.wake()
    this.#childCores.wake()
    for (const job of this.#waiting.unqueued(PLACING_COUNT_MAX, (one) => this.#placer.isQueued(one))) job.placing.wake()
  }

  async #attempt(job: ControlledJob): Promise<string | undefined> {
    const owned = job.array ?? job
    // The update wakes the job when it is done.
    if (!needsNodes(job.view) || owned.isUpdating || job.missedUpdate) return undefined
    if (owned.view.update && this.#table.arrayRun(owned.id)?.isThrottled(job)) return undefined
    owned.placingCount++
    try {
      return this.#placer.quota?.recall(job) ?? (await this.#placer.attempt(job))
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      this.#context.onError(job.id, thrown)
      return undefined
    } finally {
      owned.placingCount--
    }
  }

  #startPolling(): void {
    if (this.#isPolling) return
    this.#isPolling = true
    const looking = async (): Promise<void> => {
      while (this.#waiting.count > 0) {
        await this.#context.sleep(this.#pollBackoff.next())
        for (const job of this.#waiting.due(this.#context.runtime.nowMs)) job.placing.wake()
        this.#wakeFirstOfEachKind()
      }
      this.#isPolling = false
    }
    inBackground(this.#context, this.#leadership.origin, looking())
  }

  /**
   * Wakes the first job of each kind to look for capacity on nodes where nothing is queued. If it succeeds, it wakes
   * the next.
   */
  #wakeFirstOfEachKind(): void {
    for (const job of this.#waiting.firsts(PLACING_COUNT_MAX)) job.placing.wake()
  }
}

function isGang(view: JobView): boolean {
  return shortfallOf(view).countMin > 1
}
