import { Semaphore, type PeerId } from '../../../overlay/index.ts'
import {
  Backoff,
  GANG_STAND_MS,
  LOOK_BACKOFF,
  LOOK_GAP_MS,
  NODES_CHANGED_MS,
  SEEK_GAP_MS,
  STAND_MS,
  type JobId,
} from '../base/index.ts'
import type { JobRecord } from '../log/index.ts'
import {
  isLooking,
  isUnplaced,
  lackOf,
  type JobReply,
  type JobRequest,
  type JobView,
  type QueuePlace,
} from '../model/index.ts'
import type { Placer } from '../placement/index.ts'
import { inBackground, isStopping, type JobWorld, type Tenure } from '../ports/index.ts'
import type { JobTable } from './job-table.ts'
import { kindOf, WaitingJobs } from './waiting-jobs.ts'

/** Jobs being placed at the same time; the others wait their turn. */
export const PLACING_COUNT_MAX = 16

/**
 * Decides when each waiting job tries to find nodes again: after an offer from a node, a membership change, the end of
 * another job, or a timeout. It also limits how many placements run at once.
 */
export class WaitQueue {
  readonly #world: JobWorld
  readonly #tenure: Tenure
  readonly #table: JobTable
  readonly #placer: Placer
  readonly #semaphore = new Semaphore(PLACING_COUNT_MAX)
  readonly #waiting = new WaitingJobs()
  readonly #looks: Backoff
  #isLooking = false
  #isNodesChangeNoted = false
  /** Nodes that have changed, and at which jobs wait that may have been forgotten. */
  readonly #renewing = new Set<PeerId>()

  constructor(world: JobWorld, tenure: Tenure, table: JobTable, placer: Placer) {
    this.#world = world
    this.#tenure = tenure
    this.#table = table
    this.#placer = placer
    this.#looks = new Backoff(world.runtime.rng, LOOK_BACKOFF)
  }

  /** Looks for nodes once; or why there are none. */
  async seek(job: JobRecord): Promise<string | undefined> {
    const isOffered = this.#placer.hasOffers(job)
    const kind = job.view.state === 'submitted' || isOffered ? undefined : kindOf(job)
    const reason = isOffered ? await this.#attempt(job) : await this.#semaphore.run(() => this.#attempt(job))
    // Where it has found room that nobody offered, there may be more.
    if (kind !== undefined && !isLooking(job.view)) for (const next of this.#waiting.after(kind)) next.placing.poke()
    return reason
  }

  /** Has it wait, in the queues of nodes where it can. Says for how long; nothing where that is long, and the lookout wakes it in time. */
  async lineUp(job: JobRecord, backoff: Backoff, untilMs: number): Promise<number | undefined> {
    const standMs = Math.max(isGang(job.view) ? GANG_STAND_MS : STAND_MS, this.#waiting.count * LOOK_GAP_MS)
    const isQueued = await this.#semaphore.run(() => this.#placer.queue(job, standMs))
    if (isQueued) backoff.reset()
    const seekMs = (): number => Math.max(backoff.next(), this.#waiting.countOf(kindOf(job)) * SEEK_GAP_MS)
    const restMs = isQueued ? standMs : (this.#placer.restMs(job) ?? seekMs())
    const { nowMs } = this.#world.runtime
    this.#waiting.add(job, nowMs + restMs)
    this.#lookOut()
    const isPatient = isQueued && restMs >= STAND_MS && untilMs === Infinity
    return isPatient ? undefined : Math.min(restMs, untilMs - nowMs)
  }

  /** Until it is worth to look for nodes again. */
  async standBy(job: JobRecord, restMs: number | undefined): Promise<void> {
    await job.placing.wait(restMs)
    this.#waiting.delete(job)
  }

  /** Nothing waits for it until it is woken: suspended functions would be a quarter of the memory of a long queue. */
  park(job: JobRecord, resume: () => Promise<void>): 'parked' {
    job.placing.whenPoked(() => {
      this.#waiting.delete(job)
      inBackground(this.#world, job.id, resume())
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
    if (!job || !isLooking(job.view) || !this.#placer.offered(job, from))
      return { type: 'given-up', reason: 'it does not wait there any more' }
    if (this.#placer.hasOffers(job)) job.placing.poke()
    return { type: 'noted' }
  }

  /** The same where it would have to stop others for that. */
  couldPreempt(from: PeerId, { jobId }: JobRequest & { type: 'could-preempt' }): JobReply {
    const job = this.#table.record(jobId)
    if (!job || !isLooking(job.view)) return { type: 'given-up', reason: 'it does not wait there any more' }
    return this.#placer.couldPreempt(job, from) ? { type: 'noted' } : { type: 'refused', reason: 'not there, for now' }
  }

  /** Membership has changed its mind about a node, or learnt something new of it. */
  nodeChanged(node: PeerId): void {
    if (this.#waiting.count === 0) return
    if (!this.#renewing.has(node)) {
      this.#renewing.add(node)
      const renewing = this.#placer
        .nodeChanged(node, [...this.#waiting.jobs()])
        .finally(() => this.#renewing.delete(node))
      inBackground(this.#world, node, renewing)
    }
    if (this.#isNodesChangeNoted) return
    this.#isNodesChangeNoted = true
    inBackground(
      this.#world,
      node,
      this.#world.sleep(NODES_CHANGED_MS).then(() => {
        this.#isNodesChangeNoted = false
        this.tryWaiting()
        this.#tryFirsts()
      }),
    )
  }

  /** There may be room now: those who wait longest look at once, the others when their time comes. Who stands in queues is told. */
  tryWaiting(): void {
    this.#looks.reset()
    let left = PLACING_COUNT_MAX
    for (const job of this.#waiting.jobs()) {
      if (this.#placer.isQueued(job)) continue
      if (left-- === 0) return
      job.placing.poke()
    }
  }

  async #attempt(job: JobRecord): Promise<string | undefined> {
    if (!isLooking(job.view)) return undefined
    try {
      return await this.#placer.attempt(job)
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      this.#world.trouble(job.id, thrown)
      return undefined
    }
  }

  #lookOut(): void {
    if (this.#isLooking) return
    this.#isLooking = true
    const looking = async (): Promise<void> => {
      while (this.#waiting.count > 0) {
        await this.#world.sleep(this.#looks.next())
        for (const job of this.#waiting.due(this.#world.runtime.nowMs)) job.placing.poke()
        this.#tryFirsts()
      }
      this.#isLooking = false
    }
    inBackground(this.#world, this.#tenure.home, looking())
  }

  /** There may be room at nodes where nobody waits: who comes first of each kind looks, and where that finds some, the next. */
  #tryFirsts(): void {
    for (const job of this.#waiting.firsts(PLACING_COUNT_MAX)) job.placing.poke()
  }
}

function isGang(view: JobView): boolean {
  return lackOf(view).countMin > 1
}
