import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

/**
 * Tells a wrapper's failure from the command's, which an exit status cannot. The file `setup` in the unit's directory
 * holds 0 and is open as descriptor 3 in the wrapper. Its last step (scripts/unpack-environment.sh or
 * scripts/enter-unit.pl) overwrites that with 1, which works on a full disk, and closes it before the command runs.
 *
 * A wrapper also reports signal N as status 128 + N. The command's parent (scripts/watch-exit.pl or scripts/runner.pl)
 * writes 2 if the command exited with such a status by itself.
 */

/** Returns `wrapper` with a prefix that records whether it reaches the command. */
export function watchWrapper(directory: string, wrapper: readonly string[]): string[] {
  const file = join(directory, 'setup')
  writeFileSync(file, '0', { mode: 0o600 })
  const script = 'exec 3<>"$1"; shift; export ROOST_REPORTS_SETUP=1; exec "$@"'
  return ['/bin/sh', '-c', script, 'roost-setup', file, ...wrapper]
}

/** Returns the last message of a wrapper that exited with `code` before the command ran, or else undefined. */
export function readWrapperFailure(directory: string, code: number): string | undefined {
  const read = (name: string): string => readFileSync(join(directory, name), 'utf8').trim()
  try {
    if (read('setup') !== '0') return undefined
    // With a terminal, errors go to stdout.
    const lines = (read('stdout') || read('stderr')).split(/\r?\n/)
    // mount(8) follows its error with an indented hint.
    return lines.findLast((line) => /^\S/.test(line)) ?? `its isolation exited with ${code} and no message`
  } catch {
    // The unit has no wrapper.
    return undefined
  }
}

/** Returns whether a unit has a wrapper that has not reached the command. */
export function isWrapperStarting(directory: string): boolean {
  return readSetup(directory) === '0'
}

/** Returns whether a wrapped command's status above 128 is its own exit code. */
export function hasExitedItself(directory: string): boolean {
  return readSetup(directory) === '2'
}

function readSetup(directory: string): string | undefined {
  try {
    return readFileSync(join(directory, 'setup'), 'utf8')
  } catch {
    // The unit has no wrapper.
    return undefined
  }
}
