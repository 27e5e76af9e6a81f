import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { RoostError } from '../overlay/error/index.ts'
import type { Latency } from './engine/index.ts'
import { quantile } from './metrics/index.ts'
import { type CsvRow, malformed, parseRows, readInput } from './population/index.ts'

export interface LatencyMatrix {
  readonly model: Latency
  /** Identifies the delays, whatever the file is called. */
  readonly name: string
  readonly siteCount: number
  readonly warnings: readonly string[]
}

/** Round-trip times by row and column, in the file's unit. NaN marks a pair that was not measured. */
type Table = number[][]

const UNITS_MS = new Map([
  ['ms', 1],
  ['s', 1_000],
  ['us', 0.001],
])
const SITE_COUNT_MAX = 4_000
/** The round-trip time within a site whose diagonal entry is 0 or missing. */
const LOCAL_MS = 1
const ROUND_TRIP_MS_MAX = 600_000
/** A median outside this range suggests another unit than milliseconds. */
const USUAL_MS = { min: 1, max: 5_000 }
const NUMBER = /^[-+]?(\d+\.?\d*|\.\d+)(e[-+]?\d+)?$/i
const MISSING = /^(|-|nan|n\/?a|null)$/i

/** Returns the file that a value of `--latency` names, or undefined for a built-in model. */
export function matrixFileOf(text: string): string | undefined {
  const file = text.replace(/#\w*$/, '')
  return !/^[a-z]+:/.test(text) && (/\/|\.[a-z]/i.test(file) || existsSync(file)) ? file : undefined
}

/**
 * Reads `FILE` or `FILE#UNIT`, which holds the round-trip times between sites as a square table or a list of pairs. Nodes
 * are assigned to the sites in turn, and a message takes half of their round trip. Throws `USAGE`.
 */
export function readLatencyMatrix(text: string): LatencyMatrix {
  const file = matrixFileOf(text) ?? text
  const refuse = (problem: string): RoostError =>
    new RoostError('USAGE', `--latency: ${problem}`, {
      file,
      hint: `give the unit: ${file}#ms, ${file}#s or ${file}#us`,
    })
  const content = readInput('--latency', file)
  const unit = text.slice(file.length + 1) || (/\b(?:rtt|avg)_([mu]?s)\b/i.exec(content)?.[1]?.toLowerCase() ?? '')
  const unitMs = UNITS_MS.get(unit || 'ms')
  if (unitMs === undefined) throw refuse(`unknown unit "${unit}"`)
  const table = parseTable(content, file)
  const measured = table.flatMap((row, from) => row.filter((time, to) => from !== to && time > 0))
  if (measured.length === 0) throw malformed(file, 1, 'there is no round-trip time between two sites')
  const median = quantile(measured, 0.5)
  if (unit === '' && (median < USUAL_MS.min || median > USUAL_MS.max))
    throw refuse(`the median round trip in ${file} is ${median}, which may not be milliseconds`)
  if (measured.some((time) => time * unitMs > ROUND_TRIP_MS_MAX))
    throw refuse(`${file} has a round trip of over 10 minutes`)
  const { length } = table
  const delaysMs = new Float64Array(length * length)
  let guessedCount = 0
  for (const [from, row] of table.entries())
    for (const [to, time] of row.entries()) {
      const knownMs = (time || table[to]![from]!) * unitMs
      if (!knownMs && from < to) guessedCount++
      delaysMs[from * length + to] = (knownMs || (from === to ? LOCAL_MS : median * unitMs)) / 2
    }
  const gaps = `${file} lacks ${guessedCount} of ${(length * (length - 1)) / 2} pairs of sites, which get the median round trip.`
  return {
    model: { bind: () => (from: number, to: number) => delaysMs[(from % length) * length + (to % length)]! },
    name: `with checksum ${createHash('sha256').update(delaysMs).digest('hex').slice(0, 12)}`,
    siteCount: length,
    warnings: guessedCount > 0 ? [gaps] : [],
  }
}

function parseTable(text: string, file: string): Table {
  const all = parseRows(text, file)
  // Rows with one cell above the table are a title, or the number of sites.
  const rows = all.slice(
    Math.max(
      0,
      all.findIndex(({ cells }) => cells.filter(Boolean).length > 1),
    ),
  )
  const [first, ...rest] = rows
  if (first === undefined || rest.length === 0)
    throw malformed(file, 1, 'expected the round-trip times between at least two sites')
  const [from, to, time] = [/^(from|source|src)$/i, /^(to|destination|dst|target)$/i, /^(rtt|avg)(_[mu]?s)?$/i].map(
    (name) => first.cells.findIndex((cell) => name.test(cell)),
  ) as [number, number, number]
  if (from < 0 || to < 0) return squareTable(rows, file)
  if (time < 0) throw malformed(file, first.line, 'a list of pairs needs the columns from, to and rtt')
  const pairs = rest.map(({ line, cells }) => {
    if (cells.length !== first.cells.length)
      throw malformed(file, line, `expected ${first.cells.length} cells, found ${cells.length}`)
    if (!cells[from] || !cells[to]) throw malformed(file, line, 'a site has no name')
    return { from: cells[from], to: cells[to], time: readTime(cells[time]!, file, line) }
  })
  return pairTable(pairs, file)
}

/** Builds a table from measurements of pairs. A pair that was measured repeatedly gets its median. */
function pairTable(pairs: readonly { from: string; to: string; time: number }[], file: string): Table {
  const sites = [...new Set(pairs.flatMap(({ from, to }) => [from, to]))]
  if (sites.length > SITE_COUNT_MAX) throw malformed(file, 1, `more than ${SITE_COUNT_MAX} sites`)
  const byPair = Map.groupBy(
    pairs.filter(({ time }) => time > 0),
    ({ from, to }) => `${from}\0${to}`,
  )
  return sites.map((from) =>
    sites.map((to) => {
      const times = byPair.get(`${from}\0${to}`)?.map(({ time }) => time)
      return times ? quantile(times, 0.5) : Number.NaN
    }),
  )
}

/** Reads a square table, whose first row and first column may name the sites. */
function squareTable(rows: readonly CsvRow[], file: string): Table {
  const isName = (cell = ''): boolean => /^\p{L}/u.test(cell) && !MISSING.test(cell)
  const top = rows[0]!.cells.filter(Boolean)
  const isNumbered = isNumberedTable(rows)
  const hasHeader = isNumbered || top.slice(1).every((cell) => isName(cell))
  const body = hasHeader ? rows.slice(1) : rows
  const hasNames = isNumbered || body.every(({ cells }) => isName(cells[0]))
  const { length } = body
  if (length > SITE_COUNT_MAX) throw malformed(file, 1, `more than ${SITE_COUNT_MAX} sites`)
  const table = body.map(({ line, cells }) => {
    const times = hasNames ? cells.slice(1) : cells
    if (times.length < length || times.slice(length).some(Boolean))
      throw malformed(
        file,
        line,
        `expected ${length} times, one for each row, but found ${times.length}; only the first column may hold names, and a list of pairs needs the header from,to,rtt`,
      )
    return times.slice(0, length).map((cell) => readTime(cell, file, line))
  })
  if (!hasHeader || !hasNames) return table
  const unused = new Map(top.slice(-length).map((name, at) => [name.toLowerCase(), at]))
  const order = body.map(({ line, cells: [name = ''] }) => {
    const column = unused.get(name.toLowerCase())
    if (column === undefined) throw malformed(file, line, `the site "${name}" has no column of its own`)
    unused.delete(name.toLowerCase())
    return column
  })
  return table.map((row) => order.map((column) => row[column]!))
}

/** Reports whether the first row and column number the sites, as pandas does. */
function isNumberedTable([header, ...body]: readonly CsvRow[]): boolean {
  const [corner = '', ...names] = header!.cells
  const isCounted = body.every(({ cells }, at) => cells[0] === names[at] && Number(cells[0]) === Number(names[0]) + at)
  return body.length > 1 && !NUMBER.test(corner) && isCounted
}

/** Parses a round-trip time. Published matrices mark a failed measurement with 0, -1 or a word. */
function readTime(cell: string, file: string, line: number): number {
  if (!NUMBER.test(cell) && !MISSING.test(cell))
    throw malformed(file, line, `"${cell}" is not a round-trip time; write a number with a decimal point and no unit`)
  return Number(cell) > 0 ? Number(cell) : Number.NaN
}
