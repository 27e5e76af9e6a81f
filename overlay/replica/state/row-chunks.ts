import { shape } from '../../env/index.ts'
import { plain, SERVICE_CHUNK_WEIGHT_MAX, type DefinedValue } from '../model/index.ts'

/** What the rows of one chunk weigh, beyond the first; and how many they are. */
export const ROWS_WEIGHT_MAX = 131_072
export const ROWS_COUNT_MAX = 4_096

/** A row with its key; what wraps it in a chunk has the rest. */
export const ROW_WEIGHT_MAX = SERVICE_CHUNK_WEIGHT_MAX - 1_024

const readRows = shape.list(shape.list(plain(SERVICE_CHUNK_WEIGHT_MAX), 2), ROWS_COUNT_MAX)
const readKey = shape.text(ROW_WEIGHT_MAX)

/** Takes the chunks of a table's snapshot apart again. */
export function rowTaker<Value>(
  readValue: shape.Shape<Value>,
  set: (key: string, value: Value) => void,
): (chunk: DefinedValue) => void {
  return (chunk) => {
    for (const [key, value] of readRows(chunk, 'rows')) set(readKey(key, 'key'), readValue(value, 'row'))
  }
}

/** The same of changes: a row that is its key alone goes. */
export function changeTaker<Value>(
  readValue: shape.Shape<Value>,
  table: { set(key: string, value: Value): void; delete(key: string): boolean },
): (chunk: DefinedValue) => void {
  return (chunk) => {
    for (const [key, ...value] of readRows(chunk, 'rows'))
      if (value.length === 0) table.delete(readKey(key, 'key'))
      else table.set(readKey(key, 'key'), readValue(value[0], 'row'))
  }
}
