import {
  attributeFromText,
  isAttributeName,
  knownAttribute,
  RoostError,
  type AttributeValue,
} from '../../overlay/index.ts'

/** Parses a label such as `gpu.driver=550`. Throws `ATTRIBUTE_INVALID` if it is malformed. */
export function parseLabel(label: string): { readonly name: string; readonly value: AttributeValue } {
  const equals = label.indexOf('=')
  const name = label.slice(0, Math.max(equals, 0))
  if (!isAttributeName(name))
    throw new RoostError('ATTRIBUTE_INVALID', `invalid label "${label}"`, {
      hint: 'use name=value; the name may contain letters, digits, `_` and `.`',
    })
  const text = label.slice(equals + 1).trim()
  const value = attributeFromText(text)
  const looksTyped = typeof value === 'number' || typeof value === 'boolean'
  return { name, value: looksTyped && isTextAttribute(name) ? text : value }
}

/** Returns whether a built-in attribute always holds text, as `Zone` and `OsVersion` do. */
export function isTextAttribute(name: string): boolean {
  const kind = knownAttribute(name)?.kind
  return kind === 'text' || kind === 'version'
}
