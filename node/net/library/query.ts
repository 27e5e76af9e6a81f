import { formatValue, parseUserExpression, writtenNames } from '../../../overlay/index.ts'
import type { AttributeValue } from '../../../overlay/index.ts'
import { usageError } from './options.ts'

/**
 * Writes values into a query, so that no value can change its meaning. Throws `USAGE` for a value that no attribute
 * can have, or that is inside quotes or a word. The text counts as typed, so JavaScript takes no backslash from it.
 *
 * ```ts
 * find(query`Model == ${model} && member(Zone, ${zones})`)
 * ```
 */
export function query(parts: TemplateStringsArray, ...values: readonly (AttributeValue | bigint)[]): string {
  if (!Array.isArray(parts?.raw)) throw usageError('query is a template tag: write query`Model == ${model}`')
  const fill = (texts: readonly string[]): string => String.raw(parts, ...texts)
  // Both names of a sum survive parsing only where a value stands alone.
  const sums = values.map((_, index) => [`value_${index}_a`, `value_${index}_b`])
  const names = new Set(writtenNames(parseUserExpression(fill(sums.map((sum) => sum.join(' + '))))))
  if (!sums.flat().every((name) => names.has(name)))
    throw usageError(`each value must stand alone, without quotes or a unit, in ${parts.raw.join('${…}')}`)
  return fill(values.map(formatLiteral))
}

function formatLiteral(value: unknown): string {
  if (Array.isArray(value)) return `{${Array.from(value, formatLiteral).join(', ')}}`
  if (typeof value === 'boolean' || (typeof value === 'string' && !value.includes('\0'))) return formatValue(value)
  if (typeof value !== 'bigint' && !(typeof value === 'number' && Number.isFinite(value))) {
    const what = typeof value === 'string' ? 'a string with a null character' : typeof value
    throw usageError(
      `a query takes strings, finite numbers, booleans and lists, not ${what === 'number' ? value : what}`,
    )
  }
  const text = formatValue(Number.isSafeInteger(value) ? BigInt(value) : value)
  return value < 0 ? `(${text})` : text
}
