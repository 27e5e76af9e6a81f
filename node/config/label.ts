import {
  attributeFromText,
  isAttributeName,
  knownAttribute,
  RoostError,
  type AttributeValue,
} from '../../overlay/index.ts'

export type Warn = (text: string) => void

/** Parses a label such as `gpu.driver=550`. Throws `ATTRIBUTE_INVALID` if it is malformed. */
export function parseLabel(label: string, warn?: Warn): { readonly name: string; readonly value: AttributeValue } {
  const equals = label.indexOf('=')
  const name = label.slice(0, Math.max(equals, 0))
  if (!isAttributeName(name))
    throw new RoostError('ATTRIBUTE_INVALID', `invalid label "${label}"`, {
      hint: 'use name=value; the name may contain letters, digits, `_` and `.`',
    })
  const text = label.slice(equals + 1).trim()
  const value = attributeFromText(text)
  const looksTyped = typeof value === 'number' || typeof value === 'boolean'
  if (typeof value === 'number') warnIfDigitsLost(name, text, warn)
  return { name, value: looksTyped && isTextAttribute(name) ? text : value }
}

/** Matches a number with a leading or trailing zero, or with more digits than a double holds. */
const LOSES_DIGITS = /^[+-]?0\d|\.\d*0$|\d{17}/

/**
 * Warns if a custom label loses digits when it is read as a number, as the version `3.10` does. It remains a number,
 * because queries such as `price < 2` depend on `1.50` being one.
 */
export function warnIfDigitsLost(name: string, text: string, warn: Warn | undefined): void {
  if (knownAttribute(name) === undefined && LOSES_DIGITS.test(text))
    warn?.(
      `label ${name}: ${text} is read as the number ${Number(text)}; to keep it as text, write "${text}" with the quotes`,
    )
}

/** Returns whether a built-in attribute always holds text, as `Zone` and `OsVersion` do. */
export function isTextAttribute(name: string): boolean {
  const kind = knownAttribute(name)?.kind
  return kind === 'text' || kind === 'version'
}
