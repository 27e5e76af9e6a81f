import { spawn } from 'node:child_process'
import { findProgram } from './programs.ts'
import { SCRIPTS } from '../scripts/index.ts'

/** dash knows no descriptor above 9; the systems that have it for their shell have Perl too. */
const BY_SHELL = 'for fd in /dev/fd/*; do [ "${fd##*/}" -le 2 ] || eval "exec ${fd##*/}>&-"; done; exec "$@"'

/**
 * As `spawn`, for whatever runs for a job: the program has its three streams and no other file of the daemon. LevelDB opens its files without `O_CLOEXEC`,
 * and Node.js closes nothing; a unit that inherited them could write into the daemon's databases, whoever it runs as and however little it sees.
 * A program that is not there ends with 127.
 */
export const spawnApart = ((program: string, words: readonly string[], options: object) => {
  const perl = findProgram('perl')
  return perl === undefined
    ? spawn('/bin/sh', ['-c', BY_SHELL, 'roost', program, ...words], options)
    : spawn(perl, ['-t', '-X', '-e', SCRIPTS['close-descriptors.pl'], '--', program, ...words], options)
}) as typeof spawn
