import type { JobId, UnitId } from '../base/index.ts'
import type { Claim } from '../model/index.ts'
import { assignGpus, fits, gpuShortage, minus, resourcesOf, type Demand, type Resources } from '../scheduling/index.ts'

/**
 * Tracks the resources allocated to each unit. A hold expires; a confirmed allocation does not. The total never exceeds
 * the node's capacity, so two controllers never get the same core or GPU. Each allocation takes at least one core,
 * which bounds their number. `node-queue.ts` decides which unit gets free resources.
 */
export class Allocations {
  readonly #capacity: Resources
  readonly #allocations = new Map<UnitId, Allocation>()
  readonly #usedElsewhere: () => Resources | undefined

  /** `usedElsewhere` returns the part of the capacity that other grids have. */
  constructor(capacity: Resources, usedElsewhere: () => Resources | undefined = () => undefined) {
    this.#usedElsewhere = usedElsewhere
    this.#capacity = capacity
  }

  /**
   * Takes or restarts a hold until `untilMs`. Returns the reason if it does not fit. A confirmed unit stays confirmed.
   */
  hold(
    unitId: UnitId,
    needed: Demand,
    {
      nowMs,
      untilMs,
      claim,
      within,
    }: Omit<AllocationTerms, 'untilMs'> & { readonly nowMs: number; readonly untilMs: number },
  ): string | undefined {
    const before = this.#allocations.get(unitId)
    if (before?.untilMs === undefined && before) return undefined
    this.#allocations.delete(unitId)
    const free = this.free(nowMs)
    if (free.cores < needed.cores) return `${needed.cores} cores requested, ${free.cores} free`
    if (free.memoryBytes < needed.memoryBytes)
      return `${needed.memoryBytes} bytes of memory requested, ${free.memoryBytes} free`
    const shortage = gpuShortage(needed, free)
    if (shortage !== undefined) return shortage
    this.#allocations.set(unitId, { ...resourcesOf(assignGpus(needed, free)), untilMs, claim, within })
    return undefined
  }

  /** Returns the resources of a unit's hold or allocation, if it has one. */
  get(unitId: UnitId, nowMs: number): Resources | undefined {
    this.#expire(nowMs)
    return this.#allocations.get(unitId)
  }

  /** Returns the queue claim that came with a unit's hold, if any. */
  claimOf(unitId: UnitId): Claim | undefined {
    return this.#allocations.get(unitId)?.claim
  }

  /** Returns all current holds and allocations. */
  allocated(nowMs: number): readonly (readonly [UnitId, Allocation])[] {
    this.#expire(nowMs)
    return [...this.#allocations]
  }

  /** Makes a hold last until `release`. Returns the reason if the hold is missing, expired or does not match. */
  confirm(unitId: UnitId, needed: Demand, nowMs: number, within?: JobId): string | undefined {
    this.#expire(nowMs)
    const held = this.#allocations.get(unitId)
    if (!held) return 'the unit has no hold, or its hold has expired'
    if (!fits(needed, held)) return 'the hold is smaller than the unit needs'
    if (held.within !== within) return 'the hold is in a different reservation than the signed job names'
    this.#allocations.set(unitId, { ...resourcesOf(assignGpus(needed, held)), claim: held.claim, within })
    return undefined
  }

  /** Restores an allocation after a restart, even if the node's capacity has since been reduced. */
  restore(unitId: UnitId, resources: Resources, within?: JobId): void {
    this.#allocations.set(unitId, { ...resourcesOf(resources), within })
  }

  release(unitId: UnitId): void {
    this.#allocations.delete(unitId)
  }

  /** Returns the unallocated resources. A GPU's share is negative if it became unusable while allocated. */
  free(nowMs: number): Resources {
    this.#expire(nowMs)
    const elsewhere = this.#usedElsewhere()
    let free = elsewhere ? minus(this.#capacity, elsewhere) : resourcesOf(this.#capacity)
    for (const allocation of this.#allocations.values()) free = minus(free, allocation)
    return { ...free, cores: Math.max(0, free.cores), memoryBytes: Math.max(0, free.memoryBytes) }
  }

  #expire(nowMs: number): void {
    for (const [unitId, promise] of this.#allocations)
      if (promise.untilMs !== undefined && promise.untilMs <= nowMs) this.#allocations.delete(unitId)
  }
}

interface AllocationTerms {
  /** When a hold expires, in monotonic time. Absent once confirmed. */
  readonly untilMs?: number
  readonly claim?: Claim | undefined
  /** The reservation that the resources come from. */
  readonly within?: JobId | undefined
}

type Allocation = Resources & AllocationTerms
