import type { AttributeValue } from './attributes.ts'

const NUMBER_PATTERN = /^[+-]?(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?$/u
/** Matches a comma and the list item after it, which may contain commas if it is quoted. */
const ITEM_PATTERN = /,(?:\s*"[^"]*"\s*(?=,|$)|[^,]*)/gu

/**
 * Parses a user-supplied attribute value: a number, `true`, `false`, a list such as `[a, b]`, or else a string. Double
 * quotes force a string.
 */
export function attributeFromText(text: string): AttributeValue {
  if (NUMBER_PATTERN.test(text)) return Number(text)
  if (text === 'true' || text === 'false') return text === 'true'
  if (text.startsWith('[') && text.endsWith(']')) {
    const inner = text.slice(1, -1).trim()
    return inner === '' ? [] : Array.from(`,${inner}`.matchAll(ITEM_PATTERN), ([item]) => unquote(item.slice(1).trim()))
  }
  return unquote(text)
}

function unquote(text: string): string {
  return text.length >= 2 && text.startsWith('"') && text.endsWith('"') ? text.slice(1, -1) : text
}
