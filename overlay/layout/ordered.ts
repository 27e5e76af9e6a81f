import type { AttributeValue } from '../attributes/index.ts'

/**
 * A total order on attribute values, so that any condition on one attribute is a union of intervals: missing (`null`),
 * `OTHER`, false, true, numbers, strings. Strings are lower-cased and ordered by code unit, as in expressions.
 */
export type Ordered = null | readonly never[] | boolean | number | string

/**
 * Represents a list, or a prefix such as `gpu` for `gpu.driver`. It is defined but lies in no numeric or string range.
 */
export const OTHER: readonly never[] = []

/** The end of an interval: a value, or `undefined`, which is above all of them. */
export type Bound = Ordered | undefined

export function orderedOf(value: AttributeValue | undefined): Ordered {
  if (value === undefined) return null
  if (typeof value === 'string') return value.toLowerCase()
  return typeof value === 'object' ? OTHER : value
}

/** Returns a negative number, 0 or a positive number, like a sort comparator. */
export function compareOrdered(one: Ordered, other: Ordered): number {
  if (typeof one === 'number' && typeof other === 'number') return one < other ? -1 : one > other ? 1 : 0
  const classes = classOf(one) - classOf(other)
  if (classes !== 0 || one === null || typeof one === 'object') return classes
  return one < other! ? -1 : one > other! ? 1 : 0
}

export function compareBounds(one: Bound, other: Bound): number {
  if (one === undefined) return other === undefined ? 0 : 1
  return other === undefined ? -1 : compareOrdered(one, other)
}

function classOf(value: Ordered): number {
  switch (typeof value) {
    case 'object':
      return value === null ? 0 : 1
    case 'boolean':
      return 2
    case 'number':
      return 3
    case 'string':
      return 4
  }
}

/** Returns a value's immediate successor. One always exists, since strings are unbounded. */
export function after(value: Ordered): Ordered {
  switch (typeof value) {
    case 'object':
      return value === null ? OTHER : false
    case 'boolean':
      return value ? -Infinity : true
    case 'number':
      return value === Infinity ? '' : nextUp(value)
    case 'string':
      return `${value}\0`
  }
}

const real = new Float64Array(1)
const bits = new BigInt64Array(real.buffer)

/** Returns the next double. Doubles of one sign are ordered like their bit patterns. */
function nextUp(value: number): number {
  if (value === 0) return Number.MIN_VALUE
  real[0] = value
  bits[0] = bits[0]! + (value > 0 ? 1n : -1n)
  return real[0]
}
