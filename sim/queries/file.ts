import { parseUserExpression } from '../../overlay/attributes/index.ts'
import { seededRng, type Runtime } from '../../overlay/env/index.ts'
import { asRoostError, RoostError } from '../../overlay/error/index.ts'
import { matches } from '../../overlay/live/index.ts'
import { malformed } from '../population/index.ts'
import { WANT_ALL, type SimulatedQuery } from './query.ts'
import { translatePredicate } from './translate.ts'

/** The limit on queries in one file. */
const QUERY_COUNT_MAX = 10_000

/**
 * Parses queries from JSON Lines. Each object has either `where` (as for `roost find`) or `predicate` (SQL), and may
 * override `want` with a number or `"all"`. Other fields are ignored. Throws `USAGE` with file and line.
 */
export function readQueries(text: string, file: string, want: number): SimulatedQuery[] {
  const queries: SimulatedQuery[] = []
  for (const [index, line] of text
    .replace(/^\uFEFF/, '')
    .split('\n')
    .entries()) {
    if (line.trim() === '') continue
    if (queries.length === QUERY_COUNT_MAX) throw malformed(file, index + 1, `more than ${QUERY_COUNT_MAX} queries`)
    try {
      queries.push(readLine(line, want))
    } catch (thrown) {
      const { message, hint, data } = asRoostError(thrown)
      throw malformed(file, index + 1, data?.['suggestion'] ? `${message}; ${hint}` : message)
    }
  }
  if (queries.length === 0) throw malformed(file, 1, 'the file contains no query')
  return queries
}

/** Creates a query whose ground truth comes from evaluating the expression on each machine. */
export function queryOf(where: string, count: number): SimulatedQuery {
  const expression = parseUserExpression(where)
  return { where, count, isMatch: (attributes) => matches(expression, attributes, FIXED_RUNTIME) }
}

function readLine(line: string, want: number): SimulatedQuery {
  let value: unknown
  try {
    value = JSON.parse(line)
  } catch {
    throw new RoostError('USAGE', 'invalid JSON; each line must be one object')
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new RoostError('USAGE', 'each line must be one object, such as {"where": "Cores >= 8"}')
  const { where, predicate, want: own } = value as Readonly<Record<string, unknown>>
  if ((where === undefined) === (predicate === undefined))
    throw new RoostError('USAGE', 'a query needs exactly one of `where` and `predicate`')
  const text = where ?? predicate
  if (typeof text !== 'string') throw new RoostError('USAGE', 'a query must be a string')
  return queryOf(where === undefined ? translatePredicate(text) : text, own === undefined ? want : readWant(own))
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
