import { RoostError } from '../../overlay/error/index.ts'
import { columnOf } from '../population/index.ts'
import { parsePredicate, type Comparison, type Literal, type Predicate } from './predicate.ts'

/**
 * Translates a SQL predicate into a `roost find` expression that matches the same machines. Both languages use
 * three-valued logic, but roost compares text case-sensitively only with `=?=`, which is two-valued. Negations are
 * therefore pushed down to the comparisons (De Morgan's laws hold in Kleene logic), and a negated text comparison also
 * requires the attribute to be defined.
 *
 * The predicate uses the column names and units of a machine inventory.
 */
export function translatePredicate(text: string): string {
  return translate(parsePredicate(text), false)
}

function translate(predicate: Predicate, isNegated: boolean): string {
  switch (predicate.kind) {
    case 'not':
      return translate(predicate.of, !isNegated)
    case 'and':
    case 'or': {
      const [left, right] = [translate(predicate.left, isNegated), translate(predicate.right, isNegated)]
      return (predicate.kind === 'and') !== isNegated ? `${left} && ${right}` : `(${left} || ${right})`
    }
    case 'null': {
      const { attribute } = read(predicate.column)
      return isNegated ? `${attribute} =!= undefined` : `${attribute} =?= undefined`
    }
    case 'like': {
      const { attribute } = read(predicate.column)
      const match = `regexp("^${patternOf(predicate.pattern)}$", ${attribute}, "is")`
      return isNegated ? `!${match}` : match
    }
    case 'compare':
      return compare(predicate.column, isNegated ? OPPOSITE[predicate.operator] : predicate.operator, predicate.value)
  }
}

const OPPOSITE: Readonly<Record<Comparison, Comparison>> = {
  '=': '<>',
  '<>': '=',
  '<': '>=',
  '<=': '>',
  '>': '<=',
  '>=': '<',
}

function compare(name: string, operator: Comparison, value: Literal): string {
  const { attribute, divisor } = read(name)
  if (typeof value === 'number') return `${attribute} ${OF_NUMBERS[operator]} ${value / divisor}`
  const text = quoted(value)
  if (operator === '=') return `${attribute} =?= ${text}`
  if (operator === '<>') return `(${attribute} =!= ${text} && ${attribute} =!= undefined)`
  throw new RoostError('USAGE', `${name}: text can be compared only with = and <>`)
}

const OF_NUMBERS: Readonly<Record<Comparison, string>> = {
  '=': '==',
  '<>': '!=',
  '<': '<',
  '<=': '<=',
  '>': '>',
  '>=': '>=',
}

/** Returns a column's attribute, quoted for an expression if necessary, and its unit divisor. */
function read(name: string): { readonly attribute: string; readonly divisor: number } {
  const column = columnOf(name)
  if (column === undefined) throw new RoostError('USAGE', `"${name}" cannot be used as an attribute`)
  return { attribute: attributeText(column.attribute), divisor: column.divisor }
}

/** Quotes an attribute name if it contains a dot or is a reserved word. */
export function attributeText(name: string): string {
  return name.includes('.') || RESERVED.has(name.toLowerCase()) ? `'${name}'` : name
}
const RESERVED = new Set(['true', 'false', 'undefined', 'error', 'is', 'isnt', 'my', 'target', 'parent'])

/** Returns a string literal of the expression language. */
export function quoted(text: string): string {
  return `"${text.replaceAll('\\', '\\\\').replaceAll('"', '\\"')}"`
}

/** Converts a LIKE pattern to a regular expression: `%` matches any run of characters and `_` matches one. */
function patternOf(pattern: string): string {
  const regular = [...pattern].map((character) => {
    if (character === '%') return '.*'
    if (character === '_') return '.'
    return /[\\^$.*+?()[\]{}|/]/.test(character) ? `\\${character}` : character
  })
  return quoted(regular.join('')).slice(1, -1)
}
