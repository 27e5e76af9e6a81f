import type { PeerId } from '../../../overlay/index.ts'
import { countText, parseElementId, spanText } from '../base/index.ts'
import {
  awaitsEligibility,
  countOf,
  isFinal,
  openConditions,
  runningCountOf,
  type JobView,
  type QueuePlace,
} from '../model/index.ts'

/** When a waiting job is expected to start. Times are Unix milliseconds. It is never logged. */
export interface StartEstimate {
  /** Absent if there is no estimate. */
  readonly atMs?: number | undefined
  /** What the estimate rests on, or why there is none. */
  readonly basis: string
  /** When the nodes were asked, if the estimate comes from their queues. */
  readonly asOfMs?: number | undefined
}

/** What a controller knows about a waiting job beyond its log. */
export interface Outlook {
  readonly wallMs: number
  readonly nameOf: (node: PeerId) => string
  readonly awaitsQuota: boolean
  /** For an array: its active elements. */
  readonly elements: readonly JobView[]
  /** The last answer of each node at which the job waits. */
  readonly queues?: readonly (QueuePlace & { readonly node: PeerId; readonly asOfMs: number })[]
  /** The time until the job's reservation begins. */
  readonly reservedInMs?: number
}

/** Estimates the start of a job, or of an array's next element. Returns undefined if nothing is waiting. */
export function estimateStart(view: JobView, outlook: Outlook): StartEstimate | undefined {
  const { wallMs, reservedInMs = 0 } = outlook
  const { beginMs = 0, array: { atOnce = Infinity } = {} } = view.description
  const isWaiting = view.array ? countOf(view.array, 'queued') > 0 : view.placement === 'none'
  if (!isWaiting || isFinal(view.state) || view.cancelling || view.reserved) return undefined
  if (view.held) return { basis: 'it is held' }
  if (!outlook.queues && parseElementId(view.id)) return { basis: 'earlier elements of its array go first' }
  if (openConditions(view).length > 0) return { basis: 'it depends on other jobs' }
  if (beginMs > wallMs) return { atMs: beginMs, basis: 'its begin time, if nodes are free then' }
  if (awaitsEligibility(view)) return { basis: 'it depends on other jobs' }
  if (outlook.awaitsQuota) return { basis: 'it is waiting for quota' }
  if (reservedInMs > 0) return { atMs: Math.round(wallMs + reservedInMs), basis: 'the start of its reservation' }
  if (view.array && runningCountOf(view.array) >= atOnce) return fromThrottle(atOnce, outlook)
  if (view.description.reservation !== undefined) return { basis: 'it is waiting for room in its reservation' }
  return estimateFromQueues(view.units.length || view.description.nodes, outlook)
}

/** Describes an estimate in one sentence, without a capital or a full stop. */
export function describeEstimate({ atMs, basis }: StartEstimate, wallMs: number): string {
  if (atMs === undefined) return `no start estimate: ${basis}`
  return `expected to start ${atMs > wallMs ? `in about ${spanText(atMs - wallMs)}` : 'at any moment'}, based on ${basis}`
}

function fromThrottle(atOnce: number, { elements, wallMs }: Outlook): StartEstimate {
  const ends = elements
    .filter(({ placement }) => placement !== 'none')
    .map(({ startedAtMs = wallMs, description }) => startedAtMs + (description.limits.timeMs ?? Infinity))
  const atMs = ends.toSorted((one, other) => one - other).at(-atOnce) ?? Infinity
  if (atMs === Infinity) return { basis: 'the array is at its throttle, and its running elements have no time limit' }
  return { atMs: Math.round(atMs), basis: "the time limits of the array's running elements" }
}

/** Estimates when the last of the nodes that a job needs is free. */
export function estimateFromQueues(
  nodesCount: number,
  { queues = [], nameOf }: Pick<Outlook, 'queues' | 'nameOf'>,
): StartEstimate {
  if (queues.length < nodesCount) return { basis: 'it is not in the queues of enough nodes' }
  const known = queues.flatMap(({ likelyInMs, roomInMs, isGuess, ...queue }) => {
    // Without a forecast, every job ahead counts.
    const inMs = likelyInMs ?? (isGuess ? undefined : roomInMs)
    return inMs === undefined ? [] : { ...queue, atMs: queue.asOfMs + inMs }
  })
  const last = known.toSorted((one, other) => one.atMs - other.atMs)[nodesCount - 1]
  if (last) {
    const ahead = last.aheadCount === 0 ? '' : ` and of ${countText(last.aheadCount, 'job')} queued ahead of it`
    return {
      atMs: last.atMs,
      asOfMs: last.asOfMs,
      basis: `the time limits of the jobs on ${nameOf(last.node)}${ahead}`,
    }
  }
  return {
    basis: queues.some(({ isGuess }) => isGuess)
      ? 'jobs ahead of it have no time limit'
      : 'its nodes cannot foresee when its resources will be free',
  }
}
