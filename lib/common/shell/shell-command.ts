import { shellWord } from '../../../overlay/index.ts'
import { bashSyntaxIn } from './bash-syntax.ts'

/**
 * A command line that a user wrote runs under bash, because sh misreads some of its syntax silently. The choice is made
 * by sh where the command runs, which may be a container or another host.
 */

const HAS_BASH = 'command -v bash >/dev/null'
/** A shell word that names bash if there is one. */
export const SH_OR_BASH = '"$(command -v bash || echo sh)"'

/** Returns the arguments that run a command line. Without bash, sh runs it, or exits with 127 if it has bash syntax. */
export function shellCommand(code: string): string[] {
  const syntax = bashSyntaxIn(code).join(' ')
  const refusal = `roost: the command has bash syntax (${syntax}), but there is no bash here; install it, or write the command for \`sh -c\``
  const withoutBash = syntax === '' ? 'exec /bin/sh -c -- "$0"' : `echo ${shellWord(refusal)} >&2; exit 127`
  const withBash = bashCommand('bash', '').slice(0, -1).map(shellWord).join(' ')
  return ['/bin/sh', '-c', `${HAS_BASH} && exec ${withBash} "$0"; ${withoutBash}`, code]
}

/**
 * Returns the arguments that run a command line with a known bash. It would read ~/.bashrc if its input is a socket. With
 * `eval`, it stays the parent of the last program, which therefore never leads a process group.
 */
export function bashCommand(bash: string, code: string): string[] {
  return [bash, '--norc', '-c', 'eval "shift; $1"', 'bash', code]
}

/** Makes `sh -c CODE` use bash if the code has bash syntax and there is a bash. Returns other commands unchanged. */
export function withBashIfNeeded(words: readonly string[]): readonly string[] {
  const [program = '', option = '', code = ''] = words
  const isSh = /^(?:(?:\/usr)?\/bin\/)?sh$/.test(program) && /^-[a-z]*c[a-z]*$/.test(option)
  if (!isSh || bashSyntaxIn(code).length === 0) return words
  return [program, '-c', `${HAS_BASH} && exec bash --norc "$@"; exec "$0" "$@"`, ...words]
}
