import { shorten, utcText } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { exitCodeOf, hasSavedItself, isUnitOver, ownUnits, lastSavedAtMs, type JobView } from '../model/index.ts'
import type { Placer } from '../placement/index.ts'

/**
 * The rules for giving up on a unit that is paused or frozen, and could continue later. As in the ski rental problem, a
 * job waits for as long as it would take to repeat its work, which costs at most twice as much as the best choice in
 * hindsight. It then moves only if it has somewhere to go.
 */

/** The wait from which a job would rather queue at a busy node, which may never be seen free. */
export const LONG_WAIT_MS = 30 * 60_000

/** Returns whether `count` units that face a wait of `waitMs` have other nodes to go to. */
export function canMove(
  placer: Pick<Placer, 'hasOtherNode'>,
  job: ControlledJob,
  waitMs: number,
  count = 1,
): Promise<boolean> {
  return placer.hasOtherNode(job, { mayBeBusy: waitMs >= LONG_WAIT_MS, count })
}

/** How long to wait for a silent node, counted from the last contact. */
export interface Patience {
  /** From then on, the job moves if it can. */
  readonly moveAfterMs: number
  /** By then, the worker has killed the unit. */
  readonly loseAfterMs: number
}

/**
 * Returns how long to wait for a leased unit whose node was last heard from at the Unix time `sinceMs`, and which was
 * certainly frozen `expiryMs` later. Returns undefined if waiting cannot save the attempt.
 */
export function patienceFor(view: JobView, sinceMs: number, expiryMs: number): Patience | undefined {
  const { terms, startedAtMs = sinceMs, checkpoints, retried, description } = view
  const hasFailed = ownUnits(view).some(
    (unit) => isUnitOver(unit) && exitCodeOf(unit) !== 0 && !hasSavedItself(view, unit),
  )
  if (terms?.frozenMsMax === undefined || hasFailed) return undefined
  // A batch script's files are copied by default, but it may not continue from them.
  const savedAtMs = description.checkpoint || description.resume ? lastSavedAtMs(checkpoints) : 0
  const workMs = Math.max(0, sinceMs - Math.max(startedAtMs, savedAtMs))
  const mayRetry = retried.nodeLoss < description.retries.nodeLoss
  return { moveAfterMs: mayRetry ? expiryMs + workMs : Infinity, loseAfterMs: expiryMs + terms.frozenMsMax }
}

/** Says what a job waits for, until when, and how to end the wait. Without `patience`, it waits indefinitely. */
export function describeWait({ id, description }: JobView, name: string, sinceMs: number, patience?: Patience): string {
  const waiting = `waiting for ${name}, silent since ${utcText(sinceMs)}`
  if (!patience)
    return shorten(
      `${waiting}; no other node matched the job, so it keeps running there; if that machine is gone for good, cancel the job or run \`roost node rm ${name}\``,
    )
  const { moveAfterMs, loseAfterMs } = patience
  const plan = [
    `the job stays frozen there until ${utcText(sinceMs + loseAfterMs)} at most`,
    moveAfterMs < loseAfterMs && `it moves from ${utcText(sinceMs + moveAfterMs)} if another node can take it`,
    description.retries.nodeLoss > 0
      ? `\`roost job requeue ${id}\` moves it now`
      : `\`roost cancel ${id}\` ends it now`,
  ]
  return shorten([waiting, ...plan.filter(Boolean)].join('; '))
}
