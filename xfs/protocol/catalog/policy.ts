import { shape } from '../../../overlay/index.ts'

/** Stores of one extent. */
export const COPIES_COUNT_MAX = 8
export const STRIPE_COUNT_MAX = 64

/**
 * When others see what is written to an open file: once it is synced or closed; at once (`strict`); or once, after which a file that has bytes gets no
 * others (`sealed`).
 */
export const CONSISTENCIES = ['close-to-open', 'strict', 'sealed'] as const

/** What a volume may have beside its copies and its quota. */
export interface Tuning {
  /** `close-to-open` without it. */
  readonly consistency?: (typeof CONSISTENCIES)[number]
  /** Stores over which one copy of a file is spread; without it, or with 0, all. */
  readonly stripeCount?: number
  /** Copies beyond those that it is to have, which a file may get at nodes where jobs wait for it. */
  readonly spareCount?: number
}

export const tuning = {
  consistency: shape.optional(shape.oneOf(...CONSISTENCIES)),
  stripeCount: shape.optional(shape.integer(0, STRIPE_COUNT_MAX)),
  spareCount: shape.optional(shape.integer(0, COPIES_COUNT_MAX)),
}
