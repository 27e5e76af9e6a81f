import { shape } from '../../../overlay/index.ts'
import { wallMs } from '../base/index.ts'
import type { UnitOrder } from '../model/index.ts'
import type { Capacity } from '../ports/index.ts'
import { RESERVED_COUNT_MAX } from '../reservations/index.ts'
import type { Span } from '../jobspec/index.ts'

/** A node's total and free resources, and when its allocations end. */
export interface CapacityReport {
  readonly capacity: Capacity
  readonly free: Capacity
  /** The allocations of confirmed and running units, up to `REPORTED_ALLOCATIONS_MAX`. Excludes holds. */
  readonly promises: readonly ReportedAllocation[]
  /** Current and future reservations, soonest first. Absent if there are none. */
  readonly reserved?: readonly ReportedReservation[]
  /** The backfill reservation for the head of the queue, if any. */
  readonly next?: BackfillWindow
}

/** The limits on backfill: a unit must end within `startInMs` or fit in `spare`. */
export interface BackfillWindow {
  readonly startInMs: number
  readonly spare: Capacity
}

export interface ReportedReservation extends Capacity, Span {
  /** The member's key id. */
  readonly owner: string
}

export interface ReportedAllocation extends Capacity {
  /** When the unit's time limit expires, in Unix milliseconds by the node's clock. */
  readonly untilMs?: number
}

/** The maximum number of allocations in a report. Any others count as having no known end. */
export const REPORTED_ALLOCATIONS_MAX = 1_000

const capacity = { cores: shape.integer(), memoryBytes: shape.integer() }
const report = shape.record({
  capacity: shape.record(capacity),
  free: shape.record(capacity),
  promises: shape.list(shape.record({ ...capacity, untilMs: shape.optional(wallMs) }), REPORTED_ALLOCATIONS_MAX),
  reserved: shape.optional(
    shape.list(shape.record({ ...capacity, fromMs: wallMs, untilMs: wallMs, owner: shape.peerId }), RESERVED_COUNT_MAX),
  ),
  next: shape.optional(shape.record({ startInMs: shape.integer(), spare: shape.record(capacity) })),
})

/** Validates another node's capacity report, or throws `MESSAGE_MALFORMED`. */
export function parseCapacityReport(value: unknown): CapacityReport {
  return report(value, 'room')
}

/** Describes a unit's allocation. `startedAtMs` is when its process started, if it has. */
export function allocationOf(
  order: Pick<UnitOrder, 'cores' | 'memoryBytes' | 'limits'>,
  startedAtMs?: number,
): ReportedAllocation {
  const { cores, memoryBytes = 0, limits } = order
  const isKnown = startedAtMs !== undefined && limits.timeMs !== undefined
  return { cores, memoryBytes, ...(isKnown && { untilMs: startedAtMs + limits.timeMs! }) }
}

/** Returns whether a unit would fit on the node if it were idle. */
export function isLargeEnough({ capacity: all }: CapacityReport, needed: Capacity): boolean {
  return all.cores >= needed.cores && all.memoryBytes >= needed.memoryBytes
}

/**
 * Returns the time by which a unit will fit, given current allocations, or undefined if their time limits do not say.
 */
export function availableAtMs({ free, promises: allocations }: CapacityReport, needed: Capacity): number | undefined {
  let { cores, memoryBytes } = free
  const ends = allocations.filter((promise) => promise.untilMs !== undefined)
  for (const { untilMs, ...given } of ends.toSorted((one, other) => one.untilMs! - other.untilMs!)) {
    cores += given.cores
    memoryBytes += given.memoryBytes
    if (cores >= needed.cores && memoryBytes >= needed.memoryBytes) return untilMs
  }
  return undefined
}
