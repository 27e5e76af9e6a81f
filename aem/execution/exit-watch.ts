import { realpathSync } from 'node:fs'
import { isBelow, SYSTEM_PATHS } from './isolation/index.ts'
import { REPORT_LEFTOVERS } from './leftovers.ts'
import { SCRIPTS } from './scripts/index.ts'
import { perlConstants } from './shim/index.ts'
import { findProgram, systemCall } from './system/index.ts'

/**
 * A wrapper hides from the shim how a command ended, and which processes it left. So the command gets a parent inside the
 * wrapper. Only one in Perl can tell `exit 143` from SIGTERM.
 */

const PRCTL = systemCall('prctl')
const WATCH_EXIT = perlConstants({ SYS_prctl: PRCTL }) + SCRIPTS['watch-exit.pl']
const REPORT_AND_EXIT = REPORT_LEFTOVERS + SCRIPTS['report-orphans.sh']

/** Returns the prefix that watches an isolated command. With `proc`, the view's /proc, it also reports leftover processes. */
export function isolatedWatchPrefix(proc: string | undefined): string[] {
  const report = proc === undefined ? ['', ''] : [REPORT_AND_EXIT, proc]
  const perl = perlWatch()
  if (perl) return [...perl, ...report]
  return proc === undefined ? [] : ['/bin/sh', '-c', SCRIPTS['watch-leftovers.sh'], 'roost-watch', ...report]
}

/** Returns the prefix that watches a command which is not isolated. It runs with the job's variables, such as its locale. */
export function hostWatchPrefix(): string[] {
  const perl = perlWatch()
  return perl ? [findProgram('env') ?? 'env', 'PERL_SKIP_LOCALE_INIT=1', ...perl, '', ''] : []
}

function perlWatch(): string[] | undefined {
  const perl = findSystemPerl()
  return perl === undefined || PRCTL === undefined ? undefined : [perl, '-t', '-e', WATCH_EXIT, '--']
}

/** Returns the path of Perl, if isolated units can see it. */
export function findSystemPerl(): string | undefined {
  const found = findProgram('perl')
  const path = found && realpathSync(found)
  return path && SYSTEM_PATHS.some((directory) => isBelow(path, directory)) ? path : undefined
}
