import { existsSync, lstatSync } from 'node:fs'
import { join } from 'node:path'
import { writeFileAtomicSync } from '../../../lib/common/disk/index.ts'
import { readSystemFile } from '../../../lib/common/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { ResultEntry } from '../../data/results/index.ts'
import { BOOT_ID, type UnitDirectory } from '../unit-directory.ts'
import type { Sandbox } from './baseline.ts'

/** The empty file that says that everything a unit wrote is on disk (durability.ts). */
export const FLUSHED = 'flushed'
/** The file that says the same of a unit that ended without a daemon. It is empty until a daemon writes its boot id into it. */
const SYNCED = 'synced'

/** Why a unit that `isDiscarded` has failed and has no results. */
export const DISCARDED_REASON = "it was filling its machine's disk, so its files were deleted"

/**
 * Returns whether a unit's files are being deleted, or have been, to free the owner's disk (disk-reserve/). Its exit
 * record says so, because that can grow on a full disk.
 */
export function isDiscarded({ path }: Pick<Sandbox, 'path'>): boolean {
  return readSystemFile(join(path, 'exit')).includes(DISCARDED_REASON)
}

export function isFlushed({ path }: Sandbox): boolean {
  return existsSync(join(path, FLUSHED))
}

/** Returns whether the machine has restarted without a flush of the unit, so that its files may be truncated. */
export function mayBeTruncated(directory: UnitDirectory): boolean {
  if (isFlushed(directory) || directory.readOrder()?.isFromThisBoot !== false) return false
  return readSystemFile(join(directory.path, SYNCED)) !== BOOT_ID
}

/**
 * Takes over a unit that its shim has synced. Call it before changing any of its files: from then on, they are whole only
 * during this boot, until they are flushed.
 */
export function adoptSynced({ path }: UnitDirectory): void {
  const marker = join(path, SYNCED)
  if (lstatSync(marker, { throwIfNoEntry: false })?.size === 0) writeFileAtomicSync(marker, BOOT_ID)
}

/** Throws if a listed file is missing or is shorter than its entry says. */
export function requireWhole({ work }: Sandbox, entry: ResultEntry): void {
  if (entry.type !== 'file') return
  const bytes = lstatSync(join(work, entry.name), { throwIfNoEntry: false })?.size
  if (bytes === undefined || bytes < entry.bytes) throw damagedResults(`${JSON.stringify(entry.name)} is truncated`)
}

/** Creates the error for a damaged copy. Its code makes readers of every release turn to the unit's backup. */
export function damagedResults(what: string, cause?: unknown): RoostError {
  return new RoostError('UNIT_NOT_FOUND', `the unit's files on its node are damaged, as by a power cut: ${what}`, {
    hint: 'run the job again with `roost rerun JOB`',
    cause,
  })
}
