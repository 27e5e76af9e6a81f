import { RoostError } from '../error/index.ts'
import { formatExpression, formatReal, formatValue } from './format.ts'
import type { Expression } from './syntax.ts'
import { formatAbsoluteTime, formatRelativeTime } from './time-text.ts'
import { AbsoluteTime, ErrorValue, RelativeTime, type Value } from './value.ts'

/** Conversions to integers, reals and strings. Undefined and error values pass through. */

const NO_NUMBER = new ErrorValue('the value is not a number')
const NO_INTEGER = new ErrorValue('the real does not fit in a 64-bit integer')

export function asInteger(value: Value): bigint | undefined | ErrorValue {
  if (typeof value === 'bigint') return value
  if (typeof value === 'string' && /^\s*[-+]?[0-9]{1,19}\s*$/.test(value)) {
    const exact = BigInt(value.trim().replace(/^\+/, ''))
    return exact === BigInt.asIntN(64, exact) ? exact : NO_INTEGER
  }
  const real = asReal(value)
  if (typeof real !== 'number') return real
  // The largest real below 2^63 is 2^63 - 1024: this comparison has no rounding to worry about.
  return real >= -(2 ** 63) && real < 2 ** 63 ? BigInt(Math.trunc(real)) : NO_INTEGER
}

/** Converts a value to a real. Like C's `strtod`, it uses a string's longest numeric prefix. */
export function asReal(value: Value): number | undefined | ErrorValue {
  switch (typeof value) {
    case 'number':
      return value
    case 'bigint':
      return Number(value)
    case 'boolean':
      return value ? 1 : 0
    case 'string':
      return realOf(value)
    case 'undefined':
      return undefined
  }
  if (value instanceof AbsoluteTime) return value.unixS
  if (value instanceof RelativeTime) return value.seconds
  return value instanceof ErrorValue ? value : NO_NUMBER
}

function realOf(text: string): number | ErrorValue {
  const word = /^\s*([-+]?)(inf(?:inity)?|nan)/i.exec(text)
  if (word) return word[2]!.toLowerCase() === 'nan' ? NaN : word[1] === '-' ? -Infinity : Infinity
  const [, sign, whole = '', fraction = '', exponent = '0'] =
    /^\s*([-+]?)0x([0-9a-f]*)(?:\.([0-9a-f]{0,14})[0-9a-f]*)?(?:p([-+]?[0-9]{1,3}))?/i.exec(text) ?? []
  if (whole + fraction !== '')
    return Number.parseInt(sign + whole + fraction, 16) * 2 ** (Number(exponent) - 4 * fraction.length)
  const digits = /^\s*([-+]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:e[-+]?[0-9]+)?)/i.exec(text)
  return digits ? Number(digits[1]) : NO_NUMBER
}

export function asText(value: Value): string | undefined | ErrorValue {
  switch (typeof value) {
    case 'string':
    case 'undefined':
      return value
    case 'bigint':
    case 'boolean':
      return String(value)
    case 'number':
      return formatReal(value)
  }
  if (value instanceof ErrorValue) return value
  // HTCondor writes UTC with a minus sign, and drops the fraction of a duration.
  if (value instanceof AbsoluteTime) return formatAbsoluteTime(value).replace('+00:00', '-00:00')
  if (value instanceof RelativeTime) return formatRelativeTime(value).replace(/\.[0-9]+$/, '')
  return writtenOrError(() => formatValue(value))
}

export function asSource(expression: Expression): string | ErrorValue {
  return writtenOrError(() => formatExpression(expression))
}

/** Returns an error value if a tree is too deep to format. */
function writtenOrError(write: () => string): string | ErrorValue {
  try {
    return write()
  } catch (error) {
    if (error instanceof RoostError) return new ErrorValue(error.message)
    throw error
  }
}
