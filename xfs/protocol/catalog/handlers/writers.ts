import type { Place } from '../messages.ts'
import { WRITING_MS } from '../mount-sessions.ts'
import { posixError } from '../posix.ts'
import type { CatalogState } from './state.ts'

/**
 * Mounts report the files that they have open for writing. Whatever takes a file's contents away in the belief that it
 * is finished, which is freeing, expiry and a move, leaves those alone. Removing or replacing a file by name does not.
 */

/** Every command scans the reports. */
const REPORTS_COUNT_MAX = 1_024

/** Replaces a mount's report. Throws `EAGAIN` if too many mounts have one. */
export function reportWriting(state: CatalogState, mount: string, by: number, inodes: readonly number[]): void {
  const { writers } = state.rows.mounts
  if (inodes.length === 0) return void writers.delete(mount)
  if (!writers.get(mount) && writers.size >= REPORTS_COUNT_MAX)
    throw posixError('EAGAIN', '', 'too many mounts are writing')
  writers.set(mount, { by, inodes, untilMs: state.atMs + WRITING_MS })
}

/** Returns the files that are open for writing. A report counts only for the files that its member could write. */
export function filesBeingWritten({ rows, tree }: CatalogState): ReadonlySet<number> {
  const reported = [...rows.mounts.writers.entriesFrom('')].flatMap(([, { by, inodes }]) =>
    inodes.filter((inode) => tree.has(inode) && (tree.owns(inode, by) || tree.may('write', inode, by))),
  )
  return new Set(reported)
}

/** Throws `EBUSY` if a path leads to a file that is open for writing. */
export function requireNoWriter(state: CatalogState, place: Place, by: number): void {
  const { inode } = state.tree.findExisting(place, by)
  if (filesBeingWritten(state).has(inode)) throw posixError('EBUSY', place.path, 'it is open for writing')
}
