import { readdir, rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import type { Log } from '../../overlay/contract/index.ts'

/** The retention of corrupt data that was quarantined for manual recovery. */
export interface QuarantineOptions {
  /**
   * How long quarantined data is kept. A longer time helps the operator notice it, but a replica can take gigabytes.
   */
  readonly keepMs: number
  /** How many of the newest whole databases to keep. For a single group, only the latest corrupt log is kept. */
  readonly databaseCountMax: number
}

export const QUARANTINE_DEFAULTS: QuarantineOptions = { keepMs: 14 * 86_400_000, databaseCountMax: 2 }

/** Returns the path for a quarantined database: the original path plus a timestamp. */
export function quarantinePath(path: string, nowMs: number): string {
  return `${path}${MARK}${nowMs}`
}
const MARK = '.damaged-'

/** Deletes quarantined databases that exceed the age or count limit. Failures are retried on the next call. */
export async function purgeQuarantine(
  path: string,
  { keepMs, databaseCountMax }: QuarantineOptions,
  { nowMs, log }: { readonly nowMs: number; readonly log: Log },
): Promise<void> {
  const prefix = basename(path) + MARK
  const found = (await readdir(dirname(path)).catch((): string[] => []))
    .filter((name) => name.startsWith(prefix) && /^\d{1,15}$/.test(name.slice(prefix.length)))
    .map((name) => ({ aside: join(dirname(path), name), atMs: Number(name.slice(prefix.length)) }))
    .sort((one, other) => other.atMs - one.atMs)
  for (const [place, { aside, atMs }] of found.entries()) {
    if (place < databaseCountMax && nowMs - atMs < keepMs) continue
    try {
      await rm(aside, { recursive: true, force: true })
      log.info({ path: aside, atMs }, 'deleted a quarantined replica database')
    } catch (error) {
      log.warn({ path: aside, error }, 'failed to delete a quarantined replica database')
    }
  }
}
