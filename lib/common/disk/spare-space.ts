import { randomBytes } from 'node:crypto'
import { existsSync, rmSync } from 'node:fs'
import { statfs, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

/**
 * Jobs outlive the daemon, and can fill the disk while it is down. Only a daemon can stop them and get the space back, so a
 * file in the data directory holds enough for one to start.
 */
const NAME = 'spare-space'
const BYTES = 8 * 1024 ** 2

/** Creates the file, unless that would take a noticeable part of the free space. Its contents are random, because a file system may compress. */
export async function holdSpareSpace(dataDir: string): Promise<void> {
  const path = join(dataDir, NAME)
  const { bavail, bsize } = await statfs(dataDir)
  if (bavail * bsize > 10 * BYTES) await writeFile(path, randomBytes(BYTES), { mode: 0o600 })
}

/** Frees the space, for a daemon that is about to start. */
export function releaseSpareSpace(dataDir: string): void {
  const path = join(dataDir, NAME)
  if (existsSync(path)) rmSync(path, { force: true })
}
