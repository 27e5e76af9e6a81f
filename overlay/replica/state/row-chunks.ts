import { shape } from '../../env/index.ts'
import { plain, SERVICE_CHUNK_WEIGHT_MAX, type DefinedValue } from '../model/index.ts'

/** The maximum weight of a chunk with more than one row. */
export const ROWS_WEIGHT_MAX = 131_072
export const ROWS_COUNT_MAX = 4_096

/** The maximum weight of a row and its key, leaving space for the chunk's envelope. */
const ROW_WEIGHT_MAX = SERVICE_CHUNK_WEIGHT_MAX - 1_024

const readRows = shape.list(shape.list(plain(SERVICE_CHUNK_WEIGHT_MAX), 2), ROWS_COUNT_MAX)
const readChunk = plain(SERVICE_CHUNK_WEIGHT_MAX)
const readKey = shape.text(ROW_WEIGHT_MAX)

/** Throws `MESSAGE_MALFORMED` unless `rowLoader` would accept a row. */
export function requireLoadable<Value>(key: string, value: Value, readValue: shape.Shape<Value>): void {
  readValue(value, 'row')
  readChunk([[readKey(key, 'key'), value]], 'row')
}

/** Returns a function that validates a snapshot chunk and passes each row to `set`. */
export function rowLoader<Value>(
  readValue: shape.Shape<Value>,
  set: (key: string, value: Value) => void,
): (chunk: DefinedValue) => void {
  return (chunk) => {
    for (const [key, value] of readRows(chunk, 'rows')) set(readKey(key, 'key'), readValue(value, 'row'))
  }
}

/** Returns a function that applies a chunk of changes to a table. A key without a value is a deletion. */
export function changeLoader<Value>(
  readValue: shape.Shape<Value>,
  table: { set(key: string, value: Value): void; delete(key: string): boolean },
): (chunk: DefinedValue) => void {
  return (chunk) => {
    for (const [key, ...value] of readRows(chunk, 'rows'))
      if (value.length === 0) table.delete(readKey(key, 'key'))
      else table.set(readKey(key, 'key'), readValue(value[0], 'row'))
  }
}
