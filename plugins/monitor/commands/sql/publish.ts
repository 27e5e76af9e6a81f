import type { CommandContext } from '../../../../overlay/contract/index.ts'
import { RoostError } from '../../../../overlay/index.ts'
import { durationFlagMs, readTextFile } from '../../../../lib/terminal/index.ts'
import { createSqlClient } from '../../sql/client/index.ts'

const INPUT_BYTES_MAX = 8 * 2 ** 20

export interface PublishOptions {
  readonly keep?: string
  readonly replace?: true
  readonly shared?: true
}

type Row = Record<string, unknown>

export async function publishRows(
  { fetch, jobFetch = fetch, output }: CommandContext,
  table: string,
  values: readonly string[],
  { keep, replace, shared }: PublishOptions,
): Promise<void> {
  const keepMs = keep === undefined ? undefined : durationFlagMs('--keep', keep, '1s', '365d')
  if (values.length === 0 && process.stdin.isTTY) throw badInput('no rows were given')
  const rows = values.every((value) => value === '-')
    ? parseRows(await readTextFile('-', INPUT_BYTES_MAX))
    : [rowOf(values)]
  const change = await createSqlClient(jobFetch).publish(table, rows, { keepMs, replace, shared })
  output.document(change)
  output.line(
    `published ${rowsText(change.addedCount)} to ${change.table}${replace ? `, replacing ${change.removedCount}` : ''}`,
  )
  output.progress(
    shared ? 'every member can query these rows' : 'only you can query these rows; --shared lets every member',
  )
}

export async function unpublishRows(
  { fetch, jobFetch = fetch, output }: CommandContext,
  table: string,
  options: { readonly all?: true },
): Promise<void> {
  const change = await createSqlClient(jobFetch).unpublish(table, options)
  output.document(change)
  output.line(`removed ${rowsText(change.removedCount)} of ${change.table} from this node`)
}

/** Reads one JSON object, an array of them, or one per line. */
export function parseRows(text: string): Row[] {
  if (text.trim() === '') throw badInput('no rows were given')
  const whole = parseJson(text)
  if (!(whole instanceof Error)) return [whole].flat().map((value, index) => requireRow(value, `row ${index + 1}`))
  if (/^\s*(?:\[|\{\s*\n)/.test(text)) throw badInput(`the input is not valid JSON: ${whole.message}`)
  return text
    .split(/\r\n?|\n/)
    .flatMap((line, index) => (line.trim() === '' ? [] : [requireRow(parseJson(line), `line ${index + 1}`)]))
}

/** Reads COLUMN=VALUE arguments. A value is a number if JSON would read it as one, so `007` stays text. */
export function rowOf(values: readonly string[]): Row {
  const row = new Map<string, unknown>()
  for (const value of values) {
    const [, name, text = ''] = /^([^=]+)=(.*)$/s.exec(value) ?? []
    if (name === undefined) throw badInput(`"${value}" is not COLUMN=VALUE`)
    if (row.has(name)) throw badInput(`column ${name} is given twice`)
    const parsed = parseJson(text.replace(/^(-?)\./, '$10.'))
    row.set(name, typeof parsed === 'number' ? parsed : text)
  }
  return Object.fromEntries(row)
}

/** Returns the error for invalid JSON. A number that is too large to keep its value becomes text. */
function parseJson(text: string): unknown {
  try {
    return JSON.parse(text, (_, value: unknown, { source = '' }: { source?: string } = {}) =>
      typeof value === 'number' && !(/^-?\d+$/.test(source) ? Number.isSafeInteger(value) : Number.isFinite(value))
        ? source
        : value,
    )
  } catch (error) {
    return error
  }
}

function requireRow(value: unknown, place: string): Row {
  if (value instanceof Error) throw badInput(`${place} of the input is not valid JSON: ${value.message}`)
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) return value as Row
  throw badInput(`${place} of the input is not a JSON object`)
}

function badInput(message: string): RoostError {
  return new RoostError('USAGE', message, {
    hint: 'give one row as COLUMN=VALUE arguments, or JSON on stdin: an array of objects, or one object per line',
  })
}

function rowsText(count: number): string {
  return `${count} ${count === 1 ? 'row' : 'rows'}`
}
