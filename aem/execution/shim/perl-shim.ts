import { withLeftoverSettings } from '../leftovers.ts'
import { ACCOUNT_CHARS } from '../metering/index.ts'
import { cgroupLines, commandOf, type ShimOptions } from './shim.ts'
import { systemCall } from '../system/index.ts'
import { SCRIPTS } from '../scripts/index.ts'

/**
 * The Perl shim (scripts/shim.pl), used by the fork server, follows the protocol in shim.ts. It needs one process
 * instead of five, and runs `true` in half the time.
 *
 * It also connects the unit's output through pipes. Otherwise `echo >/dev/stderr` would truncate the output file.
 */

/** Returns the arguments for `supervise` in shim.pl. */
export function perlShimArguments(options: ShimOptions): string[] {
  const { dir, path, timeMs = 0, graceMs, cgroup } = options
  const { ignored, command } = commandOf(options)
  const numbers = [Math.ceil(timeMs) / 1_000, graceMs / 1_000]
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

/** The system calls that the Perl shim needs. They are undefined on unsupported platforms. */
const CALLS = {
  SYS_clock: systemCall('clock_gettime'),
  SYS_exit: systemCall('exit_group'),
  SYS_prctl: systemCall('prctl'),
  SYS_setsid: systemCall('setsid'),
  SYS_sigprocmask: systemCall('rt_sigprocmask'),
  SYS_signalfd: systemCall('signalfd4'),
  SYS_syncfs: systemCall('syncfs'),
  SYS_timerfd_create: systemCall('timerfd_create'),
  SYS_timerfd_settime: systemCall('timerfd_settime'),
} as const
export const HAS_SYSTEM_CALLS = Object.values(CALLS).every((call) => call !== undefined)

export const PERL_SHIM = perlConstants({ ...CALLS, ACCOUNT_CHARS }) + withLeftoverSettings(SCRIPTS['shim.pl'])

/** Returns Perl source that defines these constants. */
export function perlConstants(constants: Readonly<Record<string, number | undefined>>): string {
  return Object.entries(constants)
    .map(([name, value]) => `sub ${name}() { ${value} }\n`)
    .join('')
}
