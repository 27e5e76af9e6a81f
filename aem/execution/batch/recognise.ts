import { join } from 'node:path'
import { isExecutable } from '../system/index.ts'
import type { BatchSystem } from './batch-system.ts'
import { BATCH_SYSTEMS } from './systems/index.ts'

/**
 * Detects the batch system on the PATH. Slurm is checked first, because it ships wrappers named after other systems'
 * commands.
 */
export function recogniseBatchSystem(path = process.env['PATH'] ?? ''): BatchSystem | undefined {
  const directories = path.split(':').filter(Boolean)
  return Object.values(BATCH_SYSTEMS).find(({ mark }) =>
    directories.some((directory) => isExecutable(join(directory, mark))),
  )
}
