import { join } from 'node:path'
import { isExecutable } from '../system/index.ts'
import type { BatchSystem } from './batch-system.ts'
import { BATCH_SYSTEMS } from './systems/index.ts'

/** The batch system whose programs are on the PATH. Slurm comes first, since it brings programs that are called like those of others. */
export function recogniseBatchSystem(path = process.env['PATH'] ?? ''): BatchSystem | undefined {
  const directories = path.split(':').filter(Boolean)
  return Object.values(BATCH_SYSTEMS).find(({ mark }) =>
    directories.some((directory) => isExecutable(join(directory, mark))),
  )
}
