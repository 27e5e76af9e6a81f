import { existsSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { join } from 'node:path'

/** Returns the absolute paths of a local package's source files. */
export async function listSources(directory: string): Promise<string[]> {
  if (existsSync(join(directory, 'pyvenv.cfg'))) return []
  const files: string[] = []
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name)
    if (/^(\.git|__pycache__|.*\.egg-info)$/.test(entry.name)) continue
    files.push(...(entry.isDirectory() ? await listSources(path) : [path]))
  }
  return files
}
