import { Ad, type Expression, type Scope, type Value } from '../classad/index.ts'
import type { Attributes, AttributeValue } from './attributes.ts'
import { attributeOf, attributesUnder } from './lookup.ts'
import { knownAttribute, resolvedName } from './table.ts'

/** A cached scope for each attribute table. */
const scopes = new WeakMap<Attributes, Scope>()

/**
 * Exposes attributes to ClassAd expressions. Known attributes have their declared numeric type, and a label that is a
 * whole number is an integer. A set becomes a list of strings. GLUE and JSDL names use their own units.
 *
 * A dotted label can be written as `gpu.driver` or quoted as `'gpu.driver'`. In the first form, `gpu` is an ad of all
 * labels under `gpu.`. An attribute named `gpu` shadows that ad, and then only the quoted form works.
 */
export function scopeOf(attributes: Attributes): Scope {
  let scope = scopes.get(attributes)
  if (scope === undefined) {
    const values = new Map<string, Value>()
    scope = {
      lookup(name) {
        if (!values.has(name)) {
          if (values.size >= NAME_COUNT_MAX) values.clear()
          values.set(name, find(attributes, name))
        }
        return values.get(name)
      },
    }
    scopes.set(attributes, scope)
  }
  return scope
}

/** The size of a scope's lookup cache, which includes misses. Peers' expressions can use arbitrary names. */
const NAME_COUNT_MAX = 256

function find(attributes: Attributes, name: string): Value {
  const value = attributeOf(attributes, name)
  return value === undefined ? adUnder(attributes, name) : toValue(name, value)
}

/** Returns an ad of all labels under `prefix.`, or undefined if there are none. */
function adUnder(attributes: Attributes, prefix: string): Ad | undefined {
  const entries = new Map<string, Expression>()
  for (const [rest, value] of attributesUnder(attributes, prefix)) {
    const [part] = rest.split('.', 1) as [string]
    if (part === rest) entries.set(part, toExpression(toValue(rest, value)))
    else if (!entries.has(part)) entries.set(part, nodeUnder(attributes, `${prefix}.${part}`))
  }
  return entries.size === 0 ? undefined : Ad.of(entries)
}

function nodeUnder(attributes: Attributes, prefix: string): Expression {
  return adUnder(attributes, prefix)!.node
}

function toValue(name: string, value: AttributeValue): boolean | bigint | number | string | readonly string[] {
  if (typeof value !== 'number') return value
  const kind = knownAttribute(resolvedName(name))?.kind
  return kind !== 'real' && Number.isSafeInteger(value) ? BigInt(value) : value
}

function toExpression(value: ReturnType<typeof toValue>): Expression {
  if (typeof value !== 'object') return { kind: 'literal', value }
  return { kind: 'list', items: value.map((member) => ({ kind: 'literal', value: member })) }
}
