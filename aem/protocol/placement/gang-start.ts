import type { PeerId } from '../../../overlay/index.ts'
import { WAIT_MS_MAX, type QueuePlace } from '../model/index.ts'

/** A controller's record of a job's entry in one node's queue. Times are monotonic. */
export interface Place {
  isOffered: boolean
  /** When the latest offer arrived. */
  offeredMs?: number
  /** Whether the entry only takes resources that are free at its turn, without a backfill reservation. */
  isStandby: boolean
  /** When a standby entry is due for a refresh. */
  refreshAtMs?: number
  /** When the node expects to be free. */
  roomAtMs?: number
  /** The node's last answer, with its Unix time. */
  report?: QueuePlace & { readonly asOfMs: number }
  /** The last estimate sent to the node of when the gang's other nodes will be ready. */
  notBeforeMs?: number
  /** Until when the node should keep its offer from long jobs, in the hope that the gang's others finish early. */
  keptUntilMs?: number
  /** When the node first offered to preempt, and when that offer expires. */
  preempting?: { readonly sinceMs: number; readonly untilMs: number }
}

/** The smallest change in a start estimate that is worth a message. Estimates come from time limits, and are rough. */
const ESTIMATE_CHANGE_MS = 5_000
const ESTIMATE_CHANGE_SHARE = 0.25

/** The share of its waiting time for which a gang keeps an offer. More starts large gangs sooner, but idles cores. */
const KEPT_SHARE = 0.1
/** A gap this short is not worth backfilling. */
const KEPT_MS_MIN = 10_000
/** Stays well below the time after which a node penalises a waiting gang (`worker/idle-claims.ts`). */
const KEPT_MS_MAX = 30 * 60_000

/**
 * Returns how long a gang whose turn has come keeps a node's offer. Most jobs end long before their limits, so a gang
 * in many queues is usually complete long before its estimate. If nodes backfilled up to that estimate, each offer
 * would be gone before the next arrived.
 */
export function keptMsAfter(waitedMs: number): number {
  return Math.min(KEPT_MS_MAX, Math.max(KEPT_MS_MIN, KEPT_SHARE * waitedMs))
}

interface GangState {
  readonly nodesCount: number
  readonly nowMs: number
  readonly hasStandby: boolean
  /** The places at which units are being preempted for the gang. */
  readonly preempting: ReadonlySet<Place>
}

/** Updates each place's estimate of when the gang's other nodes will be ready. Returns the nodes to notify. */
export function updateGangStart(
  places: ReadonlyMap<PeerId, Place>,
  { nodesCount, nowMs, preempting, hasStandby }: GangState,
): PeerId[] {
  const readyMs = (place: Place): number =>
    place.isOffered || preempting.has(place) ? nowMs : Math.max(nowMs, place.roomAtMs ?? Infinity)
  const ready = Array.from(places.values(), readyMs).sort((one, other) => one - other)
  const changed: PeerId[] = []
  for (const [node, place] of places) {
    // With an estimate, the node would backfill its resources before the gang could ask it to keep them.
    if (hasStandby && !place.isOffered && (place.isStandby || place.notBeforeMs === undefined)) continue
    // The time by which `nodesCount - 1` nodes other than this one are ready.
    const othersMs = ready[readyMs(place) <= ready[nodesCount - 2]! ? nodesCount - 1 : nodesCount - 2]!
    const { keptUntilMs = nowMs } = place
    const keptMs = keptUntilMs - nowMs
    const horizonMs = keptMs <= 0 ? WAIT_MS_MAX : keptMs <= KEPT_MS_MIN ? 0 : keptMs
    const notBeforeMs = Math.min(othersMs, nowMs + horizonMs)
    const toldMs = Math.max(nowMs, place.notBeforeMs ?? 0)
    if (Math.abs(notBeforeMs - toldMs) < Math.max(ESTIMATE_CHANGE_MS, ESTIMATE_CHANGE_SHARE * (toldMs - nowMs)))
      continue
    place.notBeforeMs = notBeforeMs
    if (keptMs > 0) place.isStandby = false
    changed.push(node)
  }
  return changed
}
