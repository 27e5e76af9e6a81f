import { parseBytes, parseDurationMs, RoostError } from '../../overlay/index.ts'
import { parseTimeMs } from './time.ts'

/** A duration as batch systems write it. With two parts they disagree, and to Slurm all zeros mean no limit. */
const CLOCK = /^(?=.*[1-9])(?:(\d+)-)?(\d+):(\d\d):(\d\d)$/

/**
 * Rewrites weeks (`2w`), years of 365 days (`1y`) and `[DAYS-]HH:MM:SS` in the units that every daemon reads. Other
 * text is unchanged.
 */
export function portableDuration(text: string): string {
  const [, days, hours, minutes, seconds] = CLOCK.exec(text) ?? []
  if (hours !== undefined) return `${days === undefined ? '' : `${days}d`}${hours}h${minutes}m${seconds}s`
  const rewritten = text.replaceAll(
    /(?<![\d.])(\d+(?:\.\d+)?)\s*(?:(w)|y)/gi,
    (_, count: string, weeks: string | undefined) => `${Number(count) * (weeks ? 7 : 365)}d`,
  )
  return parseDurationMs(rewritten) === undefined ? text : rewritten
}

/** Parses a duration such as `90m`, `1 h 30 min`, `1:30:00` or `2w`, or a number of seconds. */
export function parseLongDurationMs(text: string): number | undefined {
  return parseDurationMs(portableDuration(text))
}

/** Parses a duration that has a unit, for values in which a bare number could as well mean days. */
export function parseUnitDurationMs(text: string): number | undefined {
  return /[a-z:]/i.test(text) ? parseLongDurationMs(text) : undefined
}

/** Parses the value of a flag. Throws `USAGE` unless it lies between the durations `min` and `max`. */
export function durationFlagMs(flag: string, text: string, min: string, max: string): number {
  const [ms = NaN, minMs = 0, maxMs = 0] = [text, min, max].map(parseLongDurationMs)
  if (ms >= minMs && ms <= maxMs) return ms
  throw new RoostError('USAGE', `${flag} must be a duration from ${min} to ${max}, not "${text}"`, {
    hint: `for example, ${flag} 5m`,
  })
}

/** Parses the value of a flag. Throws `USAGE` unless it is a positive duration with a unit. */
export function unitDurationFlagMs(flag: string, text: string): number {
  const ms = parseUnitDurationMs(text)
  if (ms) return ms
  throw new RoostError('USAGE', `${flag}: "${text}" is not a duration`, { hint: 'write 500ms, 5s, 90m, 24h, 7d or 2w' })
}

/** Parses a duration before now (`2h`) or a time into Unix milliseconds. Throws `USAGE`. */
export function pastMs(flag: string, text: string): number {
  return Math.max(0, instantMs(flag, text, -1))
}

/** Parses a duration from now (`2h`) or a time into Unix milliseconds. Throws `USAGE`. */
export function futureMs(flag: string, text: string): number {
  return instantMs(flag, text, 1)
}

function instantMs(flag: string, text: string, direction: 1 | -1): number {
  // `08:00:00` is a time of day here, and a bare number could be a date as well as seconds.
  const lengthMs = text.includes(':') ? undefined : parseUnitDurationMs(text)
  if (lengthMs !== undefined) return Date.now() + direction * lengthMs
  const atMs = /^[\d.\s]*$/.test(text) ? undefined : parseTimeMs(text, Date.now(), direction)
  if (atMs !== undefined) return atMs
  throw new RoostError('USAGE', `${flag} ${text}: expected a duration or a time`, {
    hint: 'write `2h`, `1d12h`, `1w`, `16:00`, `2026-11-22`, `2026-11-22T08:00` or `2026-11-22T08:00+01:00`',
  })
}

/** Parses a time of day from `0:00` to `24:00` into minutes since midnight. Throws `USAGE`. */
export function timeOfDayMinutes(flag: string, text: string): number {
  const [, hours, minutes] = /^(\d\d?):([0-5]\d)$/.exec(text) ?? []
  const total = Number(hours) * 60 + Number(minutes)
  if (total <= 24 * 60) return total
  throw new RoostError('USAGE', `${flag}: "${text}" is not a time of day`, {
    hint: 'use the 24-hour clock, such as 08:00 or 18:30',
  })
}

/** Parses the value of a flag as a size. Throws `USAGE`. */
export function sizeFlagBytes(flag: string, text: string): number {
  const bytes = parseBytes(text)
  if (bytes !== undefined) return bytes
  throw new RoostError('USAGE', `${flag}: invalid size ${text}`, { hint: 'use a size such as 500MB or 100GiB' })
}

/** Parses a whole number from `min` to `max`. Throws a `USAGE` error that names the flag. */
export function parseCount(
  text: string,
  flag: string,
  { min, max }: { readonly min: number; readonly max: number },
): number {
  const count = /^\d+$/.test(text) ? Number(text) : NaN
  if (!(count >= min && count <= max))
    throw new RoostError('USAGE', `${flag}: "${text}" is not a whole number from ${min} to ${max}`)
  return count
}
