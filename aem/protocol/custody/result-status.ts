import type { PeerId } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'
import {
  countUnits,
  differenceOf,
  hasNoUnits,
  isFinal,
  type JobState,
  intersectionOf,
  unionOf,
  type Holding,
  type JobView,
  type ResultRecord,
  type UnitSet,
} from '../model/index.ts'
import type { Standing } from './plan.ts'

/** How many nodes hold results that have not been fetched. */
export const RESULT_COPIES_COUNT = 2
/** How long before unfetched files expire their owner is told. */
export const EXPIRY_NOTICE_MS = 7 * 86_400_000

/** What decides whether a holding still counts. */
export interface Circumstances {
  readonly wallMs: number
  standingOf(node: PeerId): Standing
  /** Returns whether an unfinished job takes results from this one. */
  isRead(jobId: JobId): boolean
}

type Job = Pick<JobView, 'id' | 'results'>

/** Returns whether the grid may lose a job's results: its owner has them, and no other job needs them. */
export function areSpare({ id, results }: Job, now: Circumstances): boolean {
  return results?.isFetched === true && !now.isRead(id)
}

export interface ResultStatus {
  readonly holders: readonly PeerId[]
  /** How many units' results are needed, and have one holder that stays or only one that is leaving. */
  readonly singleCount: number
  /** How many have none, because they have expired or their holders are gone. */
  readonly lostCount: number
  /** When the first of the rest expires. */
  readonly expiresAtMs?: number | undefined
  readonly hasFiles: boolean
  readonly isFetched: boolean
}

/** Lists the holdings of a worker's results that have not expired, and whose nodes may still have them. */
export function holdingsOf(record: ResultRecord | undefined, worker: PeerId, now: Circumstances): Holding[] {
  return (record?.holdings ?? []).filter(
    (one) => one.worker === worker && one.untilMs > now.wallMs && now.standingOf(one.node) !== 'gone',
  )
}

/** Returns the wanted units of a worker that fewer than two staying nodes hold. */
export function shortUnitsOf(record: ResultRecord, worker: PeerId, now: Circumstances): UnitSet {
  const staying = holdingsOf(record, worker, now).filter(({ node }) => now.standingOf(node) !== 'leaving')
  let once: UnitSet = {}
  let twice: UnitSet = {}
  for (const own of Map.groupBy(staying, ({ node }) => node).values()) {
    const units = own.map((holding) => holding.units).reduce(unionOf)
    twice = unionOf(twice, intersectionOf(once, units))
    once = unionOf(once, units)
  }
  return differenceOf(record.wanted[worker] ?? {}, twice)
}

/** Sums up a job's results. Returns undefined if it has left none so far. */
export function resultStatusOf(job: Job, now: Circumstances): ResultStatus | undefined {
  const record = job.results
  const lots = Object.entries(record?.wanted ?? {}).filter(([, units]) => !hasNoUnits(units))
  if (!record || lots.length === 0) return undefined
  const holders = new Set<PeerId>()
  let [singleCount, lostCount, expiresAtMs] = [0, 0, Infinity]
  for (const [worker, wanted] of lots) {
    let unheld = wanted
    for (const { node, units, untilMs } of holdingsOf(record, worker, now).sort((a, b) => b.untilMs - a.untilMs)) {
      if (!hasNoUnits(intersectionOf(wanted, units))) holders.add(node)
      if (!hasNoUnits(intersectionOf(unheld, units))) expiresAtMs = Math.min(expiresAtMs, untilMs)
      unheld = differenceOf(unheld, units)
    }
    lostCount += countUnits(unheld)
    singleCount += countUnits(shortUnitsOf(record, worker, now)) - countUnits(unheld)
  }
  return {
    holders: [...holders],
    singleCount: areSpare(job, now) ? 0 : singleCount,
    lostCount,
    ...(expiresAtMs < Infinity && { expiresAtMs }),
    hasFiles: record.hasFiles === true,
    isFetched: record.isFetched === true,
  }
}

/** Returns whether a job has files that its owner has not fetched, and that some node was still meant to keep at `wallMs`. */
export function awaitsFetch(record: ResultRecord | undefined, wallMs: number): boolean {
  return record?.hasFiles === true && !record.isFetched && record.holdings.some(({ untilMs }) => untilMs > wallMs)
}

/** Returns whether a listed job has ended with files that its owner has not fetched, and still can. */
export function hasUnfetchedResults(job: {
  readonly state: JobState
  readonly results?: Pick<ResultStatus, 'hasFiles' | 'isFetched' | 'holders'> | undefined
}): boolean {
  const { state, results } = job
  return isFinal(state) && results !== undefined && results.hasFiles && !results.isFetched && results.holders.length > 0
}
