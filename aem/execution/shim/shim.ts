import type { ShimLine } from '../cgroup/index.ts'
import { SCRIPTS } from '../scripts/index.ts'

/**
 * The shim: a POSIX shell that stands between the daemon and a unit, so that the unit and its exit code survive the
 * daemon. It leads a session of its own, and the unit leads another; neither notices when the daemon dies.
 *
 * It speaks through files in the unit's directory, in this order:
 *
 * - `shim`: its process, as a mark (see process.ts).
 * - `claim`: made with O_EXCL. Whoever makes it decides whether the unit starts: the shim before it goes on, or a
 *   recovering daemon that found no claim and says that the unit never started. So a slow shim never starts a unit that
 *   was given up.
 * - `group`: the unit's first process, as a mark; its id is also the id of its process group and session. The unit writes
 *   it before its command, and then looks for `dead`, which a recovering daemon makes before it reads `group` where the
 *   shim died without an exit record. One of the two sees the other.
 * - `timeout`: the time limit ended the unit.
 * - `suspended`: the launcher has stopped the unit, and time stands still for its limit. `paused`: how long it was stopped before, in
 *   milliseconds.
 * - `lease`: until when the unit may run, in seconds since the machine began; written by the daemon, over and over in place, so that a full
 *   disk ends no lease. `unleased`: its end ended the unit.
 * - `entered`: a program was begun beside the unit.
 * - `usage`: what the unit has used (metering/account.ts), there before `exit` is, and likewise written in place.
 * - `exit`: the exit record. It was filled with blanks at the start and is written over in place, in one write: a disk
 *   that is full by now cannot lose an exit code.
 *
 * A shell knows a death by signal N as status 128 + N, as it knows an exit with that status; we keep its convention. A shim that can
 * tell them apart adds `itself` to the record of an exit, behind the full stop, where daemons of older versions do not look.
 * Between its fork and its first line a child of a shell has its parent's handlers, and forgets what they caught. So the shim traps
 * signals only when its watcher is there, and the watcher's sleep is ended with KILL: else a quick unit could seem to run until
 * its time limit.
 *
 * When the command ends, whatever it left behind is killed, before the exit record says that the unit is over: the members of its
 * control group; where it has none, every process of the unit's session, or with its sandbox in the environment that it began with.
 *
 * Where there is a Perl, another one does the same with less (perl-shim.ts).
 */

const UNIT = SCRIPTS['mark.sh'] + SCRIPTS['start-unit.sh']

/** Where the kernel says for how long the machine has been up, sleep included. */
export const UPTIME_FILE = '/proc/uptime'

const SHIM = SCRIPTS['mark.sh'] + SCRIPTS['reap.sh'] + SCRIPTS['shim.sh']

export interface ShimOptions {
  readonly dir: string
  /** The unit's PATH. The shim has its own, so that no job can hide the tools it needs. */
  readonly path: string
  readonly timeMs: number | undefined
  /** What each process may have, for where no control group bounds them together. */
  readonly memoryBytes: number | undefined
  readonly graceMs: number
  readonly cgroup?: readonly ShimLine[]
  /** Whether its output has to be files, as where its processes are saved with what they have open. */
  readonly needsFiles?: boolean
  /** One text for `sh -c`, or a program with its arguments. */
  readonly run: string | readonly string[]
  /** A program and arguments that the command is given to; it ignores signals, and sees to it that the command does not. */
  readonly wrapper?: readonly string[]
}

/** The arguments of `sh` that start a unit behind its shim. */
export function shimArguments(options: ShimOptions): string[] {
  const { dir, path, timeMs, memoryBytes, graceMs, cgroup } = options
  const { ignored, command } = commandOf(options)
  return [
    '-c',
    SHIM,
    'roost-shim',
    dir,
    path,
    timeMs === undefined ? '' : String(Math.max(1, Math.round(timeMs))),
    memoryBytes === undefined ? '' : String(Math.max(1, Math.floor(memoryBytes / 1024))),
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

/** What a shim runs, and the signals that are ignored when that begins. */
export function commandOf({ run, wrapper }: ShimOptions): { readonly ignored: string; readonly command: string[] } {
  const command = typeof run === 'string' ? ['sh', '-c', run] : run
  return { ignored: wrapper ? IGNORED_SIGNALS : '', command: [...(wrapper ?? []), ...command] }
}

/** Those that would end a wrapper, and can be ignored. */
const IGNORED_SIGNALS = 'HUP INT QUIT ABRT USR1 USR2 PIPE ALRM TERM XCPU XFSZ VTALRM PROF'

/** What stands in `exit` until the shim writes over it; longer than any record. */
export const EXIT_RECORD_BLANK = `${' '.repeat(63)}\n`
