import { Semaphore, type PeerId } from '../../../overlay/index.ts'
import {
  Backoff,
  GANG_QUEUE_REFRESH_MS,
  LOOK_BACKOFF,
  LOOK_GAP_MS,
  NODES_CHANGED_MS,
  SEEK_GAP_MS,
  QUEUE_REFRESH_MS,
  type JobId,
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
import type { Placer } from '../placement/index.ts'
import { inBackground, isStopping, type JobContext, type Leadership } from '../ports/index.ts'
import type { JobTable } from './job-table.ts'
import { kindOf, WaitingJobs } from './waiting-jobs.ts'

/** Jobs being placed at the same time; the others wait their turn. */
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
  readonly #pollBackoff: Backoff
  #isPolling = false
  #isNodesChangeNoted = false
  /** Nodes that have changed, and at which jobs wait that may have been forgotten. */
  readonly #renewing = new Set<PeerId>()

  constructor(context: JobContext, leadership: Leadership, table: JobTable, placer: Placer) {
    this.#context = context
    this.#leadership = leadership
    this.#table = table
    this.#placer = placer
    this.#pollBackoff = new Backoff(context.runtime.rng, LOOK_BACKOFF)
  }

  /** Looks for nodes once; or why there are none. */
  async tryPlacing(job: ControlledJob): Promise<string | undefined> {
    const isOffered = this.#placer.hasOffers(job)
    const kind = job.view.state === 'submitted' || isOffered ? undefined : kindOf(job)
    const reason = isOffered ? await this.#attempt(job) : await this.#semaphore.run(() => this.#attempt(job))
    // Where it has found room that nobody offered, there may be more.
    if (kind !== undefined && !needsNodes(job.view)) for (const next of this.#waiting.after(kind)) next.placing.wake()
    return reason
  }

  /** Has it wait, in the queues of nodes where it can. Says for how long; nothing where that is long, and the lookout wakes it in time. */
  async enqueue(job: ControlledJob, backoff: Backoff, untilMs: number): Promise<number | undefined> {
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

  /** Until it is worth to look for nodes again. */
  async waitForTurn(job: ControlledJob, restMs: number | undefined): Promise<void> {
    await job.placing.wait(restMs)
    this.#waiting.delete(job)
  }

  /** Nothing waits for it until it is woken: suspended functions would be a quarter of the memory of a long queue. */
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

  /** Where a job waits for room, of an array its next element; nowhere where it does not. */
  async places(jobId: JobId): Promise<ReadonlyMap<PeerId, QueuePlace>> {
    const elements = [...(this.#table.arrayRun(jobId)?.active ?? [])]
    const job = elements.find(({ view }) => isUnplaced(view)) ?? this.#table.record(jobId)
    return job ? this.#placer.places(job) : new Map()
  }

  /** A node in whose queue a job waits has room for it. */
  offer(from: PeerId, { jobId }: JobRequest & { type: 'offer' }): JobReply {
    const job = this.#table.record(jobId)
    if (!job || !needsNodes(job.view) || !this.#placer.offered(job, from))
      return { type: 'given-up', reason: 'the job is no longer queued on this node' }
    if (this.#placer.hasOffers(job)) job.placing.wake()
    return { type: 'noted' }
  }

  /** The same where it would have to stop others for that. */
  couldPreempt(from: PeerId, { jobId }: JobRequest & { type: 'could-preempt' }): JobReply {
    const job = this.#table.record(jobId)
    if (!job || !needsNodes(job.view)) return { type: 'given-up', reason: 'the job is no longer queued on this node' }
    return this.#placer.couldPreempt(job, from)
      ? { type: 'noted' }
      : { type: 'refused', reason: 'the job does not need preemption on this node now' }
  }

  /** Membership has changed its mind about a node, or learnt something new of it. */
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

  /** There may be room now: those who wait longest look at once, the others when their time comes. Who stands in queues is told. */
  wakeWaiting(): void {
    this.#pollBackoff.reset()
    let left = PLACING_COUNT_MAX
    for (const job of this.#waiting.jobs()) {
      if (this.#placer.isQueued(job)) continue
      if (left-- === 0) return
      job.placing.wake()
    }
  }

  async #attempt(job: ControlledJob): Promise<string | undefined> {
    if (!needsNodes(job.view)) return undefined
    try {
      return await this.#placer.attempt(job)
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      this.#context.onError(job.id, thrown)
      return undefined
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

  /** There may be room at nodes where nobody waits: who comes first of each kind looks, and where that finds some, the next. */
  #wakeFirstOfEachKind(): void {
    for (const job of this.#waiting.firsts(PLACING_COUNT_MAX)) job.placing.wake()
  }
}

function isGang(view: JobView): boolean {
  return shortfallOf(view).countMin > 1
}
