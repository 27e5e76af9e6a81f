import { planStarts, type NodeState, type Plan } from './backfill.ts'
import { forecastStarts, type Forecast } from './estimate.ts'
import { inOrder, isBehind, QueueOrder } from './queue-order.ts'
import { RequestKinds } from './request-kinds.ts'
import { fits, gpuShortage, type Resources, type UnitRequest } from './request.ts'
import { planPreemptions, type Preemptible, type Preemption } from './victims.ts'

/**
 * A node's queue of waiting units. The caller supplies the time and the running units, starts what the plan names, and
 * removes it from the queue.
 *
 * The queue is bounded. When it is full, a new unit displaces the last unit of the user with the most entries, unless
 * that user would then have fewer than the new unit's owner. One user therefore cannot lock others out, and only the
 * heaviest users are refused.
 */
export class UnitQueue {
  readonly #node: QueueNode
  readonly #countMax: number
  readonly #waiting = new Map<string, UnitRequest>()
  readonly #kinds = new RequestKinds()
  readonly #countByOwner = new Map<string, number>()

  constructor(node: QueueNode, options: { readonly countMax?: number } = {}) {
    this.#node = node
    this.#countMax = options.countMax ?? QUEUE_COUNT_MAX
  }

  get count(): number {
    return this.#waiting.size
  }

  get(unitId: string): UnitRequest | undefined {
    return this.#waiting.get(unitId)
  }

  /** Adds a unit. One that is already queued is left unchanged. */
  add(request: UnitRequest): Added {
    if (this.#waiting.has(request.unitId)) return { isAccepted: true }
    const { capacity } = this.#node
    if (!fits(request, capacity)) {
      const reason =
        gpuShortage(request, capacity, 'suitable on the node') ??
        `${request.cores} cores and ${request.memoryBytes} bytes of memory requested, the node has ${capacity.cores} and ${capacity.memoryBytes}`
      return { isAccepted: false, reason }
    }
    const full = this.#waiting.size >= this.#countMax ? this.#displace(sponsorOf(request)) : undefined
    if (typeof full === 'string') return { isAccepted: false, reason: full }
    this.#waiting.set(request.unitId, request)
    this.#kinds.add(request)
    this.#count(sponsorOf(request), 1)
    return full ? { isAccepted: true, displaced: full } : { isAccepted: true }
  }

  /** Removes a unit that is starting or is no longer wanted. */
  remove(unitId: string): UnitRequest | undefined {
    const waiting = this.#waiting.get(unitId)
    if (!waiting) return undefined
    this.#waiting.delete(unitId)
    this.#kinds.delete(waiting)
    this.#count(sponsorOf(waiting), -1)
    return waiting
  }

  /** Sets when a gang's other nodes will be ready. Undefined means now or unknown. */
  expect(unitId: string, notBeforeMs: number | undefined): void {
    const waiting = this.#waiting.get(unitId)
    if (!waiting || waiting.notBeforeMs === notBeforeMs) return
    const { notBeforeMs: _, ...request } = waiting
    this.#replace(waiting, notBeforeMs === undefined ? request : { ...request, notBeforeMs })
  }

  /** Changes a waiting unit to or from a standby entry, without changing its position. */
  setStandby(unitId: string, isStandby: boolean): void {
    const waiting = this.#waiting.get(unitId)
    if (waiting && (waiting.isStandby ?? false) !== isStandby) this.#replace(waiting, { ...waiting, isStandby })
  }

  /** Returns the waiting units in scheduling order. */
  order(nowMs: number, newcomer?: UnitRequest): readonly UnitRequest[] {
    return inOrder(this.#demoted([...this.#waiting.values()].concat(newcomer ?? [])), (owner) =>
      this.#node.factorOf(owner, nowMs),
    )
  }

  /**
   * Plans which units start now and which gets a reservation, optionally including `newcomer`. Does not change the
   * queue.
   */
  plan(node: NodeState, newcomer?: UnitRequest): Plan {
    return this.#planOf(this.#kinds.shortlist(node.free.cores).concat(newcomer ?? []), node)
  }

  /** Returns the first unit in scheduling order that passes a test. */
  first(node: NodeState, passes: (request: UnitRequest) => boolean): UnitRequest | undefined {
    return this.#orderOf([...this.#waiting.values()].filter(passes), node).next()
  }

  /** Plans as if every gang's other nodes were ready. Returns undefined if no gang is waiting for them. */
  planIfReady(node: NodeState): Plan | undefined {
    let isWaitedFor = false
    const requests = this.#kinds.shortlist(node.free.cores).map((request) => {
      if ((request.notBeforeMs ?? node.nowMs) <= node.nowMs) return request
      isWaitedFor = true
      return { ...request, notBeforeMs: node.nowMs }
    })
    return isWaitedFor ? this.#planOf(requests, node) : undefined
  }

  /** Returns, in queue order, the waiting units that could start by preempting some of these units. */
  preemptions(node: NodeState, preemptible: readonly Preemptible[]): Preemption[] {
    return planPreemptions(this.#orderOf([...this.#waiting.values()], node), node, preemptible)
  }

  /** Estimates each unit's start, in queue order. Omits standby entries, most of which start elsewhere. */
  estimate(node: NodeState, chanceOf: (unitId: string) => number = () => 100, newcomer?: UnitRequest): Forecast[] {
    return forecastStarts(
      this.order(node.nowMs, newcomer).filter(({ isStandby }) => !isStandby),
      node,
      chanceOf,
    )
  }

  #replace(before: UnitRequest, after: UnitRequest): void {
    this.#waiting.set(after.unitId, after)
    this.#kinds.delete(before)
    this.#kinds.add(after)
  }

  #planOf(requests: readonly UnitRequest[], node: NodeState): Plan {
    return planStarts(this.#orderOf(requests, node), node)
  }

  #orderOf(requests: readonly UnitRequest[], { nowMs }: NodeState): QueueOrder {
    return new QueueOrder(this.#demoted(requests), (owner) => this.#node.factorOf(owner, nowMs))
  }

  /** Lowers the priority of demoted sponsors' units below all others. Each sponsor's units keep their order. */
  #demoted(requests: readonly UnitRequest[]): readonly UnitRequest[] {
    const ranks = this.#node.demotions?.()
    if (!ranks?.size) return requests
    return requests.map((request) => {
      const rank = ranks.get(sponsorOf(request))
      return rank === undefined ? request : { ...request, priority: request.priority - rank * DEMOTION_STEP }
    })
  }

  /** Frees an entry for `owner` in a full queue. Returns the displaced unit, or the reason for refusing. */
  #displace(owner: string): UnitRequest | string {
    let most: string | undefined
    let mostCount = 0
    for (const [other, count] of this.#countByOwner)
      if (count > mostCount || (count === mostCount && other > most!)) [most, mostCount] = [other, count]
    const ownCount = this.#countByOwner.get(owner) ?? 0
    if (ownCount + 1 >= mostCount)
      return `the queue is full: ${this.#waiting.size} units are waiting, ${ownCount} of them yours`
    let last: UnitRequest | undefined
    for (const request of this.#waiting.values())
      if (sponsorOf(request) === most && (!last || isBehind(request, last))) last = request
    return this.remove(last!.unitId)!
  }

  #count(owner: string, change: number): void {
    const count = (this.#countByOwner.get(owner) ?? 0) + change
    if (count > 0) this.#countByOwner.set(owner, count)
    else this.#countByOwner.delete(owner)
  }
}

/** The node state that the queue needs. */
export interface QueueNode {
  /** The node's total resources. Larger requests are refused at once. */
  readonly capacity: Resources
  /** Returns a user's fair-share factor; see `FairShare.factor`. */
  factorOf(owner: string, nowMs: number): number
  /** Returns the sponsors whose units go last, each with a positive whole number. A higher number goes later. */
  demotions?(): ReadonlyMap<string, number>
}

export type Added =
  | {
      readonly isAccepted: true
      /** The unit that was evicted from a full queue. */
      readonly displaced?: UnitRequest
    }
  | { readonly isAccepted: false; readonly reason: string }

/** The maximum number of units in one node's queue. Each estimate visits all of them. */
const QUEUE_COUNT_MAX = 10_000

/** Exceeds the range of job priorities. */
const DEMOTION_STEP = 2 ** 22

function sponsorOf({ sponsor, owner }: UnitRequest): string {
  return sponsor ?? owner
}
