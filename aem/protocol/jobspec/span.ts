import { shape } from '../../../overlay/index.ts'
import { utcText, wallMs } from '../base/index.ts'

/** The period of a reservation, in Unix time by each node's own clock. */
export type Span = { readonly fromMs: number; readonly untilMs: number }

export const spanShape: shape.Shape<Span> = shape.record({ fromMs: wallMs, untilMs: wallMs })

/** Copies only the period from an object. */
export function spanOf({ fromMs, untilMs }: Span): Span {
  return { fromMs, untilMs }
}

/**
 * How far ahead a reservation may start. A longer horizon helps planning, but keeps jobs without a time limit off those
 * cores for longer.
 */
export const RESERVE_AHEAD_MS_MAX = 30 * 86_400_000

/** The longest reservation. */
export const RESERVE_FOR_MS_MAX = 7 * 86_400_000

export function timesText({ fromMs, untilMs }: Span): string {
  return `from ${utcText(fromMs)} until ${utcText(untilMs)}`
}

/** Returns why a period cannot be reserved at `nowMs`, or undefined if it is valid. */
export function spanFault({ fromMs, untilMs }: Span, nowMs: number): string | undefined {
  if (untilMs <= fromMs || untilMs - fromMs > RESERVE_FOR_MS_MAX)
    return `a reservation must end after it starts, and can last at most ${RESERVE_FOR_MS_MAX / 86_400_000} days`
  if (untilMs <= nowMs) return `the reservation ends in the past, at ${utcText(untilMs)}`
  if (fromMs - nowMs <= RESERVE_AHEAD_MS_MAX) return undefined
  return `a reservation can start at most ${RESERVE_AHEAD_MS_MAX / 86_400_000} days ahead, by ${utcText(nowMs + RESERVE_AHEAD_MS_MAX)}`
}
