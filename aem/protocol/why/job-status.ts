import { countText, listText, parseElementId, utcText } from '../base/index.ts'
import {
  awaitsEligibility,
  countOf,
  isFinal,
  openConditions,
  RECALL_REASON,
  runningCountOf,
  type JobView,
} from '../model/index.ts'

/** The maximum number of nodes named in one sentence. */
const NODES_NAMED_MAX = 4

/**
 * Describes in one sentence where a job is running or how it ended. Returns undefined if the job, or one of its
 * elements, is waiting for nodes.
 */
export function describeStatus(view: JobView, nameOf: (node: string) => string): string | undefined {
  const nodes = [...new Set(view.units.flatMap(({ node }) => (node === undefined ? [] : [node])))]
  const shown = nodes.slice(0, NODES_NAMED_MAX).map(nameOf)
  const rest = nodes.length - shown.length
  const where = nodes.length === 0 ? '' : ` on ${listText(rest > 0 ? [...shown, countText(rest, 'other')] : shown)}`
  const began = view.startedAtMs === undefined ? '' : ` since ${utcText(view.startedAtMs)}`
  if (isFinal(view.state))
    return `it has ended${where}: ${view.state} at ${utcText(view.endedAtMs ?? view.submittedAtMs)}, exit status ${view.exitCode ?? 0}: ${view.reason}`
  if (view.cancelling && view.silences?.length)
    return `it is ${view.reason}; if that machine is gone for good, run \`roost cancel --force ${view.id}\``
  if (view.cancelling) return `it is being cancelled: ${view.cancelling.reason}`
  if (view.silences?.length) return `it is ${view.reason}`
  if (view.placement === 'matched') return `it is about to start${where}: ${view.reason}`
  if (view.placement === 'placed')
    return view.startedAtMs === undefined
      ? `it is starting${where}: ${view.reason}`
      : `it has been running${where}${began}: ${view.reason}`
  if (view.held) return `it is held${view.held.by === view.owner ? ' by its owner' : ''}: ${view.held.reason}`
  if (view.description.reservation !== undefined && view.state === 'queued')
    return `it is waiting to run in a reservation: ${view.reason}`
  if (openConditions(view).length > 0) return `it is waiting for other jobs: ${view.reason}`
  if (view.state === 'queued' && view.reason.startsWith(RECALL_REASON)) return `it is ${view.reason}`
  if (awaitsEligibility(view)) return `it may not start yet: ${view.reason}`
  if (
    view.array &&
    countOf(view.array, 'matched') === 0 &&
    view.description.after?.some(({ on }) => on === 'corresponding')
  )
    return `its elements start as the corresponding elements of other jobs finish: ${view.reason}`
  // This element has not had its turn: its only event is the array's submission.
  if (parseElementId(view.id) && view.state === 'queued' && view.lastNumber === 1) return `it is ${view.reason}`
  if (view.array && countOf(view.array, 'queued') > 0) {
    const { atOnce = Infinity } = view.description.array!
    return runningCountOf(view.array) < atOnce ? undefined : `the array is at its concurrency limit: ${view.reason}`
  }
  if (view.state !== 'submitted' && view.state !== 'queued') return `it is ${view.state}: ${view.reason}`
  return undefined
}
