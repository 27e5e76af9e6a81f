/**
 * What a job's log says about its results: which units left any, and which nodes hold them. A worker holds what its units
 * leave. Every other holding, and the end of one, is a `custody` event. Those and `fetched` can follow the job's end.
 */
import type { PeerId } from '../../../overlay/index.ts'
import {
  elementIdOf,
  KEEP_MS,
  OUTPUT_STREAMS,
  parseElementId,
  submittedIdOf,
  unitIdOf,
  type JobId,
} from '../base/index.ts'
import type { JobDescription } from '../jobspec/index.ts'
import type { JobEvent } from './events.ts'
import { exitCodesIn } from './ranges.ts'
import { differenceOf, hasNoUnits, hasUnit, unionOf, unitSetOf, type UnitSet } from './unit-set.ts'

export interface ResultRecord {
  /** For each worker, the units of the latest attempts that have exited there and left output or files. */
  readonly wanted: Readonly<Record<PeerId, UnitSet>>
  /** The units that left nothing. Elements of arrays never count as such, which keeps their sets in one piece. */
  readonly blank?: UnitSet
  /** The units whose job or element has started again since. */
  readonly superseded?: UnitSet
  readonly holdings: readonly Holding[]
  /** Set if there are files that only a fetch delivers. */
  readonly hasFiles?: true
  readonly isFetched?: true
}

/** Says that `node` has verified and synced all the results of these units of `worker`. It keeps them until `untilMs`. */
export interface Holding {
  readonly worker: PeerId
  readonly node: PeerId
  readonly units: UnitSet
  readonly untilMs: number
}

interface RecordedJob {
  readonly id: JobId
  readonly description: JobDescription
  readonly results?: ResultRecord
}

/** Holdings merge if their ends differ by less than this share of the time left. The earlier end then counts. */
const MERGED_SHARE = 0.03

const EMPTY: ResultRecord = { wanted: {}, holdings: [] }

/** Returns whether a job's log records its results. A service's log is compacted, and an element's is part of its array's. */
export function recordsResults({ id, description }: RecordedJob): boolean {
  return !description.service && !description.reserve && id === submittedIdOf(id)
}

/** Returns a job's record after an event. It is the same object if the event changes nothing. */
export function recordAfter(view: RecordedJob, event: JobEvent): ResultRecord | undefined {
  const { id, results: record = EMPTY, description } = view
  switch (event.type) {
    case 'unit-started':
    case 'unit-exited':
      return afterUnitEvent(record, id, event)
    case 'elements':
      return event.events.reduce(
        (before, one) => afterUnitEvent(before, elementIdOf(id, one.element), one.event),
        record,
      )
    case 'range-leased':
      return withWanted(record, event.node, {})
    case 'range-finished': {
      const units = unitSetOf(exitCodesIn(event.results).map(({ element }) => unitIdOf(elementIdOf(id, element), 1, 0)))
      const holding = { worker: event.node, node: event.node, units, untilMs: event.atMs + KEEP_MS }
      const hasFiles = description.stage.snapshot !== undefined || description.stage.out.length > 0
      return {
        ...withDefault(withWanted(record, event.node, units), holding, event.atMs),
        ...(hasFiles && { hasFiles }),
      }
    }
    case 'custody': {
      const { worker, node, units, untilMs, atMs } = event
      const holdings = record.holdings.flatMap((one) => {
        const left = one.worker === worker && one.node === node ? differenceOf(one.units, units) : one.units
        return hasNoUnits(left) ? [] : { ...one, units: left }
      })
      const without = { ...record, holdings }
      return untilMs === undefined ? without : withHolding(without, { worker, node, units, untilMs }, atMs)
    }
    case 'fetched':
      return { ...record, isFetched: true }
    default:
      return view.results
  }
}

function afterUnitEvent(record: ResultRecord, jobId: JobId, event: JobEvent): ResultRecord {
  if (event.type === 'unit-started') return withWanted(superseding(record, jobId, event.attempt), event.node, {})
  if (event.type !== 'unit-exited') return record
  const { node: worker, exit, empty = [], hasNoFiles, backedUpOn, atMs } = event
  if (exit.kind === 'unstartable' && backedUpOn === undefined) return record
  const units = unitSetOf([unitIdOf(jobId, event.attempt, event.unit)])
  if (hasNoFiles && empty.length === OUTPUT_STREAMS.length && !parseElementId(jobId))
    return { ...record, blank: unionOf(record.blank ?? {}, units) }
  const hasFiles = !hasNoFiles && !(exit.kind === 'exited' && exit.publishedTo !== undefined)
  return [worker, ...(backedUpOn === undefined ? [] : [backedUpOn])].reduce(
    (before, node) => withDefault(before, { worker, node, units, untilMs: atMs + KEEP_MS }, atMs),
    { ...withWanted(record, worker, units), ...(hasFiles && { hasFiles }) },
  )
}

/** Moves the earlier attempts of a job or element out of the wanted units. */
function superseding(record: ResultRecord, jobId: JobId, attempt: number): ResultRecord {
  if (attempt === 1) return record
  const earlier = Object.values(record.wanted).flatMap((units) =>
    Object.keys(units)
      .filter((key) => Number.parseInt(key) < attempt)
      .map((key) => `${jobId}.${key}`)
      .filter((unitId) => hasUnit(units, unitId)),
  )
  if (earlier.length === 0) return record
  const gone = unitSetOf(earlier)
  const wanted = Object.entries(record.wanted).map(([worker, units]) => [worker, differenceOf(units, gone)])
  return { ...record, wanted: Object.fromEntries(wanted), superseded: unionOf(record.superseded ?? {}, gone) }
}

function withWanted(record: ResultRecord, worker: PeerId, units: UnitSet): ResultRecord {
  if (record.wanted[worker] && hasNoUnits(units)) return record
  return { ...record, wanted: { ...record.wanted, [worker]: unionOf(record.wanted[worker] ?? {}, units) } }
}

/** Adds a holding that an exit implies. What the node itself has reported about its end takes precedence. */
function withDefault(record: ResultRecord, holding: Holding, atMs: number): ResultRecord {
  const others = record.holdings.filter((one) => isSameHolder(one, holding) && !mayMerge(one, holding, atMs))
  const units = others.reduce((left, one) => differenceOf(left, one.units), holding.units)
  return hasNoUnits(units) ? record : withHolding(record, { ...holding, units }, atMs)
}

function withHolding(record: ResultRecord, holding: Holding, atMs: number): ResultRecord {
  const at = record.holdings.findLastIndex((one) => isSameHolder(one, holding) && mayMerge(one, holding, atMs))
  const known = record.holdings[at]
  if (!known) return { ...record, holdings: [...record.holdings, holding] }
  const untilMs = Math.min(known.untilMs, holding.untilMs)
  return {
    ...record,
    holdings: record.holdings.with(at, { ...known, units: unionOf(known.units, holding.units), untilMs }),
  }
}

function isSameHolder(one: Holding, other: Holding): boolean {
  return one.worker === other.worker && one.node === other.node
}

/** Returns whether two holdings end at about the same time. */
export function mayMerge(one: Pick<Holding, 'untilMs'>, other: Pick<Holding, 'untilMs'>, atMs: number): boolean {
  return Math.abs(one.untilMs - other.untilMs) <= MERGED_SHARE * (Math.min(one.untilMs, other.untilMs) - atMs)
}
