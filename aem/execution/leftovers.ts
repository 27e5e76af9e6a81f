import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { LEFTOVERS_WARNING, type UnitOrder } from '../protocol/index.ts'
import { SCRIPTS } from './scripts/index.ts'

/**
 * Tells the user about processes that are killed because the command has exited before them. Whichever of the shim, the
 * runner, srun and the watcher inside an isolated unit can see them writes a line to stderr. That needs no channel out
 * of the unit, and the daemon makes it a warning of the job.
 */

const MESSAGE = `roost: warning: ${LEFTOVERS_WARNING}. Among them: `
/** How often they are looked for, 50 ms apart. Helpers such as `tee` and Python's resource tracker end in this time. */
const ROUNDS_COUNT = 20
/** The processes can write more until they are killed. */
const SEARCHED_BYTES_MAX = 256 * 1024

/** Defines the shell function `report_leftovers`. */
export const REPORT_LEFTOVERS = withLeftoverSettings(SCRIPTS['leftovers.sh'])

/** Fills in the placeholders of a shell or Perl script. */
export function withLeftoverSettings(script: string): string {
  return script.replaceAll('LEFTOVER_MESSAGE', MESSAGE).replaceAll('LEFTOVER_ROUNDS', String(ROUNDS_COUNT))
}

/** Returns whether roost itself leaves processes in a unit: the servers of steps, or what a checkpoint has stopped. */
export function leavesHelpers({ tasks, index, count, checkpoint }: UnitOrder): boolean {
  return (
    (tasks !== undefined && index > 0) || (checkpoint !== undefined && (count > 1 || checkpoint.tool !== undefined))
  )
}

/** Returns the warning of an ended unit whose stderr, in this file, reports leftover processes. */
export function leftoversWarningIn(stderr: string): string | undefined {
  let fd: number | undefined
  try {
    fd = openSync(stderr, 'r')
    const { size } = fstatSync(fd)
    const tail = Buffer.alloc(Math.min(size, SEARCHED_BYTES_MAX))
    readSync(fd, tail, 0, tail.length, size - tail.length)
    return tail.includes(MESSAGE) ? LEFTOVERS_WARNING : undefined
  } catch {
    // The exit must be reported all the same, and reading the output reports this error.
    return undefined
  } finally {
    if (fd !== undefined) closeSync(fd)
  }
}
