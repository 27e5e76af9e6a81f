import { join } from 'node:path'
import { isExecutable } from '../system/index.ts'
import type { BatchSystem } from './batch-system.ts'
import { BATCH_SYSTEMS } from './systems/index.ts'

/**
 * Detects the batch system on the PATH. Slurm is checked first, because it ships wrappers named after other systems'
 * commands.
 */
export function recogniseBatchSystem(path = process.env['PATH'] ?? ''): BatchSystem | undefined {
  return Object.values(BATCH_SYSTEMS).find(({ mark }) => isOnPath(mark, path))
}

export function isOnPath(program: string, path = process.env['PATH'] ?? ''): boolean {
  return path.split(':').some((directory) => directory !== '' && isExecutable(join(directory, program)))
}
