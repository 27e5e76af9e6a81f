import {
  formatExpression,
  formatValue,
  knownAttribute,
  resolvedName,
  type AttributeValue,
  type BinaryOperator,
} from '../../../overlay/index.ts'
import { bytesText, spanText } from '../base/index.ts'

/** The length at which a value or condition is truncated. */
const TEXT_CHARS_MAX = 120

/** Formats a value as in a query. Sizes get a unit, and long sets are truncated. */
export function valueText(name: string, value: AttributeValue): string {
  if (typeof value === 'number') return numberText(name, value)
  if (typeof value === 'string' || typeof value === 'boolean') return cut(formatValue(value))
  return setText(value)
}

/** Formats a number, as a size such as `64GiB` if the attribute is in bytes. */
export function numberText(name: string, value: number): string {
  if (knownAttribute(resolvedName(name))?.unit !== 'bytes' || !Number.isSafeInteger(value)) return String(value)
  return bytesText(value)
}

/** Formats a comparison, with units on sizes. */
export function comparisonText({ name, operator, constant }: Comparison): string {
  return cut(`${name} ${operator} ${typeof constant === 'number' ? numberText(name, constant) : formatValue(constant)}`)
}

export function expressionText(expression: Parameters<typeof formatExpression>[0]): string {
  return cut(formatExpression(expression))
}

/** Explains why upcoming maintenance prevents a unit from starting. */
export function closingText(leftMs: number, limitMs: number | undefined): string {
  const length = limitMs === undefined ? 'has no time limit' : `may take ${spanText(limitMs)}`
  return `maintenance starts in ${spanText(leftMs)}, and the unit ${length}`
}

function setText(members: readonly string[]): string {
  let text = ''
  for (const [index, member] of members.entries()) {
    const next = `${text}${index === 0 ? '' : ', '}${formatValue(member)}`
    if (next.length > SET_CHARS_MAX) return `{ ${text}${index === 0 ? '' : ', '}... ${members.length} in all }`
    text = next
  }
  return text === '' ? '{}' : `{ ${text} }`
}

const SET_CHARS_MAX = 60

function cut(text: string): string {
  return text.length <= TEXT_CHARS_MAX ? text : `${text.slice(0, TEXT_CHARS_MAX)}...`
}

export interface Comparison {
  readonly name: string
  readonly operator: BinaryOperator
  readonly constant: number | string | boolean
}
