import type { UnitExit } from '../../protocol/index.ts'
import type { BatchQueue } from './batch-queue.ts'
import type { BatchJob } from './batch-system.ts'
import { wasInterrupted, type BatchUnit } from './batch-unit.ts'
import type { ClusterView } from './cluster-view.ts'
import { pause } from './pause.ts'

/** How many times to ask the batch system why it ended a unit. After its TERM, it is certain to have a reason. */
const POLLS_MAX = 5
const INTERRUPTED_POLLS_MAX = 30
const POLL_MS = 1_000

interface ExitSources {
  readonly queue: BatchQueue
  readonly cluster: ClusterView
  readonly closing: AbortSignal
}

/**
 * Asks whether the batch system caused a unit's exit, through a limit or by taking the host away. A program that exits
 * with 0 on the batch system's TERM has not finished its work, and does not count as a success.
 */
export async function explainExit(
  unit: BatchUnit,
  seen: UnitExit,
  { queue, cluster, closing }: ExitSources,
): Promise<UnitExit> {
  if (unit.isStopRequested) return seen
  const isInterrupted = wasInterrupted(unit.directory!)
  const exit: UnitExit =
    isInterrupted && seen.kind === 'exited' && seen.code === 0 ? { kind: 'signalled', signal: 'TERM' } : seen
  const isFailure = exit.kind === 'signalled' || (exit.kind === 'exited' && exit.code !== 0)
  // A script can succeed although one of its children was killed for memory.
  const mayHideKill = exit.kind === 'exited' && unit.order.tasks && unit.order.limits.memoryBytes !== undefined
  if (!isFailure && !mayHideKill) return exit
  const wasSignalled = isInterrupted || exit.kind === 'signalled'
  for (let polls = isInterrupted ? INTERRUPTED_POLLS_MAX : POLLS_MAX; polls > 0 && !closing.aborted; polls--) {
    const listed = (await cluster.list())?.jobs.get(unit.label)
    // History queries can be slow, so use one only after a signal, which is how limits end a job.
    const job = listed ?? (wasSignalled ? await queue.findInHistory(unit.label) : undefined)
    if (job === undefined) return exit
    if (isInterrupted && isEvicted(job)) return { kind: 'vanished', reason: fateOf(job) }
    if (job.state === 'ended') return job.end ? { kind: job.end } : exit
    await pause(POLL_MS, closing)
  }
  return exit
}

/** Describes what became of a batch job that no longer runs its unit. */
export function fateOf(job: BatchJob | undefined): string {
  if (job === undefined) return 'its batch job is gone'
  if (!isEvicted(job)) return `its batch job ended: ${job.reason}`
  const reason = job.state === 'queued' ? (job.reason ?? job.waitsFor) : undefined
  return `its batch job was evicted${reason === undefined ? '' : `: ${reason}`}`
}

function isEvicted({ state, isRestarted }: BatchJob): boolean {
  return state === 'queued' || isRestarted === true
}
