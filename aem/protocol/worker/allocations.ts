import type { JobId, UnitId } from '../base/index.ts'
import type { Claim } from '../model/index.ts'
import type { Capacity } from '../ports/index.ts'

/**
 * Tracks the resources allocated to each unit. A hold expires; a confirmed allocation does not. The total never exceeds
 * the node's capacity, so two controllers never get the same core. Each allocation takes at least one core, which
 * bounds their number. `node-queue.ts` decides which unit gets free resources.
 */
export class Allocations {
  readonly #capacity: Capacity
  readonly #allocations = new Map<UnitId, Allocation>()

  constructor(capacity: Capacity) {
    this.#capacity = capacity
  }

  /**
   * Takes or restarts a hold until `untilMs`. Returns the reason if it does not fit. A confirmed unit stays confirmed.
   */
  hold(
    unitId: UnitId,
    needed: Capacity,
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
    this.#allocations.set(unitId, { ...needed, untilMs, claim, within })
    return undefined
  }

  /** Returns whether a unit has a hold or an allocation. */
  has(unitId: UnitId, nowMs: number): boolean {
    this.#expire(nowMs)
    return this.#allocations.has(unitId)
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
  confirm(unitId: UnitId, needed: Capacity, nowMs: number, within?: JobId): string | undefined {
    this.#expire(nowMs)
    const held = this.#allocations.get(unitId)
    if (!held) return 'the unit has no hold, or its hold has expired'
    if (held.cores < needed.cores || held.memoryBytes < needed.memoryBytes)
      return 'the hold is smaller than the unit needs'
    if (held.within !== within) return 'the hold is in a different reservation than the signed job names'
    const { cores, memoryBytes } = needed
    this.#allocations.set(unitId, { cores, memoryBytes, claim: held.claim, within })
    return undefined
  }

  /** Restores an allocation after a restart, even if the node's capacity has since been reduced. */
  restore(unitId: UnitId, { cores, memoryBytes }: Capacity, within?: JobId): void {
    this.#allocations.set(unitId, { cores, memoryBytes, within })
  }

  release(unitId: UnitId): void {
    this.#allocations.delete(unitId)
  }

  /** Returns the unallocated resources. */
  free(nowMs: number): Capacity {
    this.#expire(nowMs)
    let { cores, memoryBytes } = this.#capacity
    for (const promise of this.#allocations.values()) {
      cores -= promise.cores
      memoryBytes -= promise.memoryBytes
    }
    return { cores: Math.max(0, cores), memoryBytes: Math.max(0, memoryBytes) }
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

type Allocation = Capacity & AllocationTerms
