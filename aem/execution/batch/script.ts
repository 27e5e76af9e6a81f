import { submittedIdOf, type UnitOrder } from '../../protocol/index.ts'
import { quoted } from '../system/index.ts'
import { OUTPUT, SCRIPT, type BatchUnit } from './batch-unit.ts'
import { shimArguments, type ShimOptions } from '../shim/index.ts'
import { SCRIPTS } from '../scripts/index.ts'

/** Says where the unit runs: host, process, and the id of the batch job where that can be joined. */
export const HOST = 'host'

/**
 * What a batch system runs for a unit: the same shim as on a node's own machine, in the same directory, which the hosts of the cluster see, too. Signals
 * do not reach that far, so beside the shim somebody looks every second for the daemon's wishes (wishes.ts).
 *
 * Whoever makes `host` decides that this batch job is the unit's; another one, from a submission that seemed to have failed, ends at once. And
 * while `claim` can still be taken away from the shim, a unit can be given up for good, whether the batch system hears of it or not.
 */
export interface ScriptOptions extends ShimOptions {
  readonly order: UnitOrder
  /** Has the id by which other programs join the batch job. */
  readonly idVariable: string | undefined
  readonly cwd: string
  readonly env: Readonly<Record<string, string>>
}

export function batchScript({ order, idVariable, cwd, env, ...shim }: ScriptOptions): string {
  // A shell does not let every name be set; `command` makes that an error like others, and not the end.
  const variables = Object.entries(env).map(([name, value]) => `command export ${name}=${quoted(value)} 2>/dev/null`)
  return `#!/bin/sh
# Unit ${order.unitId}, run by roost.
set -C
echo "$(uname -n) $$${idVariable ? ` $${idVariable}` : ''}" >${quoted(`${shim.dir}/${HOST}`)} || exit
set +C
cd ${quoted(cwd)} || exit
setsid /bin/sh -c ${quoted(HEED)} roost-heed ${quoted(shim.dir)} $$ </dev/null >/dev/null 2>&1 &
outer_path=$PATH
${variables.join('\n')}
PATH=$outer_path
exec /bin/sh ${shimArguments(shim).map(quoted).join(' ')}
`
}

/**
 * What each job of an array runs: the script of the unit that has its number. The number itself is then the element's index, as programs expect
 * that know the batch system.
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

const HEED = SCRIPTS['reap.sh'] + SCRIPTS['batch-control.sh']
