import { existsSync } from 'node:fs'
import { bashCommand, shellCommand, withBashIfNeeded } from '../../lib/common/shell/index.ts'
import type { UnitOrder } from '../protocol/index.ts'

type Run = UnitOrder['run']

/** Isolated units see it too. */
const HOST_BASH = '/bin/bash'

/** Returns what a unit runs, such that sh gets no code that was written for bash. */
export function runOf({
  run,
  container,
  hasFormerDefaults,
}: Pick<UnitOrder, 'run' | 'container' | 'hasFormerDefaults'>): Run {
  if (hasFormerDefaults) return typeof run === 'string' ? ['/bin/sh', '-c', run] : run
  if (typeof run === 'string') return run
  // A file of the job may be a script without `#!`. Bash runs that itself, whereas execvp(3) gives it to sh.
  const mayBeScript = /^[^/-][^/]*\//.test(run[0] ?? '') && container === undefined && existsSync(HOST_BASH)
  return mayBeScript ? [HOST_BASH, '--norc', '-pc', 'exec "$@"', 'bash', ...run] : withBashIfNeeded(run)
}

/** Returns the program and arguments for a command line or a list. */
export function argumentsOf(run: Run): readonly string[] {
  return typeof run === 'string' ? shellCommand(run) : run
}

/** Does the same as `argumentsOf` for this machine's own system, and saves the start of a shell. */
export function hostArgumentsOf(run: Run): readonly string[] {
  return typeof run === 'string' && existsSync(HOST_BASH) ? bashCommand(HOST_BASH, run) : argumentsOf(run)
}
