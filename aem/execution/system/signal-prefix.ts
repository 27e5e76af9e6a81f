import { spawnSync } from 'node:child_process'
import { findProgram } from './programs.ts'

const PERL_EXEC = String.raw`exec { $ARGV[0] } @ARGV; print STDERR "roost: $ARGV[0]: $!\n"; exit 127`
const ACTIONS = {
  'restore-all': { option: '--default-signal', code: '$SIG{$_} = "DEFAULT" for keys %SIG' },
  'ignore-terminal': { option: '--ignore-signal=INT,QUIT', code: '$SIG{INT} = $SIG{QUIT} = "IGNORE"' },
} as const

const hasSignalOptions = new Map<string, boolean>()

/**
 * Returns a command prefix that changes signal handling, and the directory if one is given. Before coreutils 8.31, as on
 * RHEL 8, env(1) cannot do that, so Perl does.
 */
export function signalPrefix(env: string, action: keyof typeof ACTIONS, cwd?: string): string[] {
  const { option, code } = ACTIONS[action]
  if (!hasSignalOptions.has(env))
    hasSignalOptions.set(env, spawnSync(env, ['--default-signal', 'true'], { stdio: 'ignore' }).status === 0)
  const perl = hasSignalOptions.get(env) ? undefined : findProgram('perl')
  if (perl === undefined) return [env, ...(cwd === undefined ? [] : [`--chdir=${cwd}`]), option]
  const enter = String.raw`$_ = shift; !length or chdir $_ or die "roost: $_: $!\n"`
  return [perl, '-e', `${enter}; ${code}; ${PERL_EXEC}`, '--', cwd ?? '']
}
