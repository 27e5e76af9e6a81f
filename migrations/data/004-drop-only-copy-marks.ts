import { globSync, rmSync } from 'node:fs'
import { join } from 'node:path'

/** Removes the marks that protected some backups of results. Every backup now stays until its job's log releases it. */
export function dropOnlyCopyMarks(dataDir: string): void {
  for (const path of globSync('{.,left/*}/plugins/aem/backups/*/*.only', { cwd: dataDir })) rmSync(join(dataDir, path))
}
