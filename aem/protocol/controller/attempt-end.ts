import { awaitsFinalCheckpoint, lastCheckpoint } from '../actions/index.ts'
import { isSetupFailure, shorten } from '../base/index.ts'
import {
  exitCodeOf,
  hasSavedItself,
  hasTakenInput,
  isFinal,
  isLost,
  isUnitOver,
  mayRetryLoss,
  outcomeOf,
  ownUnits,
  startOverWarning,
  type JobEventPayload,
  type JobView,
  type UnitView,
} from '../model/index.ts'

/** On how many nodes a job's set-up may fail for free. Beyond this, the job itself is the likely cause. */
const FAULTY_NODES_MAX = 16

/** Starts the reason of an awaited unit that was given up without word from its node. Do not reword it: it is stored. */
export const MAY_STILL_RUN = 'it may still be running: '

/**
 * Returns the next event for a placed job after some of its units have ended, or undefined if there is none yet.
 *
 * A gang is retried as a whole. `retrying` is logged first and stops the remaining units; when all have stopped, the
 * job is `queued` again. If no retry is left, the other units keep running, and the job ends with the last of them.
 *
 * Units that exit with `CHECKPOINTED_CODE` are first checkpointed together, and the next attempt resumes from there
 * (`checkpointer.ts`).
 */
export function afterUnits(view: JobView): JobEventPayload | undefined {
  if (view.placement !== 'placed' || isFinal(view.state)) return undefined
  if (view.description.service && !view.cancelling) return undefined
  const retry = retryOf(view)
  if (retry) return { type: 'retrying', attempt: view.attempt, ...retry }
  if (!view.units.every(isUnitOver)) return undefined
  if (view.retrying && !view.cancelling && view.units.every((unit) => isKnownStopped(view, unit))) {
    const { cause, reason } = view.retrying
    const how = cause === 'node-loss' || cause === 'exit' ? 'failed' : 'ended'
    const warning = startOverWarning(view)
    const wanted = view.suspending ?? view.suspension
    return {
      type: 'queued',
      reason: shorten(`attempt ${view.attempt} ${how}: ${reason}`),
      ...(warning && { warning }),
      ...(wanted?.isOn && { suspendedBy: wanted.by }),
    }
  }
  if (awaitsFinalCheckpoint(view)) return lastCheckpoint(view)
  return { type: 'ended', ...outcomeOf(view) }
}

function retryOf(view: JobView): JobView['retrying'] {
  if (view.cancelling || view.retrying) return undefined
  const { retries } = view.description
  const units = ownUnits(view)
  const gone = units.filter(isLost)
  const [lost] = gone
  if (lost) {
    const isLeft = mayRetryLoss(view) && gone.every((unit) => isKnownStopped(view, unit))
    return isLeft ? { cause: 'node-loss', reason: reasonOf(lost) } : undefined
  }
  const misplaced = units.find((unit) => isSetupFailure(unit.exit) && mayTryElsewhere(view, unit))
  if (misplaced) return { cause: 'preemption', reason: reasonOf(misplaced) }
  if (hasTakenInput(view)) return undefined
  const isAwaited = awaitsFinalCheckpoint(view) || !units.every(isUnitOver)
  const isFailed = (unit: UnitView): boolean => exitCodeOf(unit) !== 0 && !(isAwaited && hasSavedItself(view, unit))
  // One matching code is enough. It often makes other units fail with different codes, which may be reported first.
  const isChosen = (unit: UnitView): boolean => retries.codes?.includes(exitCodeOf(unit)) ?? true
  const failed = units.find((unit) => unit.state === 'exited' && isFailed(unit) && isChosen(unit))
  return failed && view.retried.exit < retries.exit ? { cause: 'exit', reason: reasonOf(failed) } : undefined
}

/** Returns whether a job restarts without using a retry after its node could not set up this unit. */
function mayTryElsewhere({ description, units, faultyNodes = [] }: JobView, { node }: UnitView): boolean {
  // Other units may have run, and an interactive job's input may have been sent.
  const mayRestart = description.retries.nodeLoss > 0 || (units.length === 1 && !description.interactive)
  // A job returns to a faulty node only if it has no other.
  return mayRestart && !faultyNodes.includes(node!) && faultyNodes.length < FAULTY_NODES_MAX
}

/**
 * Returns whether a finished unit has certainly stopped: its exit was reported, its lease has expired, or it was awaited
 * and its node has denied having it.
 */
function isKnownStopped({ terms }: JobView, { state, leaseMs, isGivenBack, reason }: UnitView): boolean {
  if (state === 'exited' || leaseMs !== undefined) return true
  return terms?.isAwaited === true && !isGivenBack && !reason.startsWith(MAY_STILL_RUN)
}

function reasonOf({ index, reason }: UnitView): string {
  return shorten(`unit ${index}: ${reason}`)
}
