import { awaitsFinalCheckpoint, lastCheckpoint } from '../actions/index.ts'
import { shorten } from '../base/index.ts'
import {
  exitCodeOf,
  hasSavedItself,
  isFinal,
  isLost,
  isUnitOver,
  outcomeOf,
  ownUnits,
  type JobEventPayload,
  type JobView,
  type UnitView,
} from '../model/index.ts'

/**
 * What follows once units of a placed job are over; nothing while it goes on. Units are a gang: what one of them lacks the others cannot make
 * good, so an attempt that is to be repeated ends whole, as it began. `retrying` is written first and has the others stopped; when nothing of the
 * attempt runs any more the job is `queued` anew. Without a retry left the others go on, and the job ends when all are over.
 *
 * Units that have ended to be started again are saved first, together, and the next attempt comes with that (`checkpointer.ts`).
 */
export function afterUnits(view: JobView): JobEventPayload | undefined {
  if (view.placement !== 'placed' || isFinal(view.state)) return undefined
  const retry = retryOf(view)
  if (retry) return { type: 'retrying', attempt: view.attempt, ...retry }
  if (!view.units.every(isUnitOver)) return undefined
  if (view.retrying && !view.cancelling && view.units.every(isKnownStopped)) {
    const { cause, reason } = view.retrying
    const how = cause === 'node-loss' || cause === 'exit' ? 'failed' : 'ended'
    return { type: 'queued', reason: shorten(`attempt ${view.attempt} ${how}: ${reason}`) }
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
    const isLeft = view.retried.nodeLoss < retries.nodeLoss && gone.every(isKnownStopped)
    return isLeft ? { cause: 'node-loss', reason: reasonOf(lost) } : undefined
  }
  const isAwaited = awaitsFinalCheckpoint(view) || !units.every(isUnitOver)
  const isFailed = (unit: UnitView): boolean => exitCodeOf(unit) !== 0 && !(isAwaited && hasSavedItself(view, unit))
  // One such code is enough: the others of a gang often fail in other ways because of it, and may be heard of first.
  const isChosen = (unit: UnitView): boolean => retries.codes?.includes(exitCodeOf(unit)) ?? true
  const failed = units.find((unit) => unit.state === 'exited' && isFailed(unit) && isChosen(unit))
  return failed && view.retried.exit < retries.exit ? { cause: 'exit', reason: reasonOf(failed) } : undefined
}

/** A node that has told the end of its unit knows; one that is away has ended it if the unit ran under a lease. */
function isKnownStopped({ state, leaseMs }: UnitView): boolean {
  return state === 'exited' || leaseMs !== undefined
}

function reasonOf({ index, reason }: UnitView): string {
  return shorten(`unit ${index}: ${reason}`)
}
