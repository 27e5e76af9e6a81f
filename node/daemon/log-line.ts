/** Fields that are printed separately or omitted. */
const OMITTED_FIELDS: ReadonlySet<string> = new Set(['level', 'time', 'name', 'msg'])

/**
 * Formats a log event for a terminal: the message, then its fields as `name=value`, then any stack traces on separate
 * lines.
 */
export function logLine(event: Readonly<Record<string, unknown>>): string {
  const fields = Object.entries(event).filter(([name]) => !OMITTED_FIELDS.has(name))
  const shown = fields.map(([name, value]) => `${name}=${fieldText(value)}`)
  const stacks = fields.flatMap(([, value]) => (isError(value) ? [`\n${value.stack}`] : []))
  return [[String(event['msg'] ?? ''), ...shown].join('  '), ...stacks].join('')
}

function fieldText(value: unknown): string {
  if (typeof value === 'string') return /^[^\s"=\p{C}]+$/u.test(value) ? value : JSON.stringify(value)
  if (Array.isArray(value)) return value.map(fieldText).join(',')
  if (isError(value)) return JSON.stringify(value.message)
  return JSON.stringify(value) ?? String(value)
}

/** Recognises an error that pino has serialised. */
function isError(value: unknown): value is { readonly message: string; readonly stack: string } {
  return typeof value === 'object' && value !== null && 'stack' in value && 'message' in value
}
