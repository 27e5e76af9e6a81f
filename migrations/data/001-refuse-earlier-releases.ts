import { existsSync, readFileSync } from 'node:fs'
import { rename } from 'node:fs/promises'
import { join } from 'node:path'
import { writeFileAtomic } from '../../lib/common/disk/index.ts'

const NEWER = '{"version":2}\n'

/**
 * Keeps releases 0.2 to 0.4 from starting on migrated data. They know no layout number, but do not start beside a
 * `replacing.json` of a newer version. Their own marks an interrupted restore, which `incomplete.json` does now.
 */
export async function refuseEarlierReleases(dataDir: string): Promise<void> {
  const path = join(dataDir, 'replacing.json')
  if (existsSync(path) && readFileSync(path, 'utf8') !== NEWER) await rename(path, join(dataDir, 'incomplete.json'))
  await writeFileAtomic(path, NEWER)
}
