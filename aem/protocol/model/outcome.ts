import { shorten, SIGNAL_NUMBERS } from '../base/index.ts'
import { progressText, type ArrayProgress } from './array-progress.ts'
import type { FinalState } from './events.ts'
import type { JobView, UnitView } from './job-view.ts'
import { ownUnits } from './size.ts'

/**
 * How a job ends, from how its units did (docs/jobs.md, "Exit codes"): 0 when every unit exited 0, otherwise what the unit of the lowest
 * index that did not gives. One unit that nobody knows the end of makes the job `lost`.
 */
export interface Outcome {
  readonly state: FinalState
  readonly exitCode: number
  readonly reason: string
}

/**
 * As shells and `timeout` have them: a program that cannot be run, a time limit, 128 and the number of a signal. Out of memory, or beyond its disk, is that of
 * KILL, which is what it gets. `unpublished`: as `sysexits.h` has what cannot be created. `neverStarted`: it waited in vain, for nodes or for a job
 * that it was to come after.
 */
export const EXIT_CODES = {
  lost: 5,
  neverStarted: 6,
  timeout: 124,
  unstartable: 126,
  unpublished: 73,
  cancelled: 130,
  killed: 137,
  signalled: 128,
} as const

/** The outcome of a job all of whose units are over, or which is cancelled before it has a node. */
export function outcomeOf(view: JobView): Outcome {
  if (view.array) return outcomeOfArray(view, view.array)
  const units = ownUnits(view)
  const failed = units.find((unit) => exitCodeOf(unit) !== 0)
  const failedCode = failed ? exitCodeOf(failed) : 0
  if (view.cancelling)
    return { state: 'cancelled', exitCode: failedCode || EXIT_CODES.cancelled, reason: view.cancelling.reason }
  if (!failed) return { state: 'done', exitCode: 0, reason: 'every unit exited with 0' }
  const lost = units.find(isLost)
  const culprit = lost ?? failed
  return {
    state: lost ? 'lost' : failed.exit?.kind === 'timeout' ? 'timeout' : 'failed',
    exitCode: failedCode,
    reason: `unit ${culprit.index}: ${culprit.reason}`,
  }
}

/** An array ends as the element of the lowest index does that was not `done`. */
function outcomeOfArray({ cancelling }: JobView, array: ArrayProgress): Outcome {
  const { fault, indexes } = array
  if (cancelling)
    return { state: 'cancelled', exitCode: fault?.exitCode || EXIT_CODES.cancelled, reason: cancelling.reason }
  if (!fault) return { state: 'done', exitCode: 0, reason: `all ${indexes.length} elements are done` }
  const reason = shorten(`${progressText(array)}; element ${fault.element}: ${fault.reason}`)
  return { state: fault.state, exitCode: fault.exitCode, reason }
}

/** Whether the machine took it along, or the way to it: not its own failure. */
export function isLost(unit: UnitView): boolean {
  return unit.state === 'lost' || unit.exit?.kind === 'vanished' || unit.exit?.kind === 'unleased'
}

/** What one unit gives its job; a unit that has not ended gives that of a cancelled one. */
export function exitCodeOf(unit: Pick<UnitView, 'state' | 'exit'>): number {
  if (unit.state === 'lost') return EXIT_CODES.lost
  switch (unit.exit?.kind) {
    case 'exited':
      return unit.exit.code
    case 'signalled':
      return EXIT_CODES.signalled + (SIGNAL_NUMBERS[unit.exit.signal] ?? 0)
    case 'timeout':
      return EXIT_CODES.timeout
    case 'oom':
    case 'over-quota':
      return EXIT_CODES.killed
    case 'unstartable':
      return EXIT_CODES.unstartable
    case 'unpublished':
      return EXIT_CODES.unpublished
    case 'vanished':
    case 'unleased':
      return EXIT_CODES.lost
    case undefined:
      return EXIT_CODES.cancelled
  }
}
