import { shape } from '../../env/index.ts'
import { RoostError } from '../../error/index.ts'
import { plain, SERVICE_CHUNK_WEIGHT_MAX, weigh, type DefinedValue } from '../model/index.ts'
import type { ResultRow, SessionRow } from './sessions.ts'

/**
 * A snapshot holds the group time and the service's format, the sessions, their cached results and the service's state, in that order. The
 * results can take many megabytes, so they are chunked separately from their sessions.
 */
export type SnapshotChunk =
  | { readonly type: 'time'; readonly atMs: number; readonly format?: number }
  | { readonly type: 'sessions'; readonly rows: readonly SessionRow[] }
  | { readonly type: 'results'; readonly results: readonly ResultRow[] }
  | { readonly type: 'service'; readonly chunk: DefinedValue }

/** The maximum weight of a chunk with more than one session or result. */
const ROWS_WEIGHT_MAX = 131_072
const ROWS_COUNT_MAX = 4_096

const integer = shape.integer()
const given = plain(SERVICE_CHUNK_WEIGHT_MAX) as shape.Shape<NonNullable<DefinedValue>>

export const readSnapshotChunk = shape.union({
  time: shape.record({ atMs: shape.real, format: shape.optional(integer) }),
  sessions: shape.record({
    rows: shape.list(
      shape.record({ session: integer, peer: shape.peerId, usedMs: shape.real, settled: integer }),
      ROWS_COUNT_MAX,
    ),
  }),
  results: shape.record({
    results: shape.list(shape.record({ session: integer, sequence: integer, result: given }), ROWS_COUNT_MAX),
  }),
  service: shape.record({ chunk: given }),
}) as shape.Shape<SnapshotChunk>

/** Yields the chunks of a snapshot. An oversized chunk is a bug in the service and throws `INTERNAL`. */
export function* snapshotChunks(
  { atMs, format }: { readonly atMs: number; readonly format: number },
  rows: readonly SessionRow[],
  results: readonly ResultRow[],
  service: Iterable<DefinedValue>,
): Generator<SnapshotChunk, void> {
  yield { type: 'time', atMs, ...(format > 0 && { format }) }
  for (const some of packed(rows)) yield { type: 'sessions', rows: some }
  for (const some of packed(results)) yield { type: 'results', results: some }
  for (const chunk of service) {
    if (weigh(chunk) > SERVICE_CHUNK_WEIGHT_MAX)
      throw new RoostError('INTERNAL', `a snapshot chunk exceeds the limit of ${SERVICE_CHUNK_WEIGHT_MAX} bytes`)
    yield { type: 'service', chunk }
  }
}

function* packed<Row>(rows: readonly Row[]): Generator<readonly Row[], void> {
  let some: Row[] = []
  let weight = 0
  for (const row of rows) {
    const rowWeight = weigh(row)
    if (some.length > 0 && (weight + rowWeight > ROWS_WEIGHT_MAX || some.length === ROWS_COUNT_MAX)) {
      yield some
      some = []
      weight = 0
    }
    some.push(row)
    weight += rowWeight
  }
  if (some.length > 0) yield some
}
