import { shape, type CallWire } from '../../../overlay/index.ts'

export const PAGE_BYTES_MAX = 128 * 1_024
export const COLUMNS_COUNT_MAX = 500
export const TERMS_COUNT_MAX = 64
export const EXPRESSION_CHARS_MAX = 32_768
export const PARTITIONS_COUNT_MAX = 256
export const PROBLEM_CHARS_MAX = 200
/** The form of table and column names. */
export const NAME = /^[a-z][a-z0-9_]{0,62}$/

function name(value: unknown, path: string): string {
  if (typeof value !== 'string' || !NAME.test(value)) throw shape.malformed(path, 'a table or column name')
  return value
}

const expression = shape.text(EXPRESSION_CHARS_MAX)

const scan = shape.record({
  table: name,
  /** The columns that the node reads. One that it does not have is NULL. */
  inputs: shape.list(shape.record({ name, type: shape.oneOf('TEXT', 'INTEGER', 'REAL', 'ANY') }), COLUMNS_COUNT_MAX),
  /** The columns that it returns, followed by the aggregates. In a group, they come from one of its rows. */
  outputs: shape.list(name, COLUMNS_COUNT_MAX),
  where: shape.optional(expression),
  /** A node may return several partial results for one group. */
  group: shape.optional(
    shape.record({
      keys: shape.list(expression, TERMS_COUNT_MAX),
      aggregates: shape.list(
        shape.record({ call: shape.oneOf('count', 'sum', 'total', 'min', 'max'), of: expression }),
        TERMS_COUNT_MAX,
      ),
    }),
  ),
  /** The node returns at least its first `count` rows in this order. */
  top: shape.optional(
    shape.record({
      count: shape.integer(),
      order: shape.list(
        shape.record({ by: expression, isDescending: shape.boolean, areNullsFirst: shape.boolean }),
        TERMS_COUNT_MAX,
      ),
    }),
  ),
})

const request = shape.union({
  /** Starts a scan and returns page 0. `after` is the `position` of an earlier scan, and `member` runs the query. */
  open: shape.record({
    id: shape.integer(),
    scan,
    after: shape.optional(shape.real),
    member: shape.optional(shape.text(128)),
  }),
  /** Returns the next page, or the previous one again. */
  next: shape.record({ id: shape.integer(), page: shape.integer(1) }),
})

const bytes = shape.bytes(PAGE_BYTES_MAX)

/** The pages of a scan together hold lines of JSON, each a list of rows. */
const reply = shape.union({
  more: shape.record({ bytes }),
  last: shape.record({
    bytes,
    position: shape.optional(shape.real),
    partitions: shape.list(
      shape.record({ id: shape.text(128), problem: shape.optional(shape.text(PROBLEM_CHARS_MAX)) }),
      PARTITIONS_COUNT_MAX,
    ),
  }),
})

/** The part of a query that runs at each node. */
export type Scan = ReturnType<typeof scan>
export type ScanRequest = ReturnType<typeof request>
export type ScanReply = ReturnType<typeof reply>

/** Reads a table in pages. Unlike HTTP, an RPC needs no new stream to each node, which would dominate a small query. */
export const scanWire: CallWire<ScanRequest, ScanReply> = {
  id: '/roost/sql/1',
  messageBytesMax: 2 * PAGE_BYTES_MAX,
  parseRequest: (value) => request(value, 'request'),
  parseReply: (value) => reply(value, 'reply'),
}
