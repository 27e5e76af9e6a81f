import { join } from 'node:path'
import { mapDiskError, StateFile } from '../../lib/common/disk/index.ts'
import { shape } from '../../overlay/index.ts'
import { refuseEarlierReleases } from './001-refuse-earlier-releases.ts'
import { keepGpusVisible } from './002-keep-gpus-visible.ts'
import { sharePublishedRows } from './003-share-published-rows.ts'
import { dropOnlyCopyMarks } from './004-drop-only-copy-marks.ts'
import { storeCheckpointsAsSnapshots } from './005-store-checkpoints-as-snapshots.ts'

/**
 * Changes the files of a locked data directory, which may be empty. It must have the same result if it is killed at any
 * point and run again, and must resolve only once its changes are on disk.
 */
export type Migration = (dataDir: string) => Promise<void> | void

/** A directory's layout is the number of these that it has had. Only append to this list. */
export const MIGRATIONS: readonly Migration[] = [
  refuseEarlierReleases,
  keepGpusVisible,
  sharePublishedRows,
  dropOnlyCopyMarks,
  storeCheckpointsAsSnapshots,
]

/** Throws `STORE_FAILED` if a newer release has used the directory. It changes nothing. */
export function requireKnownLayout(dataDir: string): void {
  layoutFile(dataDir, MIGRATIONS.length).read()
}

/** Runs the migrations that a directory has not had yet. The caller must hold its lock. */
export async function migrateDataDirectory(
  dataDir: string,
  migrations: readonly Migration[] = MIGRATIONS,
): Promise<void> {
  const first = layoutFile(dataDir, migrations.length).read()?.version ?? 0
  for (const [index, migrate] of migrations.entries()) {
    if (index < first) continue
    const version = index + 1
    try {
      await migrate(dataDir)
    } catch (error) {
      throw mapDiskError(error, dataDir)
    }
    await layoutFile(dataDir, version).write({ version })
  }
}

function layoutFile(dataDir: string, version: number): StateFile<{ readonly version: number }> {
  return new StateFile({
    path: join(dataDir, 'layout.json'),
    version,
    parse: (value) => shape.record({ version: shape.integer(1) })(value, 'layout'),
    onDamage: { type: 'refuse', remedy: 'restore it from a backup, or copy it from a machine with the same release' },
  })
}
