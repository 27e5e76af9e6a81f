import { evaluateAttribute, formatValue, isError, isList, type Ad, type Value } from '../../overlay/index.ts'

/**
 * Converts a ClassAd value to JSON. `undefined` and errors become null. Times, and numbers that JSON cannot represent
 * exactly, become strings.
 */
export function plainValue(value: Value): unknown {
  switch (typeof value) {
    case 'undefined':
      return null
    case 'boolean':
    case 'string':
      return value
    case 'bigint':
      return Number.isSafeInteger(Number(value)) ? Number(value) : String(value)
    case 'number':
      return Number.isFinite(value) ? value : String(value)
  }
  if (isError(value)) return null
  if (isList(value)) return value.map(plainValue)
  return 'entries' in value ? plainAd(value) : formatValue(value).replace(/^\w+\("(.*)"\)$/, '$1')
}

function plainAd(ad: Ad): Record<string, unknown> {
  return Object.fromEntries([...ad.entries].map(({ name }) => [name, plainValue(evaluateAttribute(ad, name))]))
}
