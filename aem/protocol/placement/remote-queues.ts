import { Semaphore, type PeerId } from '../../../overlay/index.ts'
import { PREEMPT_TTL_MS, QUEUE_REFRESH_MS } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { shortfallOf, WAIT_MS_MAX, type Claim, type JobReply, type QueuePlace } from '../model/index.ts'
import { inBackground, unlessStopping, type JobContext } from '../ports/index.ts'
import { unitSizeOf } from '../jobspec/index.ts'
import { Departures } from './departures.ts'
import { keptMsAfter, updateGangStart, type Place } from './gang-start.ts'
import { standbyCountOf, StandbyWindow } from './standby-window.ts'

/** How many more queues a job joins than it needs nodes. More queues start it sooner, but cost more messages. */
const SPARE_PLACES_COUNT = 3

/** The maximum number of concurrent requests for one job. */
const ASKED_AT_ONCE = 32

/** How long a failed gang keeps its holds while it restores its entries. A lost request must not idle the nodes. */
const REJOIN_MS_MAX = 250

/** How many refresh intervals a queue entry lasts, so that one refresh may be late or lost. */
const RESTS_COUNT = 3

/**
 * Tracks the node queues in which each job waits, and the offers that it has received. `worker/node-queue.ts` is the
 * other side.
 *
 * A gang's nodes become free at different times, which would leave the early ones idle. So each node estimates when it
 * will be free, and is told when enough of the others will be. Until then it backfills units that end in time.
 *
 * With only a few spare queues, a gang would wait for nearly the slowest of its nodes while later jobs took all the
 * others. It therefore also has *standby* entries at many more nodes. These get offers in turn, but no node drains for
 * them.
 */
export class RemoteQueues {
  readonly #context: JobContext
  readonly #places = new WeakMap<ControlledJob, Map<PeerId, Place>>()
  /** When each job last refreshed its queue entries, and its refresh interval. */
  readonly #joins = new WeakMap<ControlledJob, { readonly joinedMs: number; readonly restMs: number }>()
  readonly #window = new StandbyWindow()
  readonly #departures: Departures
  /** Is called whenever a job loses entries. */
  onLoss: ((job: ControlledJob) => void) | undefined

  constructor(context: JobContext) {
    this.#context = context
    this.#departures = new Departures(context)
  }

  /** Returns the nodes with an open offer, or none if they are too few for the job. */
  offersTo(job: ControlledJob): readonly PeerId[] {
    const offers = this.#at(job).filter(([, { isOffered }]) => isOffered)
    return offers.length < shortfallOf(job.view).countMin ? [] : offers.map(([node]) => node)
  }

  /** Returns whether the job is believed to be queued at as many nodes as it needs. */
  isQueued(job: ControlledJob): boolean {
    return (this.#places.get(job)?.size ?? 0) >= shortfallOf(job.view).countMin
  }

  /** Returns whether the job is queued and its entries are not due for a refresh. */
  isFresh(job: ControlledJob): boolean {
    const { joinedMs = 0, restMs = 0 } = this.#joins.get(job) ?? {}
    return this.isQueued(job) && this.#context.runtime.nowMs < joinedMs + restMs
  }

  /** Fetches the job's current position from each queue that it waits in. */
  async look(job: ControlledJob): Promise<ReadonlyMap<PeerId, QueuePlace>> {
    const positions = new Map<PeerId, QueuePlace>()
    await this.#each(this.regularNodes(job), async (node) => {
      const place = (await this.#wait(job, node))?.place
      if (place) positions.set(node, place)
    })
    return positions
  }

  get(job: ControlledJob): ReadonlyMap<PeerId, Place> {
    return this.#places.get(job) ?? new Map()
  }

  /** Returns the nodes where the job has an entry other than a standby entry. */
  regularNodes(job: ControlledJob): PeerId[] {
    return this.#at(job).flatMap(([node, { isStandby }]) => (isStandby ? [] : [node]))
  }

  /** Records a node's offer. Returns false if the job is not queued there. */
  offered(job: ControlledJob, node: PeerId, isInTurn: boolean): boolean {
    const place = this.#places.get(job)?.get(node)
    if (!place) return false
    const { nowMs } = this.#context.runtime
    place.isOffered = true
    place.offeredMs = nowMs
    if (isInTurn && this.#window.has(job))
      place.keptUntilMs ??= nowMs + keptMsAfter(claimOf(job, this.#context).waitedMs)
    if (this.offersTo(job).length === 0) inBackground(this.#context, job.id, this.#syncGangStart(job))
    return true
  }

  /** Records that a node has given the resources that it offered to another job. */
  offerWithdrawn(job: ControlledJob, node: PeerId): void {
    const place = this.get(job).get(node)
    if (!place) return
    place.isOffered = false
    // The reply has the node's new estimate.
    if (!place.isStandby) inBackground(this.#context, job.id, this.#waitAt(job, [node]))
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
    if (shortfallOf(job.view).countMin > 1 && (nodes.length > count || this.#window.has(job)))
      this.#window.set(job, nodes)
    const others = nodes.filter((node) => places.get(node)?.isStandby ?? true)
    const { description } = job.view
    // Replace each node that refuses with the next candidate.
    for (let joined = this.regularNodes(job); this.#places.get(job) === places; joined = []) {
      if (job.view.description !== description) break
      const fresh = others.splice(0, Math.max(0, count - this.regularNodes(job).length))
      if (joined.length + fresh.length === 0) break
      for (const node of fresh) places.set(node, { isOffered: false, ...places.get(node), isStandby: false })
      this.#standBy(job)
      await this.#waitAt(job, [...joined, ...fresh])
    }
    await this.#syncGangStart(job)
  }

  /** Adds a gang's standby entries and refreshes those that are due, without waiting for slow nodes. */
  #standBy(job: ControlledJob): void {
    const [places, nodes] = [this.#places.get(job), this.#window.nodesOf(job)]
    if (!places || nodes.length === 0) return
    const { countMin } = shortfallOf(job.view)
    const { nowMs } = this.#context.runtime
    const missingCount = countMin + SPARE_PLACES_COUNT + standbyCountOf(countMin) - places.size
    for (const node of nodes.filter((each) => !places.has(each)).slice(0, Math.max(0, missingCount)))
      places.set(node, { isOffered: false, isStandby: true })
    const due = [...places].filter(([, { isStandby, refreshAtMs = nowMs }]) => isStandby && refreshAtMs <= nowMs)
    if (due.length === 0) return
    for (const [, place] of due) place.refreshAtMs = nowMs + QUEUE_REFRESH_MS
    inBackground(
      this.#context,
      job.id,
      this.#waitAt(
        job,
        due.map(([node]) => node),
      ),
    )
  }

  /**
   * Restores a gang's entries after it failed to get enough holds from the nodes `tried`. A hold replaces the entry, so
   * call this before releasing the nodes `held`, or they would offer their resources to later jobs.
   */
  async rejoin(job: ControlledJob, tried: readonly PeerId[], held: readonly PeerId[]): Promise<void> {
    for (const [node, place] of this.get(job)) if (tried.includes(node)) place.isOffered = false
    inBackground(
      this.#context,
      job.id,
      this.#waitAt(
        job,
        tried.filter((node) => !held.includes(node)),
      ),
    )
    const restoring = this.#waitAt(job, held)
    await Promise.race([
      restoring,
      this.#context.sleep(
        REJOIN_MS_MAX,
        restoring.catch(() => {}),
      ),
    ])
    this.#standBy(job)
  }

  /** Refreshes the entry at a node that may have restarted. Returns whether the node had lost it. */
  async renew(job: ControlledJob, node: PeerId): Promise<boolean> {
    return (await this.#wait(job, node))?.isNew === true
  }

  /** Forgets the job's entries at nodes that are down or did not honour their offer. */
  lose(job: ControlledJob, nodes: readonly PeerId[]): void {
    for (const node of nodes) this.#places.get(job)?.delete(node)
    this.onLoss?.(job)
  }

  /** Leaves all queues. A node that misses the message finds out when it makes an offer. */
  leave(job: ControlledJob): void {
    const nodes = [...this.get(job).keys()]
    this.#places.delete(job)
    if (job.view.cancelling) for (const node of nodes) this.#departures.add(node, job.id)
    else this.withdraw(job, nodes)
    const next = this.#window.delete(job)
    if (next) this.#standBy(next)
  }

  /** Leaves the standby queues that a gang with enough offers does not need, so that their nodes can move on at once. */
  standDown(job: ControlledJob): void {
    this.withdraw(
      job,
      this.#at(job).flatMap(([node, { isStandby, isOffered }]) => (isStandby && !isOffered ? [node] : [])),
    )
  }

  /** Leaves some queues, so that those nodes keep nothing free for the job. */
  withdraw(job: ControlledJob, nodes: readonly PeerId[]): void {
    inBackground(this.#context, job.id, this.#withdraw(job, nodes))
  }

  /** Sends an updated job's terms to the queues that suit it, leaves the others, and makes it search for more. */
  async revise(job: ControlledJob, suits: (node: PeerId) => boolean): Promise<void> {
    const join = this.#joins.get(job)
    if (!join) return
    this.#joins.set(job, { ...join, joinedMs: -Infinity })
    if (this.#window.has(job)) this.#window.set(job, [])
    for (const place of this.get(job).values()) place.isOffered = false
    const { kept = [], left = [] } = Object.groupBy(this.get(job).keys(), (node) => (suits(node) ? 'kept' : 'left'))
    await Promise.all([this.#withdraw(job, left), this.#waitAt(job, kept)])
  }

  #withdraw(job: ControlledJob, nodes: readonly PeerId[]): Promise<void> {
    this.lose(job, nodes)
    return this.#each(nodes, async (node) => {
      await this.#context.ask(node, { type: 'leave', jobId: job.id }).catch(unlessStopping)
    })
  }

  /** Tells each node of a gang when the others will be ready, if that estimate has changed. */
  async #syncGangStart(job: ControlledJob): Promise<void> {
    const { countMin: count } = shortfallOf(job.view)
    if (count === 1 || !this.isQueued(job)) return
    const { nowMs } = this.#context.runtime
    const preempting = new Set(this.#preemptingPlaces(job))
    await this.#waitAt(
      job,
      updateGangStart(this.get(job), { nodesCount: count, nowMs, preempting, hasStandby: this.#window.has(job) }),
    )
  }

  #waitAt(job: ControlledJob, nodes: readonly PeerId[]): Promise<void> {
    return this.#each(nodes, async (node) => void (await this.#wait(job, node)))
  }

  async #wait(job: ControlledJob, node: PeerId): Promise<(JobReply & { type: 'waiting' }) | undefined> {
    const place = this.#places.get(job)?.get(node)
    if (!place) return undefined
    const { description } = job.view
    const { nowMs } = this.#context.runtime
    const notBeforeInMs = Math.min(WAIT_MS_MAX, Math.ceil((place.notBeforeMs ?? 0) - nowMs))
    const restMs = Math.max(this.#joins.get(job)!.restMs, place.isStandby ? QUEUE_REFRESH_MS : 0)
    try {
      const reply = await this.#context.ask(node, {
        type: 'wait',
        jobId: job.id,
        ...unitSizeOf(description),
        claim: claimOf(job, this.#context),
        forMs: Math.min(WAIT_MS_MAX, RESTS_COUNT * restMs),
        ...(shortfallOf(job.view).countMin > 1 && { isStandby: place.isStandby }),
        ...(notBeforeInMs > 0 && { notBeforeInMs }),
        ...(description.revision !== undefined && { revision: description.revision }),
        chancePercent: Math.min(100, Math.ceil((100 * shortfallOf(job.view).countMin) / this.get(job).size)),
      })
      if (reply.type === 'waiting') {
        if (reply.place && !place.isStandby) {
          place.report = { ...reply.place, asOfMs: Math.floor(this.#context.runtime.wallMs) }
          place.roomAtMs = nowMs + (reply.place.roomInMs ?? Infinity)
          // An offer that arrived after the request was sent may be newer than this reply.
          if (place.roomAtMs > nowMs && (place.offeredMs ?? nowMs) <= nowMs) place.isOffered = false
        }
        return reply
      }
    } catch (thrown) {
      unlessStopping(thrown)
    }
    const wasQueued = this.isQueued(job)
    this.lose(job, [node])
    // Look for another queue now. The job would spin if it also did so after a node refused its first request.
    if (wasQueued && !this.isQueued(job) && place.roomAtMs !== undefined) job.placing.wake()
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
