import { checkAttributes, type Attributes, type AttributeValue } from '../../overlay/attributes/index.ts'
import { asRoostError } from '../../overlay/error/index.ts'
import { columnOf, readCell, type Column } from './columns.ts'
import { malformed, parseCsv, refuseTotals, type CsvRow } from './csv.ts'
import { drawsFor, normal } from './draw.ts'
import type { Machine, Population } from './population.ts'

/**
 * Builds a population from a CSV inventory. The first machines are the rows themselves. Further machines are rows
 * sampled with replacement, with a few percent of noise on continuous columns to avoid exact duplicates. A column is
 * continuous if it has more than `CATALOGUE_COUNT_MAX` distinct numbers, so core counts and memory sizes stay
 * realistic.
 *
 * An empty cell means that the machine lacks the attribute. Throws `USAGE` with file and line for an invalid table.
 */
export function machinesPopulation(text: string, file: string, seed: number): Population {
  const { header, headerLine, rows: allRows, warnings } = parseCsv(text, file)
  // Spreadsheets save an empty row as a line of separators.
  const rows = allRows.filter(({ cells }) => cells.some(Boolean))
  if (rows.length === 0) throw malformed(file, headerLine, 'all rows below the header are empty')
  refuseTotals(rows, file)
  const columns = header.map((name) => {
    const column = columnOf(name)
    if (column === undefined) throw malformed(file, headerLine, `"${name}" cannot be used as an attribute`)
    return column
  })
  refuseTwice(columns, header, file, headerLine)
  const nameOf = namer(header)
  const machines = rows.map(({ line, cells }): Machine => {
    const attributes = readRow(columns, cells, (what) => malformed(file, line, what))
    return { name: nameOf(cells), attributes }
  })
  const continuous = continuousOf(columns, machines)
  return {
    source: file,
    attributeNames: columns.map(({ attribute }) => attribute),
    nonTextNames: columns
      .map(({ attribute }) => attribute)
      .filter((name) => machines.some(({ attributes }) => typeof (attributes[name] ?? '') !== 'string')),
    rowCount: machines.length,
    warnings: [
      ...warnings,
      ...columns.flatMap(({ attribute }, at) => {
        const column = { name: header[at]!, at, values: machines.map(({ attributes }) => attributes[attribute]) }
        return [...strayWarning(column, rows), ...mergeWarning(column, rows)].map((text) => `${file}, ${text}`)
      }),
    ],
    machine(index) {
      if (index < machines.length) return machines[index]!
      const rng = drawsFor(seed, 'machine', index)
      const { name, attributes } = machines[rng.below(machines.length)]!
      const noisy = continuous.map((attribute): [string, AttributeValue | undefined] => {
        const value = attributes[attribute]
        if (typeof value !== 'number') return [attribute, value]
        const moved = value * Math.exp(NOISE_DEVIATION * normal(rng))
        return [attribute, Number.isInteger(value) ? Math.round(moved) : moved]
      })
      const defined = noisy.filter(([, value]) => value !== undefined) as [string, AttributeValue][]
      return {
        name: `${name}-${index}`.slice(-NAME_CHARS_MAX),
        attributes: { ...attributes, ...Object.fromEntries(defined) },
      }
    },
  }
}

/**
 * The relative standard deviation of the noise on resampled machines. 2% is about how much disks of one nominal size
 * differ, and too little to pass for another size.
 */
const NOISE_DEVIATION = 0.02
/** A column with more distinct numbers than this is treated as continuous. */
const CATALOGUE_COUNT_MAX = 50
const NAME_CHARS_MAX = 64

/** A column's position, and the value that each row has in it. */
interface ReadColumn {
  readonly name: string
  readonly at: number
  readonly values: readonly (AttributeValue | undefined)[]
}

function strayWarning({ name, at, values }: ReadColumn, rows: readonly CsvRow[]): string[] {
  const stray = strayRows(values).map((index) => rows[index]!)
  if (stray[0] === undefined) return []
  const more = stray.length > 1 ? ` The column has ${stray.length} such cells.` : ''
  return [
    `line ${stray[0].line}: "${stray[0].cells[at]}" in the numeric column ${name} is not a number, so it matches no range.${more} Correct it, or leave it empty.`,
  ]
}

/** Describes the first two cells that differ as text but are one number, such as the versions 1.1 and 1.10. */
function mergeWarning({ name, at, values }: ReadColumn, rows: readonly CsvRow[]): string[] {
  const spellings = new Map<number, string>()
  for (const [index, { line, cells }] of rows.entries()) {
    const value = values[index]
    if (typeof value !== 'number') continue
    const earlier = spellings.get(value) ?? cells[at]!
    if (earlier !== cells[at])
      return [`line ${line}: "${cells[at]}" and "${earlier}" in the column ${name} were read as the same number.`]
    spellings.set(value, earlier)
  }
  return []
}

/** Returns the positions of the text in a column that has at least as many numbers as distinct texts. */
function strayRows(values: readonly (AttributeValue | undefined)[]): number[] {
  const stray = [...values.keys()].filter((at) => values[at] !== undefined && typeof values[at] !== 'number')
  const numberCount = values.filter((value) => typeof value === 'number').length
  return numberCount >= new Set(stray.map((at) => values[at])).size ? stray : []
}

function readRow(columns: readonly Column[], cells: readonly string[], fault: (what: string) => Error): Attributes {
  const entries: [string, AttributeValue][] = []
  for (const [index, column] of columns.entries()) {
    const value = readCell(column, cells[index]!)
    if (value instanceof Error) throw fault(value.message)
    if (value !== undefined) entries.push([column.attribute, value])
  }
  try {
    return checkAttributes(Object.fromEntries(entries))
  } catch (thrown) {
    throw fault(asRoostError(thrown).message)
  }
}

function refuseTwice(columns: readonly Column[], header: readonly string[], file: string, headerLine: number): void {
  const seen = new Map<string, string>()
  for (const [index, { attribute }] of columns.entries()) {
    const before = seen.get(attribute.toLowerCase())
    if (before !== undefined)
      throw malformed(file, headerLine, `"${before}" and "${header[index]}" both map to ${attribute}`)
    seen.set(attribute.toLowerCase(), header[index]!)
  }
}

/** Returns a function that names a row `site.node` from whichever of these columns exist, or else `machine`. */
function namer(header: readonly string[]): (cells: readonly string[]) => string {
  const places = ['site', 'node']
    .map((name) => header.findIndex((one) => one.toLowerCase() === name))
    .filter((place) => place >= 0)
  return (cells) =>
    places
      .map((place) => cells[place]!)
      .join('.')
      .slice(0, NAME_CHARS_MAX) || 'machine'
}

function continuousOf(columns: readonly Column[], machines: readonly Machine[]): string[] {
  return columns
    .map(({ attribute }) => attribute)
    .filter((attribute) => {
      const numbers = new Set<number>()
      for (const { attributes } of machines) {
        const value = attributes[attribute]
        if (value !== undefined && typeof value !== 'number') return false
        if (value !== undefined) numbers.add(value)
      }
      return numbers.size > CATALOGUE_COUNT_MAX
    })
}
