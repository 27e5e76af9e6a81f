import { shape } from '../../../overlay/index.ts'
import { wallMs } from '../base/index.ts'
import type { UnitOrder } from '../model/index.ts'
import type { Capacity } from '../ports/index.ts'
import { RESERVED_COUNT_MAX } from '../reservations/index.ts'
import type { Span } from '../spec/index.ts'

/** What a node promises to units, what of it is free, and until when the rest is taken. */
export interface CapacityReport {
  readonly capacity: Capacity
  readonly free: Capacity
  /** Of units that are confirmed or run; at most `ROOM_PROMISES_MAX`. What is held for a moment is not among them. */
  readonly promises: readonly ReportedAllocation[]
  /** What is reserved now or later, soonest first; absent where nothing is. */
  readonly reserved?: readonly ReportedReservation[]
  /** Absent where no room is kept for the next in its queue. */
  readonly next?: BackfillWindow
}

/** Who comes behind the next in a queue starts only where it is over by the time that that one does, or fits beside it. */
export interface BackfillWindow {
  readonly startInMs: number
  readonly spare: Capacity
}

export interface ReportedReservation extends Capacity, Span {
  /** The member's key id. */
  readonly owner: string
}

export interface ReportedAllocation extends Capacity {
  /** Unix time in milliseconds by the node's clock at which it surely ends: where its unit runs under a time limit. */
  readonly untilMs?: number
}

/** A node of more units tells of these: those of the others count as taken for nobody knows how long. */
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

/** The only way in for what another node says of itself: the room, or `MESSAGE_MALFORMED`. */
export function parseCapacityReport(value: unknown): CapacityReport {
  return report(value, 'room')
}

/** What is promised to one unit; `startedAtMs` is when its process began, where one has. */
export function allocationOf(
  order: Pick<UnitOrder, 'cores' | 'memoryBytes' | 'limits'>,
  startedAtMs?: number,
): ReportedAllocation {
  const { cores, memoryBytes = 0, limits } = order
  const isKnown = startedAtMs !== undefined && limits.timeMs !== undefined
  return { cores, memoryBytes, ...(isKnown && { untilMs: startedAtMs + limits.timeMs! }) }
}

/** Whether a node that is empty has room for one unit. */
export function isLargeEnough({ capacity: all }: CapacityReport, needed: Capacity): boolean {
  return all.cores >= needed.cores && all.memoryBytes >= needed.memoryBytes
}

/** When there is room for one unit at the latest, by what is promised now; undefined where time limits do not tell. */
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
