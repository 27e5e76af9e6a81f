import { shape } from '../../../overlay/index.ts'
import { wallMs } from '../base/index.ts'
import { allocatedTo, demandOn, type UnitOrder } from '../model/index.ts'
import type { OfferedGpu } from '../ports/index.ts'
import { RESERVED_COUNT_MAX } from '../reservations/index.ts'
import { GPUS_MAX, PATH_CHARS_MAX, type Span, type UnitSize } from '../jobspec/index.ts'
import { fits, plus, type Demand, type Resources } from '../scheduling/index.ts'

/** A node's total and free resources, and when its allocations end. */
export interface CapacityReport {
  readonly capacity: Resources
  readonly free: Resources
  /** The allocations of confirmed and running units, up to `REPORTED_ALLOCATIONS_MAX`. Excludes holds. */
  readonly promises: readonly ReportedAllocation[]
  /** Current and future reservations, soonest first. Absent if there are none. */
  readonly reserved?: readonly ReportedReservation[]
  /** The backfill reservation for the head of the queue, if any. */
  readonly next?: BackfillWindow
  /** The node's GPUs. Absent if it offers none. */
  readonly devices?: readonly ReportedGpu[]
  /** Whether a batch system assigns GPUs and whole hosts. */
  readonly isCluster?: boolean
  /** Present if the machine lends to other grids too. */
  readonly otherGrids?: OtherGridsReport
}

export interface OtherGridsReport {
  readonly used: Resources
  readonly reserved: readonly (Resources & Span)[]
  /** Whether one of them has waited longer than this grid. */
  readonly goFirst: boolean
}

export type ReportedGpu = Pick<OfferedGpu, 'id' | 'model' | 'memoryBytes' | 'isBusy'>

/** The limits on backfill: a unit must end within `startInMs` or fit in `spare`. */
export interface BackfillWindow {
  readonly startInMs: number
  readonly spare: Resources
}

export interface ReportedReservation extends Resources, Span {
  /** The member's key id. */
  readonly owner: string
}

export interface ReportedAllocation extends Resources {
  /** When the unit's time limit expires, in Unix milliseconds by the node's clock. */
  readonly untilMs?: number
}

/** The maximum number of allocations in a report. Any others count as having no known end. */
export const REPORTED_ALLOCATIONS_MAX = 1_000

const text = shape.text(PATH_CHARS_MAX)
const gpuShares = shape.table(shape.integer(), { countMax: GPUS_MAX, keyCharsMax: PATH_CHARS_MAX })
const capacity = { cores: shape.integer(), memoryBytes: shape.integer(), gpus: shape.optional(gpuShares) }
const device = shape.record({
  id: text,
  model: shape.optional(text),
  memoryBytes: shape.optional(shape.integer(1)),
  isBusy: shape.boolean,
})
const report = shape.record({
  capacity: shape.record(capacity),
  free: shape.record(capacity),
  promises: shape.list(shape.record({ ...capacity, untilMs: shape.optional(wallMs) }), REPORTED_ALLOCATIONS_MAX),
  reserved: shape.optional(
    shape.list(shape.record({ ...capacity, fromMs: wallMs, untilMs: wallMs, owner: shape.peerId }), RESERVED_COUNT_MAX),
  ),
  devices: shape.optional(shape.list(device, GPUS_MAX)),
  isCluster: shape.optional(shape.boolean),
  otherGrids: shape.optional(
    shape.record({
      used: shape.record(capacity),
      reserved: shape.list(shape.record({ ...capacity, fromMs: wallMs, untilMs: wallMs }), RESERVED_COUNT_MAX),
      goFirst: shape.boolean,
    }),
  ),
  next: shape.optional(shape.record({ startInMs: shape.integer(), spare: shape.record(capacity) })),
})

/** Validates another node's capacity report, or throws `MESSAGE_MALFORMED`. */
export function parseCapacityReport(value: unknown): CapacityReport {
  return report(value, 'room')
}

/** Describes a unit's allocation. `startedAtMs` is when its process started, if it has. */
export function allocationOf(
  order: Pick<UnitOrder, 'cores' | 'memoryBytes' | 'devices' | 'limits'>,
  startedAtMs?: number,
): ReportedAllocation {
  const { limits } = order
  const isKnown = startedAtMs !== undefined && limits.timeMs !== undefined
  return { ...allocatedTo(order), ...(isKnown && { untilMs: startedAtMs + limits.timeMs! }) }
}

export function reportedGpu(gpu: OfferedGpu): ReportedGpu {
  return device(gpu, 'device')
}

/** Returns what a unit would take on the reporting node. */
export function demandIn({ capacity: { cores }, devices = [], isCluster }: CapacityReport, size: UnitSize): Demand {
  return demandOn({ cores, devices, isCluster }, size)
}

/**
 * Returns the time by which a unit will fit, given current allocations, or undefined if their time limits do not say.
 */
export function availableAtMs({ free, promises: allocations }: CapacityReport, needed: Demand): number | undefined {
  let available = free
  const ends = allocations.filter((promise) => promise.untilMs !== undefined)
  for (const { untilMs, ...given } of ends.toSorted((one, other) => one.untilMs! - other.untilMs!)) {
    available = plus(available, given)
    if (fits(needed, available)) return untilMs
  }
  return undefined
}
