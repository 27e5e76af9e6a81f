import { Semaphore, type PeerId } from '../../../overlay/index.ts'
import { PREEMPT_TTL_MS } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { shortfallOf, WAIT_MS_MAX, type Claim, type JobReply, type QueuePlace } from '../model/index.ts'
import { inBackground, unlessStopping, type JobContext } from '../ports/index.ts'
import { allocatedBytes } from '../spec/index.ts'

/** Nodes at which a job waits beyond those that it needs. More find room sooner, and make more messages when it starts. */
export const SPARE_PLACES_COUNT = 3

/** Requests of one job under way at once. */
const ASKED_AT_ONCE = 32

/** A node keeps a place for so many rests: the word that the job still waits may be late, or lost once. */
const RESTS_COUNT = 3

/** What other nodes expect rests on limits: smaller changes are not worth a message. */
const ESTIMATE_CHANGE_MS = 5_000

/**
 * The controller's side of queues: where each of its jobs waits, and which nodes have room for it (`hosting/node-queue.ts` is the nodes').
 *
 * The units of a gang get room at different times, and what is kept for one while another has none stands idle. So each node says when it will have room, and is
 * told when enough of the others will: until then it lends the room to units that end by then.
 */
export class RemoteQueues {
  readonly #context: JobContext
  readonly #places = new WeakMap<ControlledJob, Map<PeerId, Place>>()
  /** When each came to its places the last time, and how long it meant to rest there. */
  readonly #joins = new WeakMap<ControlledJob, { readonly joinedMs: number; readonly restMs: number }>()

  constructor(context: JobContext) {
    this.#context = context
  }

  /** Nodes that have room for it now, as they said; none where they are too few. */
  offersTo(job: ControlledJob): readonly PeerId[] {
    const offers = this.#at(job).filter(([, { isOffered }]) => isOffered)
    return offers.length < shortfallOf(job.view).countMin ? [] : offers.map(([node]) => node)
  }

  /** Whether it waits at as many nodes as it needs, as far as is known. */
  isQueued(job: ControlledJob): boolean {
    return this.#at(job).length >= shortfallOf(job.view).countMin
  }

  /** Whether it need not come again yet. */
  isFresh(job: ControlledJob): boolean {
    const { joinedMs = 0, restMs = 0 } = this.#joins.get(job) ?? {}
    return this.isQueued(job) && this.#context.runtime.nowMs < joinedMs + restMs
  }

  /** Its places, as the nodes say when they are asked now. */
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

  /** A node says that it has room; false where the job does not wait there. */
  offered(job: ControlledJob, node: PeerId): boolean {
    const place = this.#places.get(job)?.get(node)
    if (!place) return false
    place.isOffered = true
    if (this.offersTo(job).length === 0) inBackground(this.#context, job.id, this.#syncGangStart(job))
    return true
  }

  /**
   * A node says that it could make room by stopping others; whether it is to. As many are to as the job lacks, those that said so first, and none where all
   * together are too few: nothing is stopped for half of a gang.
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

  /** Has it wait at these nodes too, as long as it has not enough, and come again after `restMs`. Where it stands already it keeps its place. */
  async join(job: ControlledJob, nodes: readonly PeerId[], restMs: number): Promise<void> {
    const places = this.#places.get(job) ?? new Map<PeerId, Place>()
    this.#places.set(job, places)
    this.#joins.set(job, { joinedMs: this.#context.runtime.nowMs, restMs })
    const count = shortfallOf(job.view).countMin + SPARE_PLACES_COUNT
    const others = nodes.filter((node) => !places.has(node))
    // For each that refuses the next is asked.
    for (let joined = [...places.keys()]; this.#places.get(job) === places; joined = []) {
      const fresh = others.splice(0, Math.max(0, count - places.size))
      if (joined.length + fresh.length === 0) break
      for (const node of fresh) places.set(node, { isOffered: false })
      await this.#each([...joined, ...fresh], async (node) => void (await this.#wait(job, node)))
    }
    await this.#syncGangStart(job)
  }

  /** Comes to a node again that may have restarted; whether it had forgotten the job. */
  async renew(job: ControlledJob, node: PeerId): Promise<boolean> {
    return (await this.#wait(job, node))?.isNew === true
  }

  /** It waits at these nodes no longer: they are gone, or had no room for it when it came to take what they offered. */
  lose(job: ControlledJob, nodes: readonly PeerId[]): void {
    for (const node of nodes) this.#places.get(job)?.delete(node)
  }

  /** It waits no longer. A node that does not hear so hears it when it has room. */
  leave(job: ControlledJob): void {
    const nodes = [...this.get(job).keys()]
    this.#places.delete(job)
    const leaving = this.#each(nodes, async (node) => {
      await this.#context.ask(node, { type: 'leave', jobId: job.id }).catch(unlessStopping)
    })
    inBackground(this.#context, job.id, leaving)
  }

  /** Tells each node of a gang when the others have room, where that has changed. */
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
      // Of the others as many as it needs beside this one.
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
        cores: description.cores,
        memoryBytes: allocatedBytes(description),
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

/** As what a job's units come to a node. */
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
  /** When the node will have room for its unit, and when it was told that enough of the others will. Monotonic time. */
  roomAtMs?: number
  notBeforeMs?: number
  /** Since when the node says that it could make room by stopping others, and how long that holds. */
  preempting?: { readonly sinceMs: number; readonly untilMs: number }
}
