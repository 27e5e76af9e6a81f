import { Semaphore, type PeerId } from '../../../overlay/index.ts'
import { PREEMPT_TTL_MS } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { shortfallOf, WAIT_MS_MAX, type Claim, type JobReply, type QueuePlace } from '../model/index.ts'
import { inBackground, unlessStopping, type JobContext } from '../ports/index.ts'
import { unitSizeOf } from '../jobspec/index.ts'

/** How many more queues a job joins than it needs nodes. More queues start it sooner, but cost more messages. */
const SPARE_PLACES_COUNT = 3

/** The maximum number of concurrent requests for one job. */
const ASKED_AT_ONCE = 32

/** How many refresh intervals a queue entry lasts, so that one refresh may be late or lost. */
const RESTS_COUNT = 3

/**
 * The smallest change in a start estimate that is worth a message. Estimates are based on time limits, and are rough.
 */
const ESTIMATE_CHANGE_MS = 5_000

/**
 * Tracks the node queues in which each job waits, and the offers that it has received. `worker/node-queue.ts` is the
 * other side.
 *
 * A gang's nodes become free at different times, which would leave the early ones idle. So each node estimates when it
 * will be free, and is told when enough of the others will be. Until then it backfills units that end in time.
 */
export class RemoteQueues {
  readonly #context: JobContext
  readonly #places = new WeakMap<ControlledJob, Map<PeerId, Place>>()
  /** When each job last refreshed its queue entries, and its refresh interval. */
  readonly #joins = new WeakMap<ControlledJob, { readonly joinedMs: number; readonly restMs: number }>()

  constructor(context: JobContext) {
    this.#context = context
  }

  /** Returns the nodes with an open offer, or none if they are too few for the job. */
  offersTo(job: ControlledJob): readonly PeerId[] {
    const offers = this.#at(job).filter(([, { isOffered }]) => isOffered)
    return offers.length < shortfallOf(job.view).countMin ? [] : offers.map(([node]) => node)
  }

  /** Returns whether the job is believed to be queued at as many nodes as it needs. */
  isQueued(job: ControlledJob): boolean {
    return this.#at(job).length >= shortfallOf(job.view).countMin
  }

  /** Returns whether the job is queued and its entries are not due for a refresh. */
  isFresh(job: ControlledJob): boolean {
    const { joinedMs = 0, restMs = 0 } = this.#joins.get(job) ?? {}
    return this.isQueued(job) && this.#context.runtime.nowMs < joinedMs + restMs
  }

  /** Fetches the job's current position from each queue that it waits in. */
  async look(job: ControlledJob): Promise<ReadonlyMap<PeerId, QueuePlace>> {
    const positions = new Map<PeerId, QueuePlace>()
    await this.#each([...this.get(job).keys()], async (node) => {
      const place = (await this.#wait(job, node))?.place
      if (place) positions.set(node, place)
    })
    return positions
  }

  get(job: ControlledJob): ReadonlyMap<PeerId, Place> {
    return this.#places.get(job) ?? new Map()
  }

  /** Records a node's offer. Returns false if the job is not queued there. */
  offered(job: ControlledJob, node: PeerId): boolean {
    const place = this.#places.get(job)?.get(node)
    if (!place) return false
    place.isOffered = true
    if (this.offersTo(job).length === 0) inBackground(this.#context, job.id, this.#syncGangStart(job))
    return true
  }

  /**
   * Records a node's offer to preempt, and returns whether it should go ahead. Only the earliest offers that the job
   * needs are accepted. None is accepted until there are enough, so nothing is preempted for a partial gang.
   */
  couldPreempt(job: ControlledJob, node: PeerId): boolean {
    const place = this.#places.get(job)?.get(node)
    if (!place) return false
    const { nowMs } = this.#context.runtime
    const sinceMs = place.preempting && place.preempting.untilMs > nowMs ? place.preempting.sinceMs : nowMs
    place.preempting = { sinceMs, untilMs: nowMs + PREEMPT_TTL_MS }
    place.isOffered = false
    inBackground(this.#context, job.id, this.#syncGangStart(job))
    return this.#preemptingPlaces(job).includes(place)
  }

  #preemptingPlaces(job: ControlledJob): readonly Place[] {
    const { nowMs } = this.#context.runtime
    const places = [...this.get(job).values()]
    const missingCount = shortfallOf(job.view).countMin - places.filter(({ isOffered }) => isOffered).length
    const willing = places.filter(({ isOffered, preempting }) => !isOffered && preempting && preempting.untilMs > nowMs)
    if (missingCount <= 0 || willing.length < missingCount) return []
    return willing.toSorted((one, other) => one.preempting!.sinceMs - other.preempting!.sinceMs).slice(0, missingCount)
  }

  /**
   * Refreshes the job's queue entries, which keep their positions, and joins more of these nodes' queues if it needs
   * them. `restMs` is the time until the next refresh.
   */
  async join(job: ControlledJob, nodes: readonly PeerId[], restMs: number): Promise<void> {
    const places = this.#places.get(job) ?? new Map<PeerId, Place>()
    this.#places.set(job, places)
    this.#joins.set(job, { joinedMs: this.#context.runtime.nowMs, restMs })
    const count = shortfallOf(job.view).countMin + SPARE_PLACES_COUNT
    const others = nodes.filter((node) => !places.has(node))
    // Replace each node that refuses with the next candidate.
    for (let joined = [...places.keys()]; this.#places.get(job) === places; joined = []) {
      const fresh = others.splice(0, Math.max(0, count - places.size))
      if (joined.length + fresh.length === 0) break
      for (const node of fresh) places.set(node, { isOffered: false })
      await this.#each([...joined, ...fresh], async (node) => void (await this.#wait(job, node)))
    }
    await this.#syncGangStart(job)
  }

  /** Refreshes the entry at a node that may have restarted. Returns whether the node had lost it. */
  async renew(job: ControlledJob, node: PeerId): Promise<boolean> {
    return (await this.#wait(job, node))?.isNew === true
  }

  /** Forgets the job's entries at nodes that are down or did not honour their offer. */
  lose(job: ControlledJob, nodes: readonly PeerId[]): void {
    for (const node of nodes) this.#places.get(job)?.delete(node)
  }

  /** Leaves all queues. A node that misses the message finds out when it makes an offer. */
  leave(job: ControlledJob): void {
    const nodes = [...this.get(job).keys()]
    this.#places.delete(job)
    this.withdraw(job, nodes)
  }

  /** Leaves some queues, so that those nodes keep nothing free for the job. */
  withdraw(job: ControlledJob, nodes: readonly PeerId[]): void {
    this.lose(job, nodes)
    const leaving = this.#each(nodes, async (node) => {
      await this.#context.ask(node, { type: 'leave', jobId: job.id }).catch(unlessStopping)
    })
    inBackground(this.#context, job.id, leaving)
  }

  /** Tells each node of a gang when the others will be ready, if that estimate has changed. */
  async #syncGangStart(job: ControlledJob): Promise<void> {
    const { countMin: count } = shortfallOf(job.view)
    if (count === 1 || !this.isQueued(job)) return
    const { nowMs } = this.#context.runtime
    const preempting = new Set(this.#preemptingPlaces(job))
    const readyMs = (place: Place): number =>
      place.isOffered || preempting.has(place) ? nowMs : Math.max(nowMs, place.roomAtMs ?? Infinity)
    const ready = this.#at(job)
      .map(([, place]) => readyMs(place))
      .toSorted((one, other) => one - other)
    const changed = this.#at(job).filter(([, place]) => {
      // The time by which `count - 1` nodes other than this one are ready.
      const othersMs = ready[readyMs(place) <= ready[count - 2]! ? count - 1 : count - 2]!
      const notBeforeMs = Math.min(othersMs, nowMs + WAIT_MS_MAX)
      if (Math.abs(notBeforeMs - Math.max(nowMs, place.notBeforeMs ?? 0)) < ESTIMATE_CHANGE_MS) return false
      place.notBeforeMs = notBeforeMs
      return true
    })
    await this.#each(
      changed.map(([node]) => node),
      async (node) => void (await this.#wait(job, node)),
    )
  }

  async #wait(job: ControlledJob, node: PeerId): Promise<(JobReply & { type: 'waiting' }) | undefined> {
    const place = this.#places.get(job)?.get(node)
    if (!place) return undefined
    const { description } = job.view
    const { nowMs } = this.#context.runtime
    const notBeforeInMs = Math.min(WAIT_MS_MAX, Math.ceil((place.notBeforeMs ?? 0) - nowMs))
    try {
      const reply = await this.#context.ask(node, {
        type: 'wait',
        jobId: job.id,
        ...unitSizeOf(description),
        claim: claimOf(job, this.#context),
        forMs: Math.min(WAIT_MS_MAX, RESTS_COUNT * this.#joins.get(job)!.restMs),
        ...(notBeforeInMs > 0 && { notBeforeInMs }),
      })
      if (reply.type === 'waiting') {
        if (reply.place) {
          place.roomAtMs = nowMs + (reply.place.roomInMs ?? Infinity)
          if (place.roomAtMs > nowMs) place.isOffered = false
        }
        return reply
      }
    } catch (thrown) {
      unlessStopping(thrown)
    }
    this.lose(job, [node])
    return undefined
  }

  #at(job: ControlledJob): readonly (readonly [PeerId, Place])[] {
    return [...(this.#places.get(job) ?? [])]
  }

  async #each(nodes: readonly PeerId[], work: (node: PeerId) => Promise<void>): Promise<void> {
    const semaphore = new Semaphore(ASKED_AT_ONCE)
    await Promise.all(nodes.map((node) => semaphore.run(() => work(node))))
  }
}

/** Returns the properties that rank a job's units in a node's queue. */
export function claimOf({ view }: ControlledJob, { runtime }: Pick<JobContext, 'runtime'>): Claim {
  const { owner, description } = view
  const { limits, priority = 0 } = description
  const { countMin, sinceMs } = shortfallOf(view)
  return {
    owner,
    priority,
    waitedMs: Math.max(0, Math.floor(runtime.wallMs - sinceMs)),
    ...(limits.timeMs !== undefined && { limitMs: limits.timeMs }),
    ...(countMin > 1 && { gangSinceMs: sinceMs }),
  }
}

export interface Place {
  isOffered: boolean
  /**
   * When the node expects to be free. `notBeforeMs` is the last estimate sent to it of when the gang's other nodes will
   * be ready. Both are monotonic times.
   */
  roomAtMs?: number
  notBeforeMs?: number
  /** When the node first offered to preempt, and when that offer expires. */
  preempting?: { readonly sinceMs: number; readonly untilMs: number }
}
