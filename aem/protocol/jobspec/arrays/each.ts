import { shape, type Shape } from '../../../../overlay/index.ts'
import { LISTED_COUNT_MAX } from './array-indexes.ts'
import { malformedJob, type FieldReader } from '../fields/index.ts'

/** Where an array's items come from. Element N works on item N. */
export interface Each {
  /** Patterns that the client matches in the submit directory. */
  readonly files?: readonly string[]
  /** A file with one item per line. */
  readonly lines?: string
  /** If set, only this many words at the end of `run` can have placeholders. The others hold a script. */
  readonly argumentsCount?: number
}

/** What a unit needs in order to find and use its item. */
export interface ItemsOrder {
  readonly input: { readonly name: string; readonly bytes: number; readonly sha256: string }
  readonly argumentsCount?: number | undefined
}

/** The input that lists the items, which would not fit in a description. No sandbox file can have this name. */
export const ITEMS_INPUT = '/items'
/** Separates the items in that input. Neither a path nor an argument can contain it. */
export const ITEM_SEPARATOR = '\0'

const SOURCE_CHARS_MAX = 4_096

export const itemsOrder: Shape<ItemsOrder> = shape.record({
  input: shape.record({ name: shape.oneOf(ITEMS_INPUT), bytes: shape.integer(), sha256: shape.text(64) }),
  argumentsCount: shape.optional(shape.integer()),
})

/** Parses `each`: a pattern, a list of patterns, `{ files }` or `{ lines }`. */
export function readEach(job: FieldReader): { readonly each?: Each } {
  const value = job.take('each')
  const table = typeof value === 'object' && !Array.isArray(value) ? job.table('each') : undefined
  const files = table ? readPatterns(table, 'files') : readPatterns(job, 'each')
  if (!table) return files ? { each: { files } } : {}
  const lines = table.text('lines', SOURCE_CHARS_MAX)
  const argumentsCount = table.count('arguments', Number.MAX_SAFE_INTEGER, 0)
  table.refuseOthers({})
  const count = argumentsCount !== undefined && { argumentsCount }
  if (files && lines === undefined) return { each: { files, ...count } }
  if (!files && lines !== undefined) return { each: { lines, ...count } }
  throw malformedJob(['each'], 'expected a pattern such as `data/*.csv`, or `{ lines: FILE }`')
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
  const { argumentsCount } = each
  return { items: { input, ...(argumentsCount !== undefined && { argumentsCount }) } }
}
