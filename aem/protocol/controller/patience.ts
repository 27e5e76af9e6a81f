import { shorten, utcText } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import {
  exitCodeOf,
  hasSavedItself,
  isUnitOver,
  ownUnits,
  lastSavedAtMs,
  mayRetryLoss,
  type JobView,
} from '../model/index.ts'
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
  /** By then, the unit has stopped running. */
  readonly frozenMs: number
  /** From then on, the job moves if it can. */
  readonly moveAfterMs: number
  /** By then, the worker has killed the unit. */
  readonly loseAfterMs: number
}

interface Expiry {
  readonly expiryMs: number
  readonly frozenMs: number
}

/** Why a controller waits for a silent unit. */
export type Wait =
  /** Its lease has yet to end, or it is frozen and worth waiting for. */
  | ({ readonly type: 'running' | 'frozen' } & Pick<Patience, 'frozenMs'> & Partial<Patience>)
  /** It has no lease, because it could not run anywhere else. */
  | { readonly type: 'awaited'; readonly cause: keyof typeof AWAITED_CAUSES }
  /** The controller itself may be the one that is cut off. */
  | { readonly type: 'isolated'; readonly frozenMs: number | undefined }

/**
 * Returns how long to wait for a leased unit whose node was last heard from at the Unix time `sinceMs`. An ordinary lease
 * would have stopped it `expiryMs` later, and its own does so after `frozenMs`. Returns undefined if waiting cannot save
 * the attempt.
 */
export function patienceFor(view: JobView, sinceMs: number, { expiryMs, frozenMs }: Expiry): Patience | undefined {
  if (!mayKeepWork(view)) return undefined
  const moveAfterMs = mayRetryLoss(view) ? Math.max(frozenMs, expiryMs + workMsOf(view, sinceMs)) : Infinity
  return { frozenMs, moveAfterMs, loseAfterMs: frozenMs + view.terms!.frozenMsMax! }
}

/** Returns whether the attempt could still succeed after a silence. */
export function mayKeepWork(view: JobView): boolean {
  const hasFailed = ownUnits(view).some(
    (unit) => isUnitOver(unit) && exitCodeOf(unit) !== 0 && !hasSavedItself(view, unit),
  )
  return view.terms?.frozenMsMax !== undefined && !hasFailed
}

/** Returns the run time that a restart would lose at this Unix time. */
export function workMsOf({ startedAtMs, checkpoints, description }: JobView, atMs: number): number {
  // A batch script's files are copied by default, but it may not continue from them.
  const savedAtMs = description.checkpoint || description.resume ? lastSavedAtMs(checkpoints) : 0
  return Math.max(0, atMs - Math.max(startedAtMs ?? atMs, savedAtMs))
}

const AWAITED_CAUSES = {
  'no-retry': 'the job may not be restarted',
  'no-node': 'no other node matched the job',
  'no-replica': 'the job started before its log had replicas',
} as const

/** Says what a job waits for, until when, and how to end the wait. The first clause names the node. */
export function describeWait({ id, description }: JobView, name: string, sinceMs: number, wait: Wait): string {
  const at = (afterMs: number): string => utcText(sinceMs + afterMs)
  const plan = (): (string | false)[] => {
    if (wait.type === 'isolated') return ['this machine reaches no other, so it does not give the job up']
    if (wait.type === 'awaited')
      return [
        `${AWAITED_CAUSES[wait.cause]}, so it keeps running there`,
        `if that machine is gone for good, run \`roost cancel --force ${id}\` or \`roost node rm ${name}\``,
      ]
    const { frozenMs, moveAfterMs = frozenMs, loseAfterMs = frozenMs } = wait
    const isRunning = wait.type === 'running'
    const canRequeue = !isRunning && description.retries.nodeLoss > 0 && !description.interactive?.input
    return [
      isRunning
        ? `the job is frozen there by ${at(frozenMs)} at the latest`
        : `the job stays frozen there until ${at(loseAfterMs)} at most`,
      moveAfterMs < loseAfterMs && `it moves from ${at(moveAfterMs)} if another node can take it`,
      canRequeue
        ? `\`roost job requeue ${id}\` moves it now`
        : `\`roost cancel ${isRunning ? '--force ' : ''}${id}\` ends it now`,
    ]
  }
  return shorten([`waiting for ${name}, silent since ${utcText(sinceMs)}`, ...plan().filter(Boolean)].join('; '))
}
