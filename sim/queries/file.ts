import { parseUserExpression } from '../../overlay/attributes/index.ts'
import { seededRng, type Runtime } from '../../overlay/env/index.ts'
import { asRoostError, RoostError } from '../../overlay/error/index.ts'
import { matches } from '../../overlay/live/index.ts'
import { malformed } from '../population/index.ts'
import { WANT_ALL, type SimulatedQuery } from './query.ts'
import { translatePredicate } from './translate.ts'

/** The limit on queries in one file. */
const QUERY_COUNT_MAX = 10_000

export interface QueryFileOptions {
  readonly warn?: (text: string) => void
  /** The attributes that are numbers or booleans on some machines. */
  readonly nonTextNames?: readonly string[] | undefined
}

/**
 * Parses queries from JSON Lines. Each object has either `where` (as for `roost find`) or `predicate` (SQL), and may
 * override `want` with a number or `"all"`. Other fields get a warning. Throws `USAGE` with file and line.
 */
export function readQueries(
  text: string,
  file: string,
  want: number,
  { warn, nonTextNames = [] }: QueryFileOptions = {},
): SimulatedQuery[] {
  const ignored = new Set<string>()
  const onLike = (attribute: string): void => {
    if (nonTextNames.some((name) => name.toLowerCase() === attribute.toLowerCase()))
      warn?.(
        `${file}: LIKE and NOT LIKE skip the machines whose ${attribute} was read as a number or a boolean. Use = or IN.`,
      )
  }
  const queries: SimulatedQuery[] = []
  for (const [index, line] of text.split('\n').entries()) {
    if (line.trim() === '') continue
    if (queries.length === QUERY_COUNT_MAX) throw malformed(file, index + 1, `more than ${QUERY_COUNT_MAX} queries`)
    try {
      const { query, otherFields } = readLine(line, want, onLike)
      queries.push(query)
      for (const name of otherFields) ignored.add(name)
    } catch (thrown) {
      const { message, hint, data } = asRoostError(thrown)
      throw malformed(file, index + 1, data?.['suggestion'] ? `${message}; ${hint}` : message)
    }
  }
  if (queries.length === 0) throw malformed(file, 1, 'the file contains no query')
  if (ignored.size > 0) warn?.(`${file}: these fields were ignored: ${[...ignored].join(', ')}.`)
  return queries
}

/** Creates a query whose ground truth comes from evaluating the expression on each machine. */
export function queryOf(where: string, count: number): SimulatedQuery {
  const expression = parseUserExpression(where)
  return { where, count, isMatch: (attributes) => matches(expression, attributes, FIXED_RUNTIME) }
}

function readLine(
  line: string,
  want: number,
  onLike: (attribute: string) => void,
): { readonly query: SimulatedQuery; readonly otherFields: readonly string[] } {
  let value: unknown
  try {
    value = JSON.parse(line)
  } catch {
    throw new RoostError('USAGE', 'invalid JSON; each line must be one object')
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new RoostError('USAGE', 'each line must be one object, such as {"where": "Cores >= 8"}')
  const { where, predicate, want: own, ...others } = value as Readonly<Record<string, unknown>>
  if ((where === undefined) === (predicate === undefined))
    throw new RoostError('USAGE', 'a query needs exactly one of `where` and `predicate`')
  const text = where ?? predicate
  if (typeof text !== 'string') throw new RoostError('USAGE', 'a query must be a string')
  const expression = where === undefined ? translatePredicate(text, onLike) : text
  return { query: queryOf(expression, own === undefined ? want : readWant(own)), otherFields: Object.keys(others) }
}

/** Parses the number of nodes that a query asks for: an integer or `all`. */
export function readWant(value: unknown): number {
  if (value === 'all') return WANT_ALL
  const count = typeof value === 'string' && /^\d{1,9}$/.test(value) ? Number(value) : value
  if (typeof count === 'number' && Number.isInteger(count) && count >= 1 && count <= WANT_ALL) return count
  throw new RoostError(
    'USAGE',
    `the number of nodes wanted must be a whole number from 1 to ${WANT_ALL}, or all, not ${JSON.stringify(value)}`,
  )
}

/** A fixed clock and random source for evaluating expressions over static attributes. */
const FIXED_RUNTIME = { self: '', nowMs: 0, wallMs: 0, rng: seededRng(0) } as unknown as Runtime
