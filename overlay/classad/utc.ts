import { daysFromCivil, fieldsOf, formatAbsoluteTime } from './time-text.ts'
import { momentAt, type AbsoluteTime } from './value.ts'

/** Returns the UTC month of a Unix time, counted from January of the year 0. */
export function utcMonthOf(wallMs: number): number {
  const { year, month } = fieldsOf(utcAt(wallMs))
  return 12 * year + month - 1
}

/** Returns the Unix time at which a month from `utcMonthOf` starts. */
export function utcMonthStartMs(month: number): number {
  return daysFromCivil(Math.floor(month / 12), (month % 12) + 1, 1) * 86_400_000
}

/** Formats a Unix time as `2026-11-22 08:00 UTC`. */
export function utcMinuteText(wallMs: number): string {
  return `${formatAbsoluteTime(utcAt(wallMs)).slice(0, 16).replace('T', ' ')} UTC`
}

function utcAt(wallMs: number): AbsoluteTime {
  return momentAt(Math.floor(wallMs / 1_000), 0)!
}
