import { knownAttribute, type AttributeValue } from '../../overlay/attributes/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import { columnOf, readCell, type Column } from '../population/index.ts'
import { parsePredicate, type Comparison, type Literal, type Predicate } from './predicate.ts'

/**
 * Translates a SQL predicate into a `roost find` expression that matches the same machines. Both languages use
 * three-valued logic, but roost compares text case-sensitively only with `=?=`, which is two-valued. Negations are
 * therefore pushed down to the comparisons (De Morgan's laws hold in Kleene logic), and a negated text comparison also
 * requires the attribute to be defined.
 *
 * The predicate uses the column names and units of a machine inventory. A quoted literal is read like a cell of its column,
 * so `'01'` equals the cell `01`, which is a number. `onLike` receives each attribute that is matched with a pattern.
 */
export function translatePredicate(text: string, onLike?: (attribute: string) => void): string {
  return translate(parsePredicate(text), false, onLike)
}

function translate(predicate: Predicate, isNegated: boolean, onLike?: (attribute: string) => void): string {
  switch (predicate.kind) {
    case 'not':
      return translate(predicate.of, !isNegated, onLike)
    case 'and':
    case 'or': {
      const [left, right] = [
        translate(predicate.left, isNegated, onLike),
        translate(predicate.right, isNegated, onLike),
      ]
      return (predicate.kind === 'and') !== isNegated ? `${left} && ${right}` : `(${left} || ${right})`
    }
    case 'null': {
      const { attribute } = read(predicate.column)
      return isNegated ? `${attribute} =!= undefined` : `${attribute} =?= undefined`
    }
    case 'like': {
      const { attribute, column } = read(predicate.column)
      onLike?.(column.attribute)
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
  const { attribute, column } = read(name)
  const kind = knownAttribute(column.attribute)?.kind
  if (typeof value === 'number') {
    if (kind === 'text' || kind === 'version')
      throw new RoostError('USAGE', `${name} holds text; put ${value} in single quotes`)
    const test = `${attribute} ${OF_NUMBERS[operator]} ${value / column.divisor}`
    // A label can be text on some machines, where `!=` gives an error.
    return operator === '<>' && kind === undefined ? `(isString(${attribute}) || ${test})` : test
  }
  const cell = readCell(column, value) ?? ''
  if (cell instanceof Error) throw new RoostError('USAGE', `${name}: ${cell.message}`)
  if (typeof cell === 'number' && kind !== undefined) return `${attribute} ${OF_NUMBERS[operator]} ${cell}`
  const text = literalOf(cell)
  if (operator === '=') return `${attribute} =?= ${text}`
  if (operator === '<>') return `(${attribute} =!= ${text} && ${attribute} =!= undefined)`
  throw new RoostError('USAGE', `${name}: text can be compared only with = and <>`)
}

/** Writes a cell's value with the type that it has as an attribute, because `=?=` tells integers from reals. */
function literalOf(cell: AttributeValue): string {
  if (typeof cell === 'string') return quoted(cell)
  return typeof cell === 'number' && !Number.isSafeInteger(cell) ? cell.toExponential() : String(cell)
}

const OF_NUMBERS: Readonly<Record<Comparison, string>> = {
  '=': '==',
  '<>': '!=',
  '<': '<',
  '<=': '<=',
  '>': '>',
  '>=': '>=',
}

/** Returns a column's attribute, quoted for an expression if necessary, and the column itself. */
function read(name: string): { readonly attribute: string; readonly column: Column } {
  const column = columnOf(name)
  if (column === undefined) throw new RoostError('USAGE', `"${name}" cannot be used as an attribute`)
  return { attribute: attributeText(column.attribute), column }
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
