import { Backoff, type ComputeClaim, type Quotas } from '../../../overlay/index.ts'
import { AVOID_MS, Waker } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { needsNodes, shortfallOf, inTurn } from '../model/index.ts'
import { inBackground, reasonOf, unlessStopping, type JobContext } from '../ports/index.ts'
import { durationOf, leastSizeOf, chargedAccounts, type QuotaSize } from './claims.ts'

/** How often a queue asks the ledger. The end of one of this controller's jobs restarts the backoff. */
const POLL_BACKOFF = { firstMs: 50, lastMs: 1_000 } as const
/** The average interval between all of a controller's polls, however many queues it has. */
const POLL_GAP_MS = 20
/** How long a queue waits for one job's placement before it lets the next one try. */
const TURN_MS_MAX = 1_000

export interface QuotaObstacle {
  readonly reason: string
  /** Whether the ledger has answered. */
  readonly isShortage: boolean
}

/** The waiting jobs of one owner that need the same share of a quota. */
interface Queue {
  readonly jobs: Set<ControlledJob>
  readonly waker: Waker
  readonly backoff: Backoff
  obstacle: QuotaObstacle
  /** The job that may try now, and a function that ends its turn. */
  turn?: { readonly job: ControlledJob; readonly end: () => void } | undefined
}

/**
 * Keeps a controller's jobs away from workers while their owner's quota cannot cover all their units. It only
 * avoids futile placements: the workers take the grants. A waiting job holds nothing, so gangs cannot deadlock, and
 * one poll serves all jobs of the same size.
 */
export class QuotaGate {
  readonly #context: JobContext
  readonly #quotas: Quotas
  readonly #reservationOwnerOf: (job: ControlledJob) => string | undefined
  readonly #queues = new Map<string, Queue>()
  readonly #checks = new Map<string, Promise<QuotaObstacle | undefined>>()
  readonly #queueOf = new WeakMap<ControlledJob, Queue>()
  /** The size of a job's unit on the smallest node that refused it. It is forgotten, so that other nodes are tried. */
  readonly #sizes = new WeakMap<ControlledJob, QuotaSize & { readonly untilMs: number }>()
  readonly #refused = new WeakSet<ControlledJob>()

  constructor(context: JobContext, quotas: Quotas, reservationOwnerOf: (job: ControlledJob) => string | undefined) {
    this.#reservationOwnerOf = reservationOwnerOf
    this.#context = context
    this.#quotas = quotas
  }

  /** Returns whether a job is known to count against a quota. */
  applies(job: ControlledJob): boolean {
    return this.#accountsOf(job).length > 0
  }

  /** Runs a placement if the quota allows it. Otherwise returns the obstacle, and wakes the job when that is gone. */
  async pass(
    job: ControlledJob,
    place: () => Promise<string | undefined>,
  ): Promise<QuotaObstacle | string | undefined> {
    const { turn } = this.#queueOf.get(job) ?? {}
    this.#refused.delete(job)
    try {
      const obstacle = turn?.job === job ? undefined : await this.#block(job)
      if (obstacle) return obstacle
      const reason = await place()
      return (this.wasRefused(job) && needsNodes(job.view) && (await this.#block(job))) || reason
    } finally {
      if (turn?.job === job) turn.end()
    }
  }

  /** Returns why a job is waiting here, or undefined if it is not. */
  reasonOf(job: ControlledJob): string | undefined {
    const queue = this.#queueOf.get(job)
    return queue?.jobs.has(job) ? queue.obstacle.reason : undefined
  }

  /** Queues a job that has passed if a similar one has been refused since. Returns the reason if so. */
  recall(job: ControlledJob): string | undefined {
    const queue = this.#queues.size > 0 ? this.#queues.get(this.#keyOf(job)) : undefined
    if (!queue?.jobs.size || this.#queueOf.get(job) === queue) return undefined
    queue.jobs.add(job)
    this.#queueOf.set(job, queue)
    return queue.obstacle.reason
  }

  /** Records that a worker got no grant for a unit of this size. */
  noteRefusal(job: ControlledJob, size: QuotaSize): void {
    const { cores, gpus } = (this.wasRefused(job) && this.#sizes.get(job)) || size
    const untilMs = this.#context.runtime.nowMs + AVOID_MS
    this.#sizes.set(job, { cores: Math.min(cores, size.cores), gpus: Math.min(gpus, size.gpus), untilMs })
    this.#refused.add(job)
  }

  /** Returns whether a worker got no grant in the job's last placement. */
  wasRefused(job: ControlledJob): boolean {
    return this.#refused.has(job)
  }

  /** Polls sooner, because a job has ended. */
  wake(): void {
    for (const { backoff, waker } of this.#queues.values()) {
      backoff.reset()
      waker.wake()
    }
  }

  /** Queues a job if similar ones are waiting, or if too little quota is left. */
  async #block(job: ControlledJob): Promise<QuotaObstacle | undefined> {
    const key = this.#keyOf(job)
    this.#queueOf.get(job)?.jobs.delete(job)
    const ahead = this.#queues.get(key)
    const obstacle = ahead?.jobs.size ? ahead.obstacle : await this.#checkOnce(key, job)
    if (!obstacle) return undefined
    const { sleep, runtime } = this.#context
    const known = this.#queues.get(key)
    const queue: Queue = known ?? {
      jobs: new Set(),
      waker: new Waker(sleep),
      backoff: new Backoff(runtime.rng, POLL_BACKOFF),
      obstacle,
    }
    queue.jobs.add(job)
    this.#queueOf.set(job, queue)
    this.#queues.set(key, queue)
    if (!known) inBackground(this.#context, job.id, this.#serve(key, queue))
    return obstacle
  }

  async #serve(key: string, queue: Queue): Promise<void> {
    for (let job = firstOf(queue); job; job = firstOf(queue)) {
      const obstacle = await this.#check(job)
      if (obstacle) {
        const hasRecovered = obstacle.isShortage && !queue.obstacle.isShortage
        queue.obstacle = obstacle
        // The jobs have logged the ledger's outage as their reason.
        if (hasRecovered) for (const waiting of queue.jobs) waiting.placing.wake()
        await this.#context.sleep(POLL_GAP_MS * this.#queues.size)
        await queue.waker.wait(queue.backoff.next())
        continue
      }
      const placing = new Waker(this.#context.sleep)
      queue.jobs.delete(job)
      queue.turn = { job, end: () => placing.wake() }
      job.placing.wake()
      if (this.applies(job)) await placing.wait(TURN_MS_MAX)
      queue.turn = undefined
    }
    this.#queues.delete(key)
  }

  /** Shares one request among the similar jobs that arrive together, as they do after a failover. */
  #checkOnce(key: string, job: ControlledJob): Promise<QuotaObstacle | undefined> {
    const checking = this.#checks.get(key) ?? this.#check(job).finally(() => this.#checks.delete(key))
    this.#checks.set(key, checking)
    return checking
  }

  /** Asks the ledger whether the job fits. */
  async #check(job: ControlledJob): Promise<QuotaObstacle | undefined> {
    const { settlingMs } = this.#quotas
    if (settlingMs > 0) await this.#context.sleep(settlingMs)
    const accounts = this.#accountsOf(job)
    if (accounts.length === 0) return undefined
    const claim = { id: job.id, accounts, unitsCount: 1, isLeased: true, isHeld: false, ...this.#demandOf(job) }
    try {
      const { shortage } = await this.#quotas.read({
        type: 'check',
        claim,
        wallMs: Math.floor(this.#context.runtime.wallMs),
      })
      return shortage && { reason: this.#quotas.describe(shortage), isShortage: true }
    } catch (thrown) {
      unlessStopping(thrown)
      return { reason: reasonOf(thrown), isShortage: false }
    }
  }

  #accountsOf(job: ControlledJob): ComputeClaim['accounts'] {
    const { owner, description } = job.view
    return chargedAccounts(this.#quotas, {
      owner,
      reservation: description.reservation,
      reservationOwner: this.#reservationOwnerOf(job),
    })
  }

  #keyOf(job: ControlledJob): string {
    return JSON.stringify([job.view.owner, job.view.description.reservation, this.#demandOf(job)])
  }

  /** Returns the total of the units that the job needs at once. */
  #demandOf(job: ControlledJob): QuotaSize & Pick<ComputeClaim, 'reserved' | 'limitMs'> {
    const { description, reserved } = job.view
    const known = this.#sizes.get(job)
    const { cores, gpus } = known && known.untilMs > this.#context.runtime.nowMs ? known : leastSizeOf(description)
    const { countMin } = shortfallOf(job.view)
    return {
      cores: countMin * cores,
      gpus: countMin * gpus,
      ...durationOf(job.id, reserved, description.limits.timeMs),
    }
  }
}

/** Returns the job with the highest priority that has waited longest, and drops those that no longer wait. */
function firstOf({ jobs }: Queue): ControlledJob | undefined {
  let first: ControlledJob | undefined
  for (const job of jobs) {
    if (!needsNodes(job.view)) jobs.delete(job)
    else if (!first || inTurn(job, first) < 0) first = job
  }
  return first
}
