import { shape, type PeerId, type Shape } from '../../../overlay/index.ts'
import { leaseMs, OUTPUT_STREAMS, type OutputStream, type UnitUsage } from '../base/index.ts'
import { elementCountOf, readArray } from '../jobspec/index.ts'

/** The most elements in one range. A larger range saves requests, but more elements wait if its node fails. */
export const RANGE_COUNT_MAX = 512
/** The most open ranges of one session. */
export const SESSION_RANGES_MAX = 8
/** The most results in one event. Clients see 5 events for each, and a batch holds `ELEMENT_EVENTS_COUNT_MAX`. */
export const PACKED_COUNT_MAX = 20
/** The most results in one request. Their events and a new lease must fit in one append. */
export const SYNCED_COUNT_MAX = 8 * PACKED_COUNT_MAX

/** A node's exclusive right to start the first attempt of some array elements (`controller/range-leases.ts`). */
export interface LeasedRange {
  /** The number of the event that leased it. */
  readonly id: number
  readonly node: PeerId
  /** A random number from the worker. It ties the lease to the worker's memory, which a restart loses. */
  readonly session: number
  readonly leaseMs: number
  /** The sorted indexes that have neither a result nor events of their own, and were not returned. */
  readonly elements: readonly number[]
}

export type RangeEventPayload =
  | ({ readonly type: 'range-leased'; readonly indexes: string } & Pick<LeasedRange, 'node' | 'session' | 'leaseMs'>)
  /** The node has promised not to start these elements. */
  | { readonly type: 'range-returned'; readonly indexes: string }
  /** Leased elements ran to their end. `results` comes from `packResults`. */
  | ({ readonly type: 'range-finished'; readonly results: string } & Pick<LeasedRange, 'node' | 'leaseMs'>)

export function isRangeEvent({ type }: { readonly type: string }): boolean {
  return type.startsWith('range-')
}

export interface ElementResult {
  readonly element: number
  readonly code: number
  readonly empty: readonly OutputStream[]
  /** How long before its event the element exited. */
  readonly agoMs: number
  readonly ranMs: number
  readonly usage: UnitUsage
}

/** The last columns of a packed result. Their order is stored. */
const USAGE_COLUMNS = [
  'wallMs',
  'userMs',
  'systemMs',
  'readBytes',
  'writtenBytes',
  'memoryBytes',
  'processesCount',
] as const
const PACKED_ROW = /^\d{1,7},(?:1?\d?\d|2[0-4]\d|25[0-5]),[0-3](?:,\d{1,16}){2}(?:,\d{0,16}){7}$/

/** Writes results as rows of numbers. Replicas keep logs in memory, where objects would take 20 times the space. */
export function packResults(results: readonly ElementResult[]): string {
  const rows = results.map(({ element, code, empty, agoMs, ranMs, usage }) => {
    const emptyBits = Number(empty.includes('stdout')) + 2 * Number(empty.includes('stderr'))
    return [element, code, emptyBits, agoMs, ranMs, ...USAGE_COLUMNS.map((name) => usage[name])].join(',')
  })
  return rows.join(';')
}

export function unpackResults(packed: string): ElementResult[] {
  return packed.split(';').map((row) => {
    const columns = row.split(',')
    const [element = 0, code = 0, emptyBits = 0, agoMs = 0, ranMs = 0] = columns.splice(0, 5).map(Number)
    const usage: Record<string, number> = {}
    for (const [at, name] of USAGE_COLUMNS.entries()) if (columns[at]) usage[name] = Number(columns[at])
    return { element, code, empty: OUTPUT_STREAMS.filter((_, bit) => emptyBits & (1 << bit)), agoMs, ranMs, usage }
  })
}

/** Reads only the first two columns of packed results, which is all that replaying a log needs. */
export function exitCodesIn(packed: string): Pick<ElementResult, 'element' | 'code'>[] {
  return packed
    .split(';')
    .map((row) => ({ element: Number.parseInt(row), code: Number.parseInt(row.slice(row.indexOf(',') + 1)) }))
}

/** Returns the range that holds an element. */
export function rangeWith(ranges: readonly LeasedRange[], element: number): LeasedRange | undefined {
  return ranges.find(
    ({ elements }) => elements[0]! <= element && element <= elements.at(-1)! && elements.includes(element),
  )
}

/** Removes elements from their ranges, and drops the ranges that become empty. */
export function rangesWithout(ranges: readonly LeasedRange[], removed: Iterable<number>): readonly LeasedRange[] {
  const gone = new Set(removed)
  const [low, high] = [Math.min(...gone), Math.max(...gone)]
  return ranges.flatMap((range) => {
    if (range.elements[0]! > high || range.elements.at(-1)! < low) return range
    const elements = range.elements.filter((element) => !gone.has(element))
    return elements.length > 0 ? { ...range, elements } : []
  })
}

/** An index expression of at most `RANGE_COUNT_MAX` elements. */
export const rangeIndexes: Shape<string> = (value, path) => {
  const array = readArray(typeof value === 'string' ? value : '')
  if (typeof array === 'string' || array.indexes !== value || elementCountOf(array) > RANGE_COUNT_MAX)
    throw shape.malformed(path, `at most ${RANGE_COUNT_MAX} array indexes`)
  return array.indexes
}

/** Returns the shape of at most `countMax` results from `packResults`. */
export function packedResults(countMax: number): Shape<string> {
  return (value, path) => {
    const rows = typeof value === 'string' ? value.split(';', countMax + 1) : ['']
    if (rows.length > countMax || !rows.every((row) => PACKED_ROW.test(row)))
      throw shape.malformed(path, 'the results of array elements')
    return rows.join(';')
  }
}

export const rangeEventFields = {
  leased: { node: shape.peerId, session: shape.integer(), leaseMs, indexes: rangeIndexes },
  returned: { indexes: rangeIndexes },
  finished: { node: shape.peerId, leaseMs, results: packedResults(PACKED_COUNT_MAX) },
} as const
