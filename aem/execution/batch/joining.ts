import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import type { RunningUnit } from '../exec/index.ts'
import type { BatchQueue } from './batch-queue.ts'
import type { BatchUnit } from './batch-unit.ts'
import { HOST } from './script.ts'

/**
 * Returns what `roost exec` needs to enter a unit on its batch host. Throws `CONFLICT` if the batch system cannot do
 * that.
 */
export function joinable(
  { order, directory }: BatchUnit,
  env: RunningUnit['env'],
  { name, join: joining, environment }: BatchQueue,
): RunningUnit {
  const [, , id] = readFileSync(join(directory!.path, HOST), 'utf8').trim().split(' ')
  if (joining === undefined || id === undefined)
    throw new RoostError('CONFLICT', `cannot run a command inside a ${name} job`, {
      hint: 'use `roost logs -f` to follow its output',
    })
  const remoteAccess = { before: joining.before.bind(joining, id), env: environment }
  return { order, directory: directory!, cgroup: undefined, confinement: undefined, env, remoteAccess }
}
