import { RoostError } from '../../overlay/index.ts'

/** Normalises parser results into short labels, so that equivalent outcomes share a label. */

/** Maximum length of an outcome label. */
const REASON_CHARS_MAX = 140

/**
 * Labels a rejection with its code and message, omitting sender-controlled parts (numbers, quoted text, map keys).
 * `fields` lists the schema's own field names, which are kept.
 */
export function reasonOf(error: RoostError, fields: ReadonlySet<string>): string {
  const path = error.data?.['path']
  const isShaped = typeof path === 'string' && error.message.startsWith(path)
  const message = isShaped
    ? `${plainPath(path, fields)}${error.message.slice(path.length)}`
    : withoutQuotes(error.message)
  return `${error.code} ${withoutNumbers(message)}`.replaceAll(/[^\x20-\x7e]/g, '?').slice(0, REASON_CHARS_MAX)
}

/** Labels an accepted value with its type and field names. */
export function formOf(value: unknown): string {
  if (typeof value !== 'object' || value === null) return `accepted ${typeof value}`
  if (Array.isArray(value)) return 'accepted list'
  const { type } = value as { type?: unknown }
  const keys = Object.entries(value).map(([key, field]) => `${key}${Array.isArray(field) ? sizeOf(field) : ''}`)
  return `accepted ${typeof type === 'string' ? type : ''} ${keys.toSorted().join(',')}`.slice(0, REASON_CHARS_MAX)
}

function sizeOf(list: readonly unknown[]): string {
  return list.length === 0 ? '(0)' : list.length === 1 ? '(1)' : '(n)'
}

function plainPath(path: string, fields: ReadonlySet<string>): string {
  const [root = '', ...steps] = path.replaceAll(/\[\d+\]/g, '').split('.')
  return [root, ...steps.map((step) => (fields.has(step) ? step : '*'))].slice(0, 8).join('.')
}

function withoutQuotes(message: string): string {
  return message.replaceAll(/(["'`])[^]*?\1/g, '""').replaceAll(/\([^()]*\)/g, '()')
}

/** Replaces numbers, job ids and peer ids with placeholders. */
function withoutNumbers(message: string): string {
  return message.replaceAll(/\b(job|by) \S+/g, '$1 *').replaceAll(/-?\d+(\.\d+)?(e[+-]?\d+)?/g, '#')
}
