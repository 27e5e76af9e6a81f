import { homedir } from 'node:os'
import { dirname, isAbsolute, join } from 'node:path'
import type { Context } from './contexts.ts'
import type { Environment } from './paths.ts'

/** Returns the directory in which clients keep a user's state. In a dev grid, `roost dev down` removes it. */
export function stateDirOf(env: Environment, context: Context | undefined): string {
  return join(dirname(lastFile(env, context)), env['ROOST_DEV_DIR'] && !context ? 'user/state' : '')
}

/** Returns a directory for a job's state. Its home directory may be the user's own, or part of its results. */
export function jobStateDir(env: Environment): string {
  return join(env['ROOST_TMPDIR'] || env['TMPDIR'] || '/tmp', `roost-${env['ROOST_UNIT']?.slice(16)}`)
}

/** Returns the path of the `@last` file: in the dev grid if one is selected, otherwise in the XDG state directory. */
export function lastFile(env: Environment, context: Context | undefined): string {
  if (env['ROOST_SUBMITS_AS']) return join(jobStateDir(env), 'last.json')
  if (env['ROOST_DEV_DIR'] && !context) return join(env['ROOST_DEV_DIR'], 'last.json')
  const stateHome = env['XDG_STATE_HOME']
  const home = stateHome && isAbsolute(stateHome) ? stateHome : join(env['HOME'] || homedir(), '.local', 'state')
  return join(home, 'roost', context?.id ? `contexts/${context.id}` : '', 'last.json')
}
