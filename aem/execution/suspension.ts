import { uptime } from 'node:os'
import { RoostError } from '../../overlay/index.ts'
import type { Cgroup } from './cgroup/index.ts'
import type { UnitDirectory } from './unit-directory.ts'
import { findProcesses, signalUntil, type UnitTrace } from './unit-processes.ts'

/**
 * Suspends and resumes units. The start of a suspension is stored in the unit's directory as an uptime, so that it
 * survives a daemon restart and the shim can pause the time limit.
 */

/** Stops and continues all processes of a unit. */
export interface Freezer {
  freeze(): Promise<void>
  thaw(): Promise<void>
}

/** Returns a local unit's freezer: its cgroup's if available, otherwise SIGSTOP and SIGCONT. */
export function freezerOf(directory: UnitDirectory, cgroup: Cgroup | undefined): Freezer {
  if (cgroup?.canFreeze) return { freeze: () => cgroup.freeze(), thaw: () => cgroup.thaw() }
  return {
    async freeze() {
      // A parent whose child was stopped between vfork and exec stays in uninterruptible sleep, which is as good as
      // stopped.
      if (
        !(await signalUntil(
          traceOf(directory),
          'SIGSTOP',
          ({ isStopped, isUninterruptible }) => isStopped || isUninterruptible,
        ))
      )
        throw new Error('some processes of the unit could not be stopped')
    },
    thaw: async () => void (await signalUntil(traceOf(directory), 'SIGCONT', ({ isStopped }) => !isStopped)),
  }
}

/** Suspends a unit. If any process keeps running, resumes the unit and throws `UNIT_FAILED`. */
export async function suspend(directory: UnitDirectory, freezer: Freezer): Promise<void> {
  if (directory.suspendedAtS !== undefined) return
  directory.markSuspended(uptime())
  try {
    await freezer.freeze()
  } catch (cause) {
    await resume(directory, freezer)
    throw new RoostError('UNIT_FAILED', 'the unit could not be suspended', { cause })
  }
}

/** Ends a suspension. A unit whose lease has expired stays frozen. */
export async function resume(directory: UnitDirectory, freezer: Freezer): Promise<void> {
  const sinceS = directory.suspendedAtS
  if (sinceS === undefined) return
  // Remove the marker last: the shim waits for it to disappear and then reads the paused time.
  directory.addPaused(Math.max(0, uptime() - sinceS) * 1_000)
  if (directory.isFrozen) return directory.leaveFrozen()
  await freezer.thaw()
  directory.unmarkSuspended()
}

/** Cleans up after a checkpoint that a daemon restart interrupted, and resumes the unit. */
export async function endPacking(directory: UnitDirectory, freezer: Freezer): Promise<void> {
  if (!directory.isBeingPacked) return
  await resume(directory, freezer)
  directory.isBeingPacked = false
}

/** Kills all processes of a unit, even if it is suspended. */
export async function endProcesses(directory: UnitDirectory, cgroup: Cgroup | undefined): Promise<void> {
  if (cgroup) await cgroup.kill()
  if (findProcesses(traceOf(directory)).length === 0) return
  if (!(await signalUntil(traceOf(directory), 'SIGKILL', () => false)))
    throw new Error('some processes of the unit could not be killed')
}

/** Returns the criteria for finding a unit's processes. */
export function traceOf({ group, shim, isAttached, work: sandbox }: UnitDirectory): UnitTrace {
  return { group, shim: isAttached ? undefined : shim, sandbox }
}
