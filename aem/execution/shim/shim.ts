import type { ShimLine } from '../cgroup/index.ts'
import { argumentsOf } from '../command-line.ts'
import { REPORT_LEFTOVERS } from '../leftovers.ts'
import { SCRIPTS } from '../scripts/index.ts'

/**
 * The shim (scripts/shim.sh) sits between the daemon and a unit, so that the unit and its exit code survive the daemon.
 * Shim and unit each lead their own session. They communicate with the daemon through files in the unit's directory:
 *
 * - `shim`: the shim's `ProcessMark`.
 * - `claim`: created with O_EXCL, by the shim to start the unit or by a recovering daemon to cancel it. A slow shim
 *   therefore never starts a cancelled unit.
 * - `group`: the mark of the unit's first process, which leads its process group and session. The unit writes it and
 *   then checks for `dead`. If the shim dies, the daemon creates `dead` and then reads `group`, so one sees the other.
 * - `limit`: a changed time limit in milliseconds, or 0 for none. It replaces the shim's argument.
 * - `timeout`: the time limit ended the unit.
 * - `suspended`: the time limit is paused. `paused` holds the total of earlier suspensions in milliseconds.
 * - `lease`: when the lease expires, in seconds since boot, and for how many seconds the unit may then stay frozen.
 *   `unleased` means that its expiry ended the unit.
 * - `curfew`: from when the machine's owner wants the unit frozen, in seconds since boot. Only the Perl shim reads it.
 * - `frozen`: the shim must thaw the unit once it has a lease, no curfew, and is not `suspended`. The time limit is paused.
 * - `interrupted`: a batch system or init sent TERM to the shim (../interruption.ts). The daemon never does.
 * - `entered`: `roost exec` has started a process in the unit.
 * - `quiet` or `view`: the shim does not report leftover processes (../leftovers.ts).
 * - `usage`: the resource usage (metering/account.ts), written before `exit`.
 * - `exit`: the exit record, written in one call. An appended line `failed REASON` says why the command never ran,
 *   and `killed KIND REASON` why roost ended it.
 * - `synced`: the daemon had gone when the unit ended, so the shim has synced the file system (../results/damage.ts).
 *
 * `lease`, `usage` and `exit` are overwritten in place, so they can be written on a full disk.
 *
 * As in a shell, status 128 + N means signal N. A shim that can distinguish a normal exit appends `itself` after the
 * record's full stop.
 *
 * A forked subshell briefly has its parent's traps and loses signals caught in that time. So the shim sets traps only
 * after starting its watcher, and stops the watcher's sleep with KILL. Otherwise a short unit could appear to run until
 * its time limit.
 *
 * Before writing `exit`, the shim kills leftover processes: the cgroup's members or, without a cgroup, those in the
 * unit's session or with its sandbox in their initial environment. If Perl is available, perl-shim.ts is used instead.
 */

const UNIT = SCRIPTS['mark.sh'] + SCRIPTS['start-unit.sh']

/** Holds the time since boot, including sleep. */
export const UPTIME_FILE = '/proc/uptime'

const SHIM = SCRIPTS['mark.sh'] + SCRIPTS['reap.sh'] + REPORT_LEFTOVERS + SCRIPTS['shim.sh']

export interface ShimOptions {
  readonly dir: string
  /** The unit's PATH. The shim uses its own, so that a job cannot hide the tools that it needs. */
  readonly path: string
  readonly timeMs: number | undefined
  readonly graceMs: number
  readonly cgroup?: readonly ShimLine[]
  /** Connect output to files instead of pipes, as process checkpoint tools require. */
  readonly needsFiles?: boolean
  /** Pass TERM on to the unit. Only the shell shim supports this. */
  readonly forwardsTerm?: boolean
  /** A command line, or a program and its arguments. */
  readonly run: string | readonly string[]
  /** A command prefix that starts with signals ignored and must restore them for the command. */
  readonly wrapper?: readonly string[]
  /** A prefix that sets up standard input before the wrapper starts (../exec/console.ts). */
  readonly console?: readonly string[]
  /** A prefix that restricts everything after it to some processors. */
  readonly affinity?: readonly string[]
  /** A prefix that lowers the priority of everything after it. The shim keeps its own. */
  readonly priority?: readonly string[] | undefined
}

/** Returns the `sh` arguments that start a unit under the shell shim. */
export function shimArguments(options: ShimOptions): string[] {
  const { dir, path, timeMs, graceMs, cgroup } = options
  const { ignored, command } = commandOf(options)
  return [
    '-c',
    `forwards=${options.forwardsTerm ? 1 : ''}\n${SHIM}`,
    'roost-shim',
    dir,
    path,
    timeMs === undefined ? '' : String(Math.max(1, Math.round(timeMs))),
    (graceMs / 1000).toFixed(3),
    cgroupLines(cgroup),
    ignored,
    UNIT,
    ...command,
  ]
}

export function cgroupLines(cgroup: readonly ShimLine[] = []): string {
  return cgroup.map(([what, file]) => `${what} ${file}`).join('\n')
}

/** Returns the command that a shim runs and the signals to ignore when starting it. */
export function commandOf({ run, wrapper, console = [], affinity = [], priority = [] }: ShimOptions): {
  readonly ignored: string
  readonly command: string[]
} {
  return {
    ignored: wrapper ? IGNORED_SIGNALS : '',
    command: [...affinity, ...priority, ...console, ...(wrapper ?? []), ...argumentsOf(run)],
  }
}

/** The ignorable signals that would kill a wrapper. */
export const IGNORED_SIGNALS = 'HUP INT QUIT ABRT USR1 USR2 PIPE ALRM TERM XCPU XFSZ VTALRM PROF'

/** The initial contents of `exit`, longer than any record. */
export const EXIT_RECORD_BLANK = `${' '.repeat(63)}\n`
