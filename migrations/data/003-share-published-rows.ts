import { globSync } from 'node:fs'
import { join } from 'node:path'

/** SQLITE_CORRUPT and SQLITE_NOTADB. The monitoring plugin reports such a file, and the daemon runs without it. */
const DAMAGED: readonly unknown[] = [11, 26]

/** Converts published tables to format 2, in which rows can be private. Every member could read those of format 1. */
export async function sharePublishedRows(dataDir: string): Promise<void> {
  for (const path of globSync('{.,left/*}/plugins/monitor/sql/published.sqlite', { cwd: dataDir })) {
    const { DatabaseSync } = await import('node:sqlite')
    using database = new DatabaseSync(join(dataDir, path))
    try {
      if (database.prepare('PRAGMA user_version').get()?.['user_version'] !== 1) continue
      database.exec(`
        BEGIN;
        ALTER TABLE batches ADD COLUMN is_shared DEFAULT 1;
        ALTER TABLE columns ADD COLUMN shared_until_ms;
        UPDATE columns SET shared_until_ms = until_ms;
        PRAGMA user_version = 2;
        COMMIT`)
    } catch (error) {
      if (!DAMAGED.includes((error as { readonly errcode?: number }).errcode)) throw error
    }
  }
}
