import { shorten, SIGNAL_NUMBERS, submittedIdOf } from '../base/index.ts'
import { canContinue } from '../jobspec/index.ts'
import { progressText, type ArrayProgress } from './array-progress.ts'
import type { FinalState } from './events.ts'
import { failedHeldUnit } from './held-units.ts'
import type { JobView, UnitView } from './job-view.ts'
import { ownUnits } from './size.ts'

/**
 * A job's final state and exit code (docs/reference/job-file.md). The code is 0 if every unit exited with 0, and otherwise
 * that of the failed unit with the lowest index. One lost unit makes the job `lost`.
 */
export interface Outcome {
  readonly state: FinalState
  readonly exitCode: number
  readonly reason: string
}

/**
 * Exit codes for outcomes other than a normal exit. They follow the shell and timeout(1) where possible. `killed` (128
 * + KILL) covers the memory and disk limits, and `unpublished` is `EX_CANTCREAT` from `sysexits.h`. `neverStarted`
 * means that the job never got its nodes, or that a dependency was not met.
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

/** Returns the outcome of a job whose units have all ended, or that was cancelled before placement. */
export function outcomeOf(view: JobView): Outcome {
  if (view.array) return outcomeOfArray(view, view.array)
  const units = ownUnits(view)
  const failed = failedHeldUnit(view) ?? units.find((unit) => exitCodeOf(unit) !== 0)
  const failedCode = failed ? exitCodeOf(failed) : 0
  if (view.cancelling) {
    // A unit that is stopped before its start has no status of its own.
    const ownCode = failed?.exit?.kind === 'unstartable' ? 0 : failedCode
    return { state: 'cancelled', exitCode: ownCode || EXIT_CODES.cancelled, reason: view.cancelling.reason }
  }
  if (!failed) return { state: 'done', exitCode: 0, reason: 'every unit exited with 0' }
  const lost = units.find(isLost)
  const culprit = lost ?? failed
  const state = lost ? 'lost' : failed.exit?.kind === 'timeout' ? 'timeout' : 'failed'
  const reason = `unit ${culprit.index}: ${culprit.reason}`
  return { state, exitCode: failedCode, reason: state === 'timeout' ? withRerunHint(view, reason) : reason }
}

/** Names the command that continues a job which has run out of time, if there is one. */
function withRerunHint({ id, description }: JobView, reason: string): string {
  if (!canContinue(description)) return reason
  const words = description.array ? `${submittedIdOf(id)} --failed` : id
  return shorten(`${reason}; continue from its files with \`roost rerun ${words}\``)
}

/** Returns an array's outcome, which is that of its unsuccessful element with the lowest index. */
function outcomeOfArray({ cancelling }: JobView, array: ArrayProgress): Outcome {
  const { fault, indexes } = array
  if (cancelling)
    return { state: 'cancelled', exitCode: fault?.exitCode || EXIT_CODES.cancelled, reason: cancelling.reason }
  if (!fault)
    return {
      state: 'done',
      exitCode: 0,
      reason: indexes.length === 1 ? 'its only element is done' : `all ${indexes.length} elements are done`,
    }
  const reason = shorten(`${progressText(array)}; element ${fault.element}: ${fault.reason}`)
  return { state: fault.state, exitCode: fault.exitCode, reason }
}

/** Returns whether a unit ended because of a node or network failure, rather than its own. */
export function isLost(unit: UnitView): boolean {
  return unit.state === 'lost' || unit.exit?.kind === 'vanished' || unit.exit?.kind === 'unleased'
}

/** Returns a unit's exit code. A unit that has not ended counts as cancelled. */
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
