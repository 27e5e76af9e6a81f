import type { CallNode, LiteralNode } from './syntax.ts'
import { parseAbsoluteTime, parseRelativeTime } from './time-text.ts'
import { ErrorValue, momentAt, spanOf, type LiteralValue } from './value.ts'

/** The value of the literal `error`. */
export const WRITTEN_ERROR = new ErrorValue('the expression evaluates to the literal error')

/**
 * Folds a call that denotes a time or a non-finite real into a literal, as HTCondor does. These values have no other
 * syntax, so this makes formatting round-trip. An invalid call is left alone and evaluates to an error.
 */
export function foldCall(call: CallNode): CallNode | LiteralNode {
  const values = call.arguments.map((argument) => (argument.kind === 'literal' ? argument.value : undefined))
  const value = foldedValue(call.name.toLowerCase(), values)
  return value === undefined ? call : { kind: 'literal', value }
}

function foldedValue(name: string, values: readonly LiteralValue[]): LiteralValue {
  const [first, second] = values
  if (values.length === 2 && name === 'abstime' && typeof first === 'number' && typeof second === 'number')
    return momentAt(first, second)
  if (values.length !== 1) return undefined
  if (name === 'reltime' && typeof first === 'number') return spanOf(first)
  if (typeof first !== 'string') return undefined
  switch (name) {
    case 'abstime':
      return parseAbsoluteTime(first)
    case 'reltime':
      return parseRelativeTime(first)
    case 'real':
      return NON_FINITE_REALS.get(first)
  }
  return undefined
}

const NON_FINITE_REALS: ReadonlyMap<string, number> = new Map([
  ['INF', Infinity],
  ['-INF', -Infinity],
  ['NaN', NaN],
])
