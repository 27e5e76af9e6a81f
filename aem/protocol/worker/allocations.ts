import type { JobId, UnitId } from '../base/index.ts'
import type { Claim } from '../model/index.ts'
import type { Capacity } from '../ports/index.ts'

/**
 * A node's resource manager: what it has promised to whom. A hold is a promise with an end, a confirmed unit one without. The sum of all
 * promises never exceeds what the node has, so that two controllers never get the same core. Every promise takes at least one core, which
 * bounds their number. Who gets room that is free is the queue's business (`node-queue.ts`).
 */
export class Allocations {
  readonly #capacity: Capacity
  readonly #allocations = new Map<UnitId, Allocation>()

  constructor(capacity: Capacity) {
    this.#capacity = capacity
  }

  /** Holds room until `untilMs`, or begins the unit's hold anew; a reason where there is no room. A confirmed unit stays confirmed. */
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

  /** Whether something is promised to it at this moment. */
  has(unitId: UnitId, nowMs: number): boolean {
    this.#expire(nowMs)
    return this.#allocations.has(unitId)
  }

  /** As what the unit came to its hold; nothing where it was not said. */
  claimOf(unitId: UnitId): Claim | undefined {
    return this.#allocations.get(unitId)?.claim
  }

  /** To whom what is promised. */
  allocated(nowMs: number): readonly (readonly [UnitId, Allocation])[] {
    this.#expire(nowMs)
    return [...this.#allocations]
  }

  /** Makes a hold of at least this much last until `release`; a reason where there is none, or not any more. */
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

  /** Takes up the promise to a unit that was confirmed in an earlier life, even where the node has shrunk since. */
  restore(unitId: UnitId, { cores, memoryBytes }: Capacity, within?: JobId): void {
    this.#allocations.set(unitId, { cores, memoryBytes, within })
  }

  release(unitId: UnitId): void {
    this.#allocations.delete(unitId)
  }

  /** What may still be promised. */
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
  /** Monotonic time at which a hold ends; a confirmed promise has none. */
  readonly untilMs?: number
  readonly claim?: Claim | undefined
  /** The reservation whose room it has. */
  readonly within?: JobId | undefined
}

type Allocation = Capacity & AllocationTerms
