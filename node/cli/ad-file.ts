import { readFile } from 'node:fs/promises'
import { text as readAll } from 'node:stream/consumers'
import {
  Ad,
  checkAttributes,
  parseAd,
  parseOldAd,
  RoostError,
  scopeOf,
  type AdEntry,
  type Expression,
  type Scope,
} from '../../overlay/index.ts'
import { withSource } from './expression.ts'

/**
 * Reads attributes from a file, or from standard input for `-`. Accepts a JSON object (such as the output of `roost
 * node show --json`), a ClassAd in brackets, or `name = expression` lines. Throws `FILE_UNREADABLE`, or a parse error
 * that names the file.
 */
export async function readAdFile(file: string): Promise<Scope> {
  const text = await readText(file)
  const first = text.trimStart()[0]
  if (first === '{') return scopeOfJson(text, file)
  return withSource(text, () => (first === '[' ? parseAd(text) : parseOldAd(text)), file)
}

async function readText(file: string): Promise<string> {
  try {
    return file === '-' ? await readAll(process.stdin) : await readFile(file, 'utf8')
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException
    const why = code === 'ENOENT' ? 'does not exist' : `cannot be read: ${message}`
    throw new RoostError('FILE_UNREADABLE', `${file} ${why}`, { cause, file })
  }
}

function scopeOfJson(text: string, file: string): Scope {
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (cause) {
    throw jsonError(cause as Error, text, file)
  }
  try {
    // Treat valid node attributes as `roost find` does, including the GLUE and JSDL aliases and units.
    return scopeOf(checkAttributes(attributesIn(value)))
  } catch {
    return Ad.of(Object.entries(value as object).map(([name, entry]) => [name, expressionOf(entry)]))
  }
}

/** Extracts the attributes from the output of `roost node show --json`. Returns any other value unchanged. */
function attributesIn(value: unknown): unknown {
  const { id, attributes } = value as { readonly id?: unknown; readonly attributes?: unknown }
  return typeof id === 'string' && typeof attributes === 'object' && attributes !== null ? attributes : value
}

/** Converts a JSON syntax error, taking the line and column from V8's message. */
function jsonError(cause: Error, source: string, file: string): RoostError {
  const [, line, column] = /\(line (\d+) column (\d+)\)/.exec(cause.message) ?? []
  const message = cause.message.replace(/ \(line.*| at position.*/s, '')
  return new RoostError('EXPRESSION_MALFORMED', `${file}: invalid JSON: ${message}`, {
    cause,
    file,
    data: { source },
    hint: 'use a JSON object, [ name = expression; ... ], or lines of name = expression',
    ...(line !== undefined && { line: Number(line), column: Number(column) }),
  })
}

function expressionOf(value: unknown): Expression {
  if (Array.isArray(value)) return { kind: 'list', items: value.map(expressionOf) }
  if (typeof value === 'object' && value !== null) {
    const entries = Object.entries(value).map(([name, entry]): AdEntry => ({ name, expression: expressionOf(entry) }))
    return { kind: 'ad', entries }
  }
  if (typeof value === 'number') return { kind: 'literal', value: Number.isSafeInteger(value) ? BigInt(value) : value }
  return { kind: 'literal', value: typeof value === 'string' || typeof value === 'boolean' ? value : undefined }
}
