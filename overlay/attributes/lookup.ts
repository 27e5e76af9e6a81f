import type { Attributes, AttributeValue } from './attributes.ts'
import { attributeAlias } from './table.ts'

/** A cached case-insensitive index for each attribute table. */
const indexes = new WeakMap<Attributes, ReadonlyMap<string, AttributeValue>>()

/** Looks up an attribute, ignoring case. A GLUE or JSDL name returns the value in that standard's unit. */
export function attributeOf(attributes: Attributes, name: string): AttributeValue | undefined {
  const index = indexOf(attributes)
  const own = index.get(name.toLowerCase())
  if (own !== undefined) return own
  const alias = attributeAlias(name)
  if (alias === undefined) return undefined
  const value = index.get(alias.name.toLowerCase())
  return value === undefined || alias.convert === undefined ? value : alias.convert(value)
}

/** Returns the labels under a dotted prefix, with lower-case relative names: `gpu` finds `gpu.driver` as `driver`. */
export function attributesUnder(attributes: Attributes, prefix: string): [rest: string, value: AttributeValue][] {
  const start = `${prefix.toLowerCase()}.`
  return [...indexOf(attributes)].flatMap(([key, value]) =>
    key.startsWith(start) ? [[key.slice(start.length), value]] : [],
  )
}

/** Keeps only the last of the attributes whose names differ only in case. */
export function withUniqueNames(attributes: Attributes): Attributes {
  const byKey = new Map(Object.entries(attributes).map((entry) => [entry[0].toLowerCase(), entry]))
  return Object.fromEntries(byKey.values())
}

/** Compares two attribute tables, ignoring key order. */
export function equalAttributes(one: Attributes, other: Attributes): boolean {
  if (one === other) return true
  const names = Object.keys(one)
  return (
    names.length === Object.keys(other).length &&
    names.every((name) => Object.hasOwn(other, name) && equalValues(one[name]!, other[name]!))
  )
}

function equalValues(one: AttributeValue, other: AttributeValue): boolean {
  if (typeof one !== 'object' || typeof other !== 'object') return Object.is(one, other)
  return one.length === other.length && one.every((member, index) => member === other[index])
}

function indexOf(attributes: Attributes): ReadonlyMap<string, AttributeValue> {
  let index = indexes.get(attributes)
  if (index === undefined) {
    index = new Map(Object.entries(attributes).map(([name, value]) => [name.toLowerCase(), value]))
    indexes.set(attributes, index)
  }
  return index
}
