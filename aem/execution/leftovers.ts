import { closeSync, fstatSync, openSync, readSync } from 'node:fs'
import { LEFTOVERS_WARNING, type UnitOrder } from '../protocol/index.ts'
import { SCRIPTS } from './scripts/index.ts'

/**
 * Processes that outlive their command are killed, and may have been doing its work. Waiting instead would hang on a
 * monitor or a server. So whichever of the shim, the runner, srun and the watcher inside an isolated unit can see them
 * turns exit code 0 into a failure, and writes a line to stderr. That needs no channel out of the unit, and the daemon
 * makes the line a warning of the job.
 */

const MESSAGE = `roost: ${LEFTOVERS_WARNING}. Among them: `
/** The exit code of a command that would otherwise have succeeded. `docker run` uses it for its own failures too. */
const FAILURE_CODE = 125
/** How often they are looked for, 50 ms apart. Helpers such as `tee` and Python's resource tracker end in this time. */
const ROUNDS_COUNT = 100
/** Programs that only serve other processes, and that tools start unasked. This is a pattern for both sh and Perl. */
const AGENTS = 'roost-console|roost-api|ssh-agent|gpg-agent|dirmngr|keyboxd|scdaemon|dbus-daemon|dbus-launch'
/** The processes can write more until they are killed. */
const SEARCHED_BYTES_MAX = 256 * 1024

/** Defines the shell function `report_leftovers`. */
export const REPORT_LEFTOVERS = withLeftoverSettings(SCRIPTS['leftovers.sh'])

/** Fills in the placeholders of a shell or Perl script. */
export function withLeftoverSettings(script: string): string {
  return script
    .replaceAll('LEFTOVER_MESSAGE', MESSAGE)
    .replaceAll('LEFTOVER_ROUNDS', String(ROUNDS_COUNT))
    .replaceAll('LEFTOVER_CODE', String(FAILURE_CODE))
    .replaceAll('LEFTOVER_AGENTS', AGENTS)
}

/**
 * Returns whether a unit's leftover processes are no failure. The job may say so, or roost itself leaves some: the servers
 * of steps, or what a checkpoint has stopped.
 */
export function leavesHelpers({ background, hasFormerDefaults, tasks, index, count, checkpoint }: UnitOrder): boolean {
  return (
    background === 'kill' ||
    hasFormerDefaults === true ||
    (tasks !== undefined && index > 0) ||
    (checkpoint !== undefined && (count > 1 || checkpoint.tool !== undefined))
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
