import { elementIdOf, submittedIdOf, unitIdOf, type OutputStream, type UnitUsage } from '../base/index.ts'
import { packResults, unpackResults } from './ranges.ts'
import type { UnitOrder } from './unit-order.ts'
import { signRecord, type Signer, type UsageRecord } from './usage-record.ts'

/**
 * A *packed* usage record covers many elements of an array with one signature. Its `elements` hold a row for each, and
 * it has the unit id of the first, which makes its key unique. Readers expand it and deduplicate by unit id as usual.
 */

/** The most by which an element's end precedes that of its packed record. */
export const PACKED_SPAN_MS = 60_000

/** How an element ended in its runner. */
export interface JournaledOutcome {
  readonly code: number
  /** Unix times. */
  readonly startedAtMs: number
  readonly endedAtMs: number
  readonly usage: UnitUsage
  readonly empty: readonly OutputStream[]
}

interface EndedElement {
  readonly order: UnitOrder
  readonly outcome: JournaledOutcome
}

/** Signs packed records for first attempts of one array's elements: one for each minute in which some have ended. */
export function packedRecordsOf(ended: readonly EndedElement[], signer: Signer): UsageRecord[] {
  const groups = Map.groupBy(ended, ({ outcome }) => Math.floor(outcome.endedAtMs / PACKED_SPAN_MS))
  return [...groups.values()].map((group) => {
    const { unitId, name, owner, controller: home, cores, memoryBytes } = group[0]!.order
    const startedAtMs = Math.min(...group.map(({ outcome }) => outcome.startedAtMs))
    const endedAtMs = Math.max(...group.map(({ outcome }) => outcome.endedAtMs))
    const rows = group.map(({ order, outcome }) => ({
      ...outcome,
      element: order.array!.index,
      agoMs: endedAtMs - outcome.endedAtMs,
      ranMs: Math.max(0, outcome.endedAtMs - outcome.startedAtMs),
    }))
    const shared = { unitId, name, owner, node: signer.self, home, cores, memoryBytes, startedAtMs, endedAtMs }
    return signRecord({ ...shared, exit: { kind: 'exited', code: 0 }, usage: {}, elements: packResults(rows) }, signer)
  })
}

/** Returns a record and the empty streams of each element of a packed record. They all carry its signature. */
export function resultsIn({
  elements,
  ...shared
}: UsageRecord): { record: UsageRecord; empty: readonly OutputStream[] }[] {
  if (elements === undefined) return []
  return unpackResults(elements).map(({ element, code, empty, agoMs, ranMs, usage }) => {
    const unitId = unitIdOf(elementIdOf(submittedIdOf(shared.unitId), element), 1, 0)
    const endedAtMs = Math.max(0, shared.endedAtMs - agoMs)
    const startedAtMs = Math.max(0, endedAtMs - ranMs)
    return { record: { ...shared, unitId, startedAtMs, endedAtMs, exit: { kind: 'exited', code }, usage }, empty }
  })
}

/** Returns one record for each unit that a record covers. */
export function expandRecord(record: UsageRecord): UsageRecord[] {
  return record.elements === undefined ? [record] : resultsIn(record).map((result) => result.record)
}
