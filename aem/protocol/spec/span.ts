import { shape } from '../../../overlay/index.ts'
import { utcText, wallMs } from '../base/index.ts'

/** When a reservation is on: Unix time, by the clock of each of its nodes. */
export type Span = { readonly fromMs: number; readonly untilMs: number }

export const spanShape: shape.Shape<Span> = shape.record({ fromMs: wallMs, untilMs: wallMs })

/** Without what else is said about it. */
export function spanOf({ fromMs, untilMs }: Span): Span {
  return { fromMs, untilMs }
}

/** How far ahead a reservation may begin. Longer lets people plan a season, and has its cores run nothing without a time limit for as long. */
export const RESERVE_AHEAD_MS_MAX = 30 * 86_400_000

/** How long one may last. */
export const RESERVE_FOR_MS_MAX = 7 * 86_400_000

export function timesText({ fromMs, untilMs }: Span): string {
  return `from ${utcText(fromMs)} until ${utcText(untilMs)}`
}

/** Why nobody may reserve this at that moment. */
export function spanFault({ fromMs, untilMs }: Span, nowMs: number): string | undefined {
  if (untilMs <= fromMs || untilMs - fromMs > RESERVE_FOR_MS_MAX)
    return `a reservation must end after it starts, and can last at most ${RESERVE_FOR_MS_MAX / 86_400_000} days`
  if (untilMs <= nowMs) return `the reservation ends in the past, at ${utcText(untilMs)}`
  if (fromMs - nowMs <= RESERVE_AHEAD_MS_MAX) return undefined
  return `a reservation can start at most ${RESERVE_AHEAD_MS_MAX / 86_400_000} days ahead, by ${utcText(nowMs + RESERVE_AHEAD_MS_MAX)}`
}
