import { SCRIPTS } from '../scripts/index.ts'

/**
 * Passes a job's environment into an isolated unit. Variables such as LD_PRELOAD, PATH and PERL5OPT would affect the
 * wrappers, which run outside with the daemon's privileges. So they travel under neutral names and are restored inside.
 */

/**
 * The prefix of packed variables, which are numbered from 0. Jobs cannot set `ROOST_` names. The scripts use the same
 * prefix.
 */
const PASSED = 'ROOST_PASSED_'

/** Returns the environment for the wrappers, and a command prefix that restores `env` from it. */
export function packEnvironment(env: Readonly<Record<string, string>>): {
  readonly packed: Record<string, string>
  readonly unpack: readonly string[]
} {
  const entries = Object.entries(env)
  const packed = Object.fromEntries(entries.map(([name, value], index) => [`${PASSED}${index}`, `${name}=${value}`]))
  return {
    packed,
    unpack: ['/bin/sh', '-c', SCRIPTS['unpack-environment.sh'], 'roost-environment', String(entries.length)],
  }
}
