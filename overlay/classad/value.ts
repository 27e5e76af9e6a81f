import type { Ad } from './ad.ts'

/**
 * The result of an expression. Undefined and errors are ordinary values, so a query works on machines that lack an
 * attribute. A `bigint` is a ClassAd integer (64-bit, wrapping) and a `number` is a real.
 */
export type Value =
  | undefined
  | ErrorValue
  | boolean
  | bigint
  | number
  | string
  | AbsoluteTime
  | RelativeTime
  | readonly Value[]
  | Ad

/** A value that can be written as a single literal. */
export type LiteralValue = Exclude<Value, readonly Value[] | Ad>

/** The error value, with a reason. All errors compare as identical. */
export class ErrorValue {
  readonly reason: string

  constructor(reason: string) {
    this.reason = reason
  }
}

/** A point in time: Unix seconds, and the display offset in seconds east of UTC. */
export class AbsoluteTime {
  readonly unixS: number
  readonly offsetS: number

  constructor(unixS: number, offsetS: number) {
    this.unixS = unixS
    this.offsetS = offsetS
  }
}

/** A span of time in seconds. */
export class RelativeTime {
  readonly seconds: number

  constructor(seconds: number) {
    this.seconds = seconds
  }
}

/** Creates an absolute time, or returns undefined outside the years 0 to 9999. */
export function momentAt(unixS: number, offsetS: number): AbsoluteTime | undefined {
  const whole = Math.trunc(unixS)
  if (!(whole >= UNIX_S_MIN && whole <= UNIX_S_MAX && Math.abs(offsetS) < 86_400)) return undefined
  return new AbsoluteTime(whole, Math.trunc(offsetS))
}

const UNIX_S_MIN = -62_167_219_200
const UNIX_S_MAX = 253_402_300_799

/** Creates a relative time, or returns undefined outside the safe integer range. */
export function spanOf(seconds: number): RelativeTime | undefined {
  return Math.abs(seconds) <= Number.MAX_SAFE_INTEGER ? new RelativeTime(seconds) : undefined
}

export type TypeName =
  | 'undefined'
  | 'error'
  | 'boolean'
  | 'integer'
  | 'real'
  | 'string'
  | 'abstime'
  | 'reltime'
  | 'list'
  | 'ad'

export function typeOf(value: Value): TypeName {
  switch (typeof value) {
    case 'undefined':
      return 'undefined'
    case 'boolean':
      return 'boolean'
    case 'bigint':
      return 'integer'
    case 'number':
      return 'real'
    case 'string':
      return 'string'
  }
  if (value instanceof ErrorValue) return 'error'
  if (value instanceof AbsoluteTime) return 'abstime'
  if (value instanceof RelativeTime) return 'reltime'
  return isList(value) ? 'list' : 'ad'
}

/** Returns whether a value is exactly `true`, not merely defined or non-zero. */
export function isTrue(value: Value): boolean {
  return value === true
}

export function isError(value: Value): value is ErrorValue {
  return value instanceof ErrorValue
}

/** `Array.isArray` does not narrow to a readonly array. */
export function isList(value: Value): value is readonly Value[] {
  return Array.isArray(value)
}

/** Converts a boolean or number to a condition. Returns undefined for other types. */
export function asBoolean(value: Value): boolean | undefined {
  switch (typeof value) {
    case 'boolean':
      return value
    case 'bigint':
      return value !== 0n
    case 'number':
      return value !== 0
  }
  return undefined
}
