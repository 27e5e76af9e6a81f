import { shape } from '../../../overlay/index.ts'

/** The maximum number of replicas of an object. */
export const COPIES_COUNT_MAX = 8
export const STRIPE_COUNT_MAX = 64
export const PLACEMENT_CHARS_MAX = 1_024

/**
 * When writes to an open file become visible: on sync or close (`close-to-open`) or immediately (`strict`). In a
 * `sealed` volume, a file cannot be changed once it has contents.
 */
export const CONSISTENCIES = ['close-to-open', 'strict', 'sealed'] as const

/** Optional volume settings besides replication and the quota. */
export interface Tuning {
  /** The volume's consistency mode. Default: `close-to-open`. */
  readonly consistency?: (typeof CONSISTENCIES)[number]
  /** The number of stores that one copy of a file is striped across. Default: 0, which means all. */
  readonly stripeCount?: number
  /** The number of extra replicas allowed on nodes where queued jobs need the file. */
  readonly spareCount?: number
}

export const tuning = {
  consistency: shape.optional(shape.oneOf(...CONSISTENCIES)),
  stripeCount: shape.optional(shape.integer(0, STRIPE_COUNT_MAX)),
  spareCount: shape.optional(shape.integer(0, COPIES_COUNT_MAX)),
}

/** The expression that selects the machines for a volume's data. */
export const placement = { where: shape.optional(shape.text(PLACEMENT_CHARS_MAX)) }

export interface Replication {
  readonly copiesCount: number
  readonly quorumCount: number
}

export const replication = shape.record({
  copiesCount: shape.integer(1, COPIES_COUNT_MAX),
  quorumCount: shape.integer(1, COPIES_COUNT_MAX),
})

/** Returns the default write quorum for a number of copies. */
export function majorityOf(copiesCount: number): number {
  return Math.floor(copiesCount / 2) + 1
}

export const SCHEDULE_MS_MIN = 10_000
export const SCHEDULED_COUNT_MAX = 1_000

/** Takes a snapshot in each period of `everyMs`, and keeps the newest `keptCount`. */
export interface Schedule {
  readonly everyMs: number
  readonly keptCount: number
}

export const schedule = shape.record({ everyMs: shape.integer(), keptCount: shape.integer(1, SCHEDULED_COUNT_MAX) })
