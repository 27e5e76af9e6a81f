import { shape, type Shape } from '../../../../overlay/index.ts'
import { LISTED_COUNT_MAX } from './array-indexes.ts'
import { malformedJob, type FieldReader, type JobFields } from '../fields/index.ts'

/** Where an array's items come from. Element N works on item N. */
export interface Each {
  /** Patterns that the client matches in the submit directory. */
  readonly files?: readonly string[]
  /** A file with one item per line. */
  readonly lines?: string
  /** A file with one shell command per line. */
  readonly commands?: string
  /** A table with a header. Each item is then a JSON list of a row's cells. */
  readonly table?: string
  /** The names in the table's header, which the client fills in. */
  readonly columns?: readonly string[]
  /** If set, a file or directory that items name goes only to the elements of those items. */
  readonly ownInput?: true
  /** If set, only this many words at the end of `run` can have placeholders. The others hold a script. */
  readonly argumentsCount?: number
}

/** What a unit needs in order to find and use its item. */
export interface ItemsOrder {
  readonly input: { readonly name: string; readonly bytes: number; readonly sha256: string }
  readonly argumentsCount?: number | undefined
  readonly columns?: readonly string[] | undefined
  readonly ownInput?: boolean | undefined
}

/** The input that lists the items, which would not fit in a description. No sandbox file can have this name. */
export const ITEMS_INPUT = '/items'
/** Separates the items in that input. Neither a path nor an argument can contain it. */
export const ITEM_SEPARATOR = '\0'

export const COLUMNS_COUNT_MAX = 256
export const COLUMN_CHARS_MAX = 200

/** The `run` of a job whose items are commands. */
export const RUN_ITEM = 'eval "$ROOST_ITEM"'
const SOURCE_CHARS_MAX = 4_096

export const itemsOrder: Shape<ItemsOrder> = shape.record({
  input: shape.record({ name: shape.oneOf(ITEMS_INPUT), bytes: shape.integer(), sha256: shape.text(64) }),
  argumentsCount: shape.optional(shape.integer()),
  columns: shape.optional(shape.list(shape.text(COLUMN_CHARS_MAX), COLUMNS_COUNT_MAX)),
  ownInput: shape.optional(shape.boolean),
})

/** Parses `each`: a pattern, a list of patterns, or a mapping with one source of items. */
export function readEach(job: FieldReader): { readonly each?: Each } {
  const value = job.take('each')
  const table = typeof value === 'object' && !Array.isArray(value) ? job.table('each') : undefined
  const files = table ? readPatterns(table, 'files') : readPatterns(job, 'each')
  if (!table) return files ? { each: { files } } : {}
  const sources: Each[] = files ? [{ files }] : []
  for (const name of ['lines', 'commands', 'table']) {
    const file = table.text(name, SOURCE_CHARS_MAX)
    if (file !== undefined) sources.push({ [name]: file })
  }
  const columns = table.texts('columns', { countMax: COLUMNS_COUNT_MAX, charsMax: COLUMN_CHARS_MAX })
  const ownInput = table.flag('own-input')
  const argumentsCount = table.count('arguments', Number.MAX_SAFE_INTEGER, 0)
  table.refuseOthers({})
  const [source] = sources
  if (!source || sources.length > 1)
    throw malformedJob(
      ['each'],
      'expected a pattern such as `data/*.csv`, or one of `files`, `lines`, `table` and `commands`',
    )
  if (columns.length > 0 && source.table === undefined) throw malformedJob(['each', 'columns'], 'requires `table`')
  if (ownInput && source.commands !== undefined)
    throw malformedJob(['each', 'own-input'], 'roost cannot tell which files a command reads; list them in a table')
  return {
    each: {
      ...source,
      ...(columns.length > 0 && { columns }),
      ...(ownInput && { ownInput }),
      ...(argumentsCount !== undefined && { argumentsCount }),
    },
  }
}

/** Returns the `run` that `each.commands` implies, or undefined for any other job. */
export function impliedRun(job: FieldReader): string | undefined {
  if (readEach(job).each?.commands === undefined) return undefined
  if ((job.take('run') ?? RUN_ITEM) === RUN_ITEM) return RUN_ITEM
  throw malformedJob(['run'], 'a job with a file of commands cannot have a command of its own')
}

/** Converts a parsed `each` back into the field. */
export function eachField({ argumentsCount, ownInput, ...source }: Each): JobFields {
  return {
    ...source,
    ...(ownInput && { 'own-input': true }),
    ...(argumentsCount !== undefined && { arguments: argumentsCount }),
  }
}

/** Returns the cells of an item: those of its row, or else the item itself. */
export function cellsOf(item: string, columns: readonly string[] | undefined): readonly string[] {
  if (!columns) return [item]
  const isCell = (cell: unknown): boolean => typeof cell === 'string' && !cell.includes('\0')
  try {
    const cells: unknown = JSON.parse(item)
    if (Array.isArray(cells) && cells.length === columns.length && cells.every(isCell)) return cells
  } catch {
    // Reported below.
  }
  throw malformedJob(['each'], `a row must be a JSON list of ${columns.length} strings`)
}

function readPatterns(fields: FieldReader, name: string): readonly string[] | undefined {
  if (Array.isArray(fields.take(name)))
    return fields.texts(name, { countMax: LISTED_COUNT_MAX, charsMax: SOURCE_CHARS_MAX })
  const pattern = fields.text(name, SOURCE_CHARS_MAX)
  return pattern === undefined ? undefined : [pattern]
}

/** Returns a unit's part of `each`. Throws `JOB_MALFORMED` if the client has not expanded the field. */
export function itemsOrderOf(
  { each, array }: { readonly each?: Each; readonly array?: object },
  inputs: readonly ItemsOrder['input'][],
): { readonly items?: ItemsOrder } {
  if (!each) return {}
  const input = inputs.find(({ name }) => name === ITEMS_INPUT)
  if (!input || !array)
    throw malformedJob(['each'], `the items were not sent; set \`array\` and add the input ${ITEMS_INPUT}`)
  const { argumentsCount, columns, ownInput } = each
  if (each.table !== undefined && !columns) throw malformedJob(['each'], "list the table's `columns`")
  return {
    items: {
      input,
      ...(argumentsCount !== undefined && { argumentsCount }),
      ...(columns && { columns }),
      ...(ownInput && { ownInput }),
    },
  }
}
