import { ACCOUNT_CHARS } from '../metering/index.ts'
import { cgroupLines, commandOf, type ShimOptions } from './shim.ts'
import { systemCall } from '../system/index.ts'
import { SCRIPTS } from '../scripts/index.ts'

/**
 * The shim once more (shim.ts), with the same files and the same meaning, for units that the nursery begins: it is one process where the shell
 * needs five beside the unit, and sees `true` to its end in half of the time.
 *
 * It also gives the unit pipes, and appends what comes to the files. A program that opens `/dev/stderr`, as `echo >/dev/stderr` does, would else cut
 * the file, and all that was written before would be gone.
 */

/** What `attend` is given. */
export function attendedWords(options: ShimOptions): string[] {
  const { dir, path, timeMs = 0, memoryBytes = 0, graceMs, cgroup } = options
  const { ignored, command } = commandOf(options)
  const numbers = [Math.ceil(timeMs) / 1_000, Math.floor(memoryBytes), graceMs / 1_000]
  return [
    dir,
    path,
    ...numbers.map(String),
    cgroupLines(cgroup),
    options.needsFiles ? '' : 'pipes',
    ignored,
    ...command,
  ]
}

/** System calls without which there is no such shim; `undefined` in them where this machine is another one. */
const CALLS = {
  SYS_clock: systemCall('clock_gettime'),
  SYS_exit: systemCall('exit_group'),
  SYS_prctl: systemCall('prctl'),
  SYS_setsid: systemCall('setsid'),
  SYS_prlimit: systemCall('prlimit64'),
  SYS_sigprocmask: systemCall('rt_sigprocmask'),
  SYS_signalfd: systemCall('signalfd4'),
} as const
export const CAN_ATTEND = Object.values(CALLS).every((call) => call !== undefined)

export const PERL_SHIM = perlConstants({ ...CALLS, ACCOUNT_CHARS }) + SCRIPTS['shim.pl']

/** Returns Perl source that defines these constants. */
export function perlConstants(constants: Readonly<Record<string, number | undefined>>): string {
  return Object.entries(constants)
    .map(([name, value]) => `sub ${name}() { ${value} }\n`)
    .join('')
}
