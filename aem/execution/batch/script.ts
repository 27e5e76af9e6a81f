import { submittedIdOf, type UnitOrder } from '../../protocol/index.ts'
import { quoted } from '../system/index.ts'
import { OUTPUT, SCRIPT, type BatchUnit } from './batch-unit.ts'
import { shimArguments, type ShimOptions } from '../shim/index.ts'
import { SCRIPTS } from '../scripts/index.ts'
import { exportCommands } from './masked-secrets.ts'

/** The file that records where a unit runs: host name, process id and, if `roost exec` needs it, the batch job id. */
export const HOST = 'host'

/**
 * Options for a unit's wrapper script, which runs the shell shim in the shared unit directory. Signals cannot reach
 * another host, so a second process polls for control requests every second (control-requests.ts).
 *
 * The batch job that creates `host` runs the unit; a duplicate from a retried submission exits at once. Until the shim
 * creates `claim`, the daemon can cancel the unit even if the batch system is unreachable.
 */
interface ScriptOptions extends ShimOptions {
  readonly order: UnitOrder
  /** The environment variable that holds the batch job id for `roost exec`. */
  readonly idVariable: string | undefined
  readonly cwd: string
  /** The commands from `maskSecrets`. */
  readonly exportSecrets?: string
  readonly env: Readonly<Record<string, string>>
}

export function batchScript({ order, idVariable, cwd, env, exportSecrets = '', ...shim }: ScriptOptions): string {
  return `#!/bin/sh
# Unit ${order.unitId}, run by roost.
set -C
echo "$(uname -n) $$${idVariable ? ` $${idVariable}` : ''}" >${quoted(`${shim.dir}/${HOST}`)} || exit
set +C
cd ${quoted(cwd)} || exit
setsid /bin/sh -c ${quoted(CONTROL_SCRIPT)} roost-heed ${quoted(shim.dir)} $$ </dev/null >/dev/null 2>&1 &
outer_path=$PATH
${exportSecrets}${exportCommands(env)}
PATH=$outer_path
exec /bin/sh ${shimArguments(shim).map(quoted).join(' ')}
`
}

/**
 * Builds the script for a batch array. Each task runs the wrapper of its unit, with the task variable set to the
 * element's index, as programs written for that batch system expect.
 */
export function arrayScript(units: readonly BatchUnit[], taskVariable: string): string {
  const cases = units.map(
    ({ order, directory }, index) =>
      `${index + 1}) element=${order.array!.index} directory=${quoted(directory!.path)} ;;`,
  )
  return `#!/bin/sh
# Elements of job ${submittedIdOf(units[0]!.order.jobId)}, run by roost.
case $${taskVariable} in
${cases.join('\n')}
esac
export ${taskVariable}=$element
cd "$directory" && exec ./${SCRIPT} >${OUTPUT} 2>&1
`
}

const CONTROL_SCRIPT = SCRIPTS['reap.sh'] + SCRIPTS['batch-control.sh']
