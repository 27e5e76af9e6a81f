import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

/** Hashes the names and contents of these files and directory trees. Modification times play no part. */
export function hashFiles(paths: readonly string[]): string {
  const digest = createHash('sha256')
  const add = (path: string): void => {
    const entry = statSync(path, { throwIfNoEntry: false })
    if (entry?.isDirectory()) for (const name of readdirSync(path).toSorted()) add(join(path, name))
    else if (entry?.isFile()) digest.update(`${path}\0${entry.size}\0`).update(readFileSync(path))
  }
  for (const path of paths) add(path)
  return digest.digest('hex')
}

/**
 * Runs `build`, which returns the files it wrote, unless `stampFile` records a finished build with the same `key` whose
 * files are unchanged. Returns the files either way.
 */
export async function buildIfStale(
  stampFile: string,
  key: string,
  build: () => Promise<readonly string[]>,
): Promise<readonly string[]> {
  const [builtKey, builtHash, ...built] = existsSync(stampFile) ? readFileSync(stampFile, 'utf8').split('\n') : []
  if (builtKey === key && builtHash === hashFiles(built)) return built
  rmSync(stampFile, { force: true })
  const files = await build()
  mkdirSync(dirname(stampFile), { recursive: true })
  writeFileSync(stampFile, [key, hashFiles(files), ...files].join('\n'))
  return files
}
