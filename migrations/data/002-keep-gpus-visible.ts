import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { writeFileAtomic } from '../../lib/common/disk/index.ts'

/**
 * Records `hideGpus: false` as a default of a node that release 0.1 created, whose jobs use GPUs without requesting
 * them. Releases 0.2 to 0.4 marked the directories that they created instead.
 */
export async function keepGpusVisible(dataDir: string): Promise<void> {
  const jobs = join(dataDir, 'plugins', 'aem')
  if (existsSync(join(jobs, 'database')) && !existsSync(join(jobs, 'created-with-format-2')))
    await writeFileAtomic(join(jobs, 'defaults.json'), '{"hideGpus":false}\n')
}
