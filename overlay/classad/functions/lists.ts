import { LIST_ITEMS_MAX } from '../bounds.ts'
import { asInteger, asReal } from '../convert.ts'
import { OUT_OF_STEPS, type Run } from '../frame.ts'
import { Ad } from '../ad.ts'
import { BINARY } from '../operators.ts'
import type { BinaryOperator } from '../syntax.ts'
import { ErrorValue, isList, type Value } from '../value.ts'
import { ANY_COUNT, strict, takes, argumentError, type FunctionTable } from './function.ts'

export const LIST_FUNCTIONS: FunctionTable = {
  member: membership('member', '=='),
  identicalMember: membership('identicalMember', '=?='),
  anyCompare: comparing('anyCompare', true),
  allCompare: comparing('allCompare', false),
  sum: overNumbers('sum', sum),
  avg: overNumbers('avg', (numbers) => BINARY['/'](sum(numbers), numbers.length), 0n),
  min: overNumbers('min', (numbers) => extreme(numbers, '<')),
  max: overNumbers('max', (numbers) => extreme(numbers, '>')),
  concatenateLists: strict(0, ANY_COUNT, (lists, run) => {
    const all: Value[] = []
    for (const list of lists) {
      if (!isList(list)) return argumentError('concatenateLists', 'lists')
      if (!run.charge(list.length)) return OUT_OF_STEPS
      if (all.length + list.length > LIST_ITEMS_MAX)
        return new ErrorValue(`a list has more than ${LIST_ITEMS_MAX} items`)
      for (const item of list) all.push(item)
    }
    return all
  }),
}

/**
 * Defines a list membership test. A second argument that is not a list is an error, which exposes swapped arguments.
 */
function membership(name: string, operator: '==' | '=?=') {
  return takes(2, 2, ([value, list], run) => {
    if (list === undefined || (operator === '==' && value === undefined && !(list instanceof ErrorValue)))
      return undefined
    if (list instanceof ErrorValue) return list
    if (operator === '==' && value instanceof ErrorValue) return value
    if (!isList(list) || isList(value) || value instanceof Ad) return argumentError(name, 'a value and a list')
    return anyItem(list, run, (item) => BINARY[operator](item, value, run) === true)
  })
}

function anyItem(list: readonly Value[], run: Run, holds: (item: Value) => boolean): Value {
  return run.charge(list.length) ? list.some(holds) : OUT_OF_STEPS
}

const COMPARISONS: ReadonlyMap<string, BinaryOperator> = new Map([
  ['<', '<'],
  ['<=', '<='],
  ['==', '=='],
  ['!=', '!='],
  ['>=', '>='],
  ['>', '>'],
  ['is', '=?='],
  ['isnt', '=!='],
  ['=?=', '=?='],
  ['=!=', '=!='],
])

/** Defines `anyCompare` (if `wanted`) or `allCompare`. An incomparable item is an error. */
function comparing(name: string, wanted: boolean) {
  return takes(3, 3, ([operator, list, value], run) => {
    if (operator instanceof ErrorValue) return operator
    if (list instanceof ErrorValue) return list
    if (operator === undefined || list === undefined) return undefined
    const comparison = typeof operator === 'string' ? COMPARISONS.get(operator.toLowerCase()) : undefined
    if (comparison === undefined || !isList(list))
      return argumentError(name, 'an operator as a string, a list and a value')
    if (!run.charge(list.length)) return OUT_OF_STEPS
    for (const item of list) {
      const holds = BINARY[comparison](item, value, run)
      if (holds instanceof ErrorValue) return holds
      if (wanted ? holds === true : holds !== true) return wanted
    }
    return !wanted
  })
}

/** Defines a numeric aggregate. It skips undefined items and returns `ofNone` if none remain. */
function overNumbers(name: string, reduce: (numbers: readonly Value[]) => Value, ofNone?: Value) {
  return strict(1, 1, ([list], run) => {
    if (!isList(list)) return argumentError(name, 'a list')
    if (!run.charge(list.length)) return OUT_OF_STEPS
    const numbers: Value[] = []
    for (const item of list) {
      if (typeof item === 'bigint' || typeof item === 'number' || typeof item === 'boolean') numbers.push(item)
      else if (item !== undefined) return argumentError(name, 'a list of numbers')
    }
    return numbers.length === 0 ? ofNone : reduce(numbers)
  })
}

function sum(numbers: readonly Value[]): Value {
  return numbers.reduce((total, item) => BINARY['+'](total, item))
}

/** Returns the least or greatest item. As in arithmetic, one real makes the result real. */
function extreme(numbers: readonly Value[], operator: '<' | '>'): Value {
  return numbers.reduce((best, item) => {
    const winner = BINARY[operator](item, best) === true ? item : best
    return typeof best === 'number' || typeof item === 'number' ? asReal(winner) : asInteger(winner)
  })
}
