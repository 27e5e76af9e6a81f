import { knownAttribute, resolvedName, type AttributeValue } from '../attributes/index.ts'
import { formatExpression, formatValue, type BinaryOperator } from '../classad/index.ts'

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
  const text = bytesText(value)
  // A size that was written in decimal units is shown in them.
  return text.startsWith('about') && value % 1e9 === 0 ? `${value / 1e9}GB` : text
}

/** Formats a comparison, with units on sizes. */
export function comparisonText({ name, operator, constant }: Comparison): string {
  return cut(`${name} ${operator} ${typeof constant === 'number' ? numberText(name, constant) : formatValue(constant)}`)
}

export function expressionText(expression: Parameters<typeof formatExpression>[0]): string {
  return cut(formatExpression(expression))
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

/** Formats a size in the largest unit that fits, with up to 2 decimals. Rounded values start with "about". */
export function bytesText(bytes: number): string {
  for (const [unit, size] of BYTE_UNITS) {
    if (Math.abs(bytes) < size) continue
    const rounded = Number((bytes / size).toFixed(2))
    return `${rounded * size === bytes ? '' : 'about '}${rounded}${unit}`
  }
  return `${bytes} bytes`
}

const BYTE_UNITS = [
  ['TiB', 2 ** 40],
  ['GiB', 2 ** 30],
  ['MiB', 2 ** 20],
  ['KiB', 2 ** 10],
] as const

/** Joins items as `a, b and c`. */
export function listText(items: readonly string[]): string {
  return items.length < 2 ? (items[0] ?? '') : `${items.slice(0, -1).join(', ')} and ${items.at(-1)!}`
}
