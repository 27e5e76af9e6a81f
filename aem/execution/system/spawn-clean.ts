import { spawn } from 'node:child_process'
import { findProgram } from './programs.ts'
import { SCRIPTS } from '../scripts/index.ts'

/** The fallback without Perl. It prefers bash, because dash cannot close descriptors above 9. */
const BY_SHELL = 'for fd in /dev/fd/*; do [ "${fd##*/}" -le 2 ] || eval "exec ${fd##*/}>&-"; done; exec "$@"'

/**
 * Like `spawn`, but the child inherits only its three standard streams. Use it for anything run for a job: LevelDB
 * opens files without `O_CLOEXEC`, so even an isolated unit could otherwise write to the daemon's databases. A missing
 * program exits with 127.
 */
export const spawnClean = ((program: string, words: readonly string[], options: object) => {
  const perl = findProgram('perl')
  if (perl) return spawn(perl, ['-t', '-X', '-e', SCRIPTS['close-descriptors.pl'], '--', program, ...words], options)
  const bash = findProgram('bash')
  // These flags keep bash from running code that the environment names.
  const flags = bash ? ['--norc', '-p'] : []
  return spawn(bash ?? '/bin/sh', [...flags, '-c', BY_SHELL, 'roost', program, ...words], options)
}) as typeof spawn
