import { existsSync, readFileSync } from 'node:fs'
import { readdir, rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { DataDirectory } from './data-directory.ts'
import { makePrivateDirectory, mapDiskError, writeFileAtomic } from '../../lib/common/disk/index.ts'
import { SCOPED_TOKENS_NAME } from './names.ts'

/** Names the grid whose state is in the data directory. It exists only from `roost leave` until the next start. */
const MARKER = 'last-grid'
const FINGERPRINT_CHARS = 16

/** Records which grid the replicas, jobs and files in a data directory belong to, before its credentials are removed. */
export function markGridState(dataDir: string, fingerprint: string): Promise<void> {
  return writeFileAtomic(join(dataDir, MARKER), fingerprint)
}

/**
 * Moves the state of a grid that this node has left to `left/`, and restores any state of the grid that it enters.
 * Otherwise its job log would wait for the old grid's replicas, and the new grid would see the old one's volumes.
 * If it is interrupted, the next call completes it.
 */
export async function switchGridState(data: DataDirectory, fingerprint: string): Promise<void> {
  const marker = data.file(MARKER)
  if (!existsSync(marker)) return
  const archiveOf = (grid: string): string => join(data.path, 'left', `state-${grid.slice(0, FINGERPRINT_CHARS)}`)
  try {
    const former = readFileSync(marker, 'utf8')
    if (former !== fingerprint) {
      await moveState(data.path, archiveOf(former))
      await data.store('applications').clear()
      await markGridState(data.path, fingerprint)
    }
    await moveState(archiveOf(fingerprint), data.path)
    await rm(marker)
  } catch (error) {
    throw mapDiskError(error, data.path)
  }
}

/** Moves replica groups, API tokens and plugins' subdirectories. A plugin's top-level files are the owner's settings. */
async function moveState(from: string, to: string): Promise<void> {
  const paths = ['groups', 'dissolved', SCOPED_TOKENS_NAME].filter((name) => existsSync(join(from, name)))
  for (const plugin of await subdirectories(from, 'plugins')) paths.push(...(await subdirectories(from, plugin)))
  for (const path of paths) {
    await makePrivateDirectory(dirname(join(to, path)))
    await rename(join(from, path), join(to, path))
  }
}

/** Lists the directories in `path`, relative to `root`. */
async function subdirectories(root: string, path: string): Promise<string[]> {
  if (!existsSync(join(root, path))) return []
  const entries = await readdir(join(root, path), { withFileTypes: true })
  return entries.filter((entry) => entry.isDirectory()).map(({ name }) => join(path, name))
}
