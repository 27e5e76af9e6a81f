import { visit, type Document } from 'yaml'
import { isTextAttribute } from './label.ts'

const ALIAS_COUNT_MAX = 100

/**
 * Describes which settings are strings: `true` for a string or a list of strings, or a function that describes each
 * entry of a map.
 */
type TextShape = boolean | ((key: string, value: unknown) => TextShape)

const fields =
  (shapes: Readonly<Record<string, TextShape>>): TextShape =>
  (key) =>
    Object.hasOwn(shapes, key) && shapes[key]!

const TEXT_SETTINGS = fields({
  name: true,
  'user-name': true,
  announce: true,
  software: true,
  // A custom label may be a number, so only lists and the attributes that are known to be text are certain.
  labels: (name, value) => Array.isArray(value) || isTextAttribute(name),
  sensors: () => fields({ run: true }),
  plugins: fields({ aem: fields({ batch: fields({ partition: true, account: true, options: true }) }) }),
})

/**
 * Converts a configuration document to plain values. Text settings keep what was typed: `name: 007` is "007", not 7.
 * Throws if the document has too many aliases.
 */
export function toSettingValues(document: Document): unknown {
  const literal = document.clone()
  visit(literal, {
    Scalar(_, scalar) {
      if (typeof scalar.value === 'number' || typeof scalar.value === 'boolean') scalar.value = scalar.source
    },
  })
  const options = { maxAliasCount: ALIAS_COUNT_MAX }
  return restoreText(document.toJS(options), literal.toJS(options), TEXT_SETTINGS)
}

function restoreText(typed: unknown, literal: unknown, shape: TextShape): unknown {
  if (shape === true) return literal
  if (shape === false || !isRecord(typed) || !isRecord(literal)) return typed
  return Object.fromEntries(
    Object.entries(typed).map(([key, value]) => [key, restoreText(value, literal[key], shape(key, value))]),
  )
}

export function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype
}
