import { join } from 'node:path'
import { z } from 'zod'
import type { Host } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import {
  BATCH_SYSTEMS,
  BatchLauncher,
  BatchQueue,
  recogniseBatchSystem,
  type BatchDependencies,
  type BatchSystem,
} from '../execution/index.ts'
import type { NodeIsolation } from './isolation/index.ts'

/** The dependencies that all back ends share. */
export type Dependencies = Pick<
  BatchDependencies,
  | 'fetchInput'
  | 'cipher'
  | 'folders'
  | 'restoreCheckpoint'
  | 'restoreFiles'
  | 'sandboxSource'
  | 'inheritResults'
  | 'files'
  | 'steps'
  | 'modules'
  | 'hostOf'
  | 'coresOf'
  | 'onExit'
>

/** Finds the batch system that `batch` describes. Returns a function that creates its launcher. */
export function prepareBatchBackEnd(
  host: Host,
  isolation: NodeIsolation,
  batch: unknown,
): (dependencies: Dependencies) => BatchLauncher {
  const { self, log, dataDir } = host
  const { system, directory, ...target } = readBatch(batch)
  const queue = new BatchQueue(batchSystem(system), target)
  const root = directory ?? join(dataDir, 'batch')
  const isolationProblem = `${queue.name} runs all units as the daemon's user, on hosts that the daemon cannot inspect`
  const capabilities = isolation.applyTo({ isolationProblem })
  return (dependencies) => new BatchLauncher({ self, log, queue, gpus: host.gpus, root, capabilities, ...dependencies })
}

const batchSchema = z.strictObject({
  system: z.enum(Object.keys(BATCH_SYSTEMS)).optional(),
  partition: z.string().optional(),
  account: z.string().optional(),
  /** Parent of the unit directories, visible to all cluster hosts. Default: inside the daemon's data directory. */
  directory: z.string().startsWith('/').optional(),
  options: z.array(z.string()).default([]),
})

/** Validates `plugins.aem.batch`. Throws `CONFIG_MALFORMED`. */
export function readBatch(value: unknown): z.infer<typeof batchSchema> {
  const read = batchSchema.safeParse(value)
  if (read.success) return read.data
  const { path, message } = read.error.issues[0]!
  throw new RoostError('CONFIG_MALFORMED', `${['plugins.aem.batch', ...path].join('.')}: ${message}`)
}

function batchSystem(name: string | undefined): BatchSystem {
  const system = name === undefined ? recogniseBatchSystem() : BATCH_SYSTEMS[name]
  if (system) return system
  const known = Object.keys(BATCH_SYSTEMS).join(', ')
  throw new RoostError(
    'CONFIG_MALFORMED',
    `plugins.aem.batch.system: no batch system found on the daemon's PATH; set it to one of ${known}`,
  )
}
