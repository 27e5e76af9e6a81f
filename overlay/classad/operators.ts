import { Ad } from './ad.ts'
import { isExpressionEqual } from './equal.ts'
import { OUT_OF_STEPS } from './frame.ts'
import type { BinaryOperator, UnaryOperator } from './syntax.ts'
import {
  AbsoluteTime,
  asBoolean,
  ErrorValue,
  isList,
  momentAt,
  RelativeTime,
  spanOf,
  typeOf,
  type Value,
} from './value.ts'

/**
 * A binary operator. All except `&&`, `||`, `?:`, `=?=` and `=!=` are strict: they propagate an error operand, or else
 * an undefined one. Integers wrap at 64 bits. In mixed arithmetic, integers become reals and booleans become 1 and 0.
 */
export type BinaryFunction = (left: Value, right: Value, meter?: Meter) => Value

/** The budget charged for comparing long strings, lists and ads. `Run` implements it. */
export interface Meter {
  charge(steps: number): boolean
}

/** The number of compared characters that cost one step. */
const COMPARED_CHARS_PER_STEP = 64

const WRAP_BITS = 64
const INTEGER_MIN = -(2n ** 63n)
const INTEGER_MAX = 2n ** 63n - 1n

const DIVISION_BY_ZERO = new ErrorValue('division by zero')
const REAL_MODULO = new ErrorValue('% takes integers')
const REAL_OVERFLOW = new ErrorValue('the real result is not finite')
const TIME_OUT_OF_RANGE = new ErrorValue('the time is out of range')
const BAD_SHIFT = new ErrorValue('a shift count is negative')

function operandError(operator: string, left: Value, right?: Value): ErrorValue {
  const kinds = right === undefined ? typeOf(left) : `${typeOf(left)} and ${typeOf(right)}`
  return new ErrorValue(`${operator} does not take ${kinds}`)
}

/** Returns the error or undefined that a strict operator propagates, or `null` if both operands are ordinary. */
function exceptional(left: Value, right: Value): ErrorValue | undefined | null {
  if (left instanceof ErrorValue) return left
  if (right instanceof ErrorValue) return right
  return left === undefined || right === undefined ? undefined : null
}

// Comparison

function comparison(
  operator: string,
  numbers: (left: bigint | number, right: bigint | number) => boolean,
): BinaryFunction {
  return (left, right, meter) => {
    if (isNumber(left) && isNumber(right)) return numbers(left, right)
    const early = exceptional(left, right)
    if (early !== null) return early
    if (typeof left === 'string' && typeof right === 'string') {
      const steps = Math.trunc((left.length + right.length) / COMPARED_CHARS_PER_STEP)
      if (steps > 0 && meter?.charge(steps) === false) return OUT_OF_STEPS
      return numbers(compareFolded(left, right), 0)
    }
    const [first, second] = [asComparable(left, right), asComparable(right, left)]
    return first === undefined || second === undefined ? operandError(operator, left, right) : numbers(first, second)
  }
}

function isNumber(value: Value): value is bigint | number {
  return typeof value === 'bigint' || typeof value === 'number'
}

/** Converts `value` to a number for comparison with `other`, or returns undefined if the types are incompatible. */
function asComparable(value: Value, other: Value): bigint | number | undefined {
  if (value instanceof AbsoluteTime) return other instanceof AbsoluteTime ? value.unixS : undefined
  if (value instanceof RelativeTime) return other instanceof RelativeTime ? value.seconds : undefined
  return asNumber(value)
}

function asNumber(value: Value): bigint | number | undefined {
  if (typeof value === 'boolean') return value ? 1n : 0n
  return isNumber(value) ? value : undefined
}

/** Compares strings, ignoring case. Returns -1, 0 or 1. */
export function compareFolded(left: string, right: string): number {
  if (left === right) return 0
  const [first, second] = [left.toLowerCase(), right.toLowerCase()]
  return first < second ? -1 : first > second ? 1 : 0
}

/**
 * Implements `=?=`: compares type and content, with case-sensitive strings. If the meter runs out it returns false, and
 * the evaluation fails anyway.
 */
export function isIdentical(left: Value, right: Value, meter?: Meter): boolean {
  if (typeof left !== 'object' || typeof right !== 'object') return left === right
  if (left instanceof ErrorValue) return right instanceof ErrorValue
  if (left instanceof AbsoluteTime)
    return right instanceof AbsoluteTime && left.unixS === right.unixS && left.offsetS === right.offsetS
  if (left instanceof RelativeTime) return right instanceof RelativeTime && left.seconds === right.seconds
  if (isList(left))
    return (
      isList(right) &&
      left.length === right.length &&
      meter?.charge(left.length) !== false &&
      left.every((item, at) => isIdentical(item, right[at], meter))
    )
  return (
    left instanceof Ad && right instanceof Ad && (left === right || isExpressionEqual(left.node, right.node, meter))
  )
}

// Arithmetic

function arithmetic(
  operator: '+' | '-' | '*' | '/' | '%',
  integers: (left: bigint, right: bigint) => Value,
  reals: (left: number, right: number) => Value,
): BinaryFunction {
  return (left, right) => {
    if (typeof left === 'bigint' && typeof right === 'bigint') return integers(left, right)
    const early = exceptional(left, right)
    if (early !== null) return early
    const [first, second] = [asNumber(left), asNumber(right)]
    if (first === undefined || second === undefined)
      return timeArithmetic(operator, left, right) ?? operandError(operator, left, right)
    if (typeof first === 'bigint' && typeof second === 'bigint') return integers(first, second)
    return reals(Number(first), Number(second))
  }
}

function finite(result: number): Value {
  return result === Infinity || result === -Infinity ? REAL_OVERFLOW : result
}

/** Applies an operator to times. Returns undefined for unsupported operands, and an error if out of range. */
function timeArithmetic(operator: string, left: Value, right: Value): Value {
  if (left instanceof AbsoluteTime && right instanceof AbsoluteTime)
    return operator === '-' ? span(left.unixS - right.unixS) : undefined
  if (left instanceof AbsoluteTime && right instanceof RelativeTime) {
    const seconds = Math.trunc(right.seconds)
    if (operator === '+') return momentAt(left.unixS + seconds, left.offsetS) ?? TIME_OUT_OF_RANGE
    return operator === '-' ? (momentAt(left.unixS - seconds, left.offsetS) ?? TIME_OUT_OF_RANGE) : undefined
  }
  if (left instanceof RelativeTime && right instanceof RelativeTime) {
    if (operator === '+') return span(left.seconds + right.seconds)
    return operator === '-' ? span(left.seconds - right.seconds) : undefined
  }
  if (left instanceof RelativeTime && isNumber(right)) {
    if (operator === '*') return span(left.seconds * Number(right))
    if (operator !== '/') return undefined
    return Number(right) === 0 ? DIVISION_BY_ZERO : span(left.seconds / Number(right))
  }
  if (operator === '+' && left instanceof RelativeTime && right instanceof AbsoluteTime)
    return timeArithmetic('+', right, left)
  return operator === '*' && isNumber(left) && right instanceof RelativeTime
    ? timeArithmetic('*', right, left)
    : undefined
}

function span(seconds: number): Value {
  return spanOf(seconds) ?? TIME_OUT_OF_RANGE
}

// Bits

function bitwise(operator: string, apply: (left: bigint, right: bigint) => Value): BinaryFunction {
  return (left, right) => {
    if (typeof left === 'bigint' && typeof right === 'bigint') return apply(left, right)
    const early = exceptional(left, right)
    return early === null ? operandError(operator, left, right) : early
  }
}

function shift(operator: string, apply: (left: bigint, count: bigint) => bigint): BinaryFunction {
  return bitwise(operator, (left, count) => {
    if (count < 0n) return BAD_SHIFT
    return BigInt.asIntN(WRAP_BITS, apply(left, count < 64n ? count : 64n))
  })
}

// Logic

/** Implements three-valued `&&`. */
function and(left: Value, right: Value): Value {
  return logical('&&', false, left, right)
}

function or(left: Value, right: Value): Value {
  return logical('||', true, left, right)
}

/** Implements `&&` and `||`. `deciding` is the value on which the left operand short-circuits. */
function logical(operator: string, deciding: boolean, left: Value, right: Value): Value {
  const first = asLogical(operator, left)
  if (first === deciding || first instanceof ErrorValue) return first
  const second = asLogical(operator, right)
  if (first === undefined) return second === !deciding ? undefined : second
  return second
}

function asLogical(operator: string, value: Value): boolean | undefined | ErrorValue {
  if (value === undefined || typeof value === 'boolean' || value instanceof ErrorValue) return value
  return asBoolean(value) ?? operandError(operator, value)
}

/** Returns whether `&&` or `||` short-circuits on this left operand. */
export function shortCircuits(operator: '&&' | '||', left: Value): boolean {
  return asBoolean(left) === (operator === '||') || (left !== undefined && asBoolean(left) === undefined)
}

export const BINARY: Readonly<Record<BinaryOperator, BinaryFunction>> = {
  '||': or,
  '&&': and,
  '?:': (left, right) => (left === undefined ? right : left),
  '=?=': isIdentical,
  '=!=': (left, right, meter) => !isIdentical(left, right, meter),
  '==': comparison('==', (left, right) => left == right),
  '!=': comparison('!=', (left, right) => left != right),
  '<': comparison('<', (left, right) => left < right),
  '<=': comparison('<=', (left, right) => left <= right),
  '>': comparison('>', (left, right) => left > right),
  '>=': comparison('>=', (left, right) => left >= right),
  '+': arithmetic(
    '+',
    (left, right) => BigInt.asIntN(WRAP_BITS, left + right),
    (left, right) => finite(left + right),
  ),
  '-': arithmetic(
    '-',
    (left, right) => BigInt.asIntN(WRAP_BITS, left - right),
    (left, right) => finite(left - right),
  ),
  '*': arithmetic(
    '*',
    (left, right) => BigInt.asIntN(WRAP_BITS, left * right),
    (left, right) => finite(left * right),
  ),
  '/': arithmetic('/', divide, (left, right) => (right === 0 ? DIVISION_BY_ZERO : finite(left / right))),
  '%': arithmetic(
    '%',
    (left, right) => (right === 0n ? DIVISION_BY_ZERO : left % right),
    () => REAL_MODULO,
  ),
  '|': bitwise('|', (left, right) => left | right),
  '^': bitwise('^', (left, right) => left ^ right),
  '&': bitwise('&', (left, right) => left & right),
  '<<': shift('<<', (left, count) => left << count),
  '>>': shift('>>', (left, count) => left >> count),
  '>>>': shift('>>>', (left, count) => (count === 0n ? left : BigInt.asUintN(WRAP_BITS, left) >> count)),
}

/** Divides, truncating towards zero. The single overflowing case saturates, as in HTCondor. */
function divide(left: bigint, right: bigint): Value {
  if (right === 0n) return DIVISION_BY_ZERO
  return left === INTEGER_MIN && right === -1n ? INTEGER_MAX : left / right
}

export const UNARY: Readonly<Record<UnaryOperator, (operand: Value) => Value>> = {
  '-': (operand) => {
    if (typeof operand === 'bigint') return BigInt.asIntN(WRAP_BITS, -operand)
    if (typeof operand === 'number') return -operand
    if (operand instanceof RelativeTime) return new RelativeTime(-operand.seconds)
    return operand === undefined || operand instanceof ErrorValue ? operand : operandError('-', operand)
  },
  '+': (operand) => {
    if (operand === undefined || isNumber(operand) || operand instanceof RelativeTime) return operand
    return operand instanceof ErrorValue ? operand : operandError('+', operand)
  },
  '!': (operand) => {
    const truth = asLogical('!', operand)
    return typeof truth === 'boolean' ? !truth : truth
  },
  '~': (operand) => {
    if (typeof operand === 'bigint') return ~operand
    return operand === undefined || operand instanceof ErrorValue ? operand : operandError('~', operand)
  },
}
