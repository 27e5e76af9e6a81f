import { RoostError } from '../../../overlay/index.ts'
import { NAME_BYTES_MAX, PATH_BYTES_MAX, utf8Bytes, type TrashEntry } from '../catalog/index.ts'
import { asidePathOf } from './sqlite-journals.ts'
import { findEntry } from './undeleted-journals.ts'
import type { VolumeSession } from './volume-session.ts'

/**
 * Vim and Emacs save `f` by renaming it to `f~` and writing a new file. The previous version therefore reaches the trash
 * under the name of the backup, or not at all.
 */

type Session = Pick<VolumeSession, 'name' | 'query' | 'execute'>

/**
 * Returns the deleted backup of a file if that is a later version than `own`, the file's newest entry in the trash.
 * Throws `ENOENT` if the previous version is a backup that still exists.
 */
export async function findLaterBackup(
  volume: Session,
  { path, own }: { readonly path: string; readonly own: TrashEntry | undefined },
  list: (path: string) => Promise<{ readonly entries: readonly TrashEntry[] }>,
): Promise<TrashEntry | undefined> {
  const backup = `${path}~`
  if (utf8Bytes(backup) > PATH_BYTES_MAX || utf8Bytes(backup.slice(backup.lastIndexOf('/') + 1)) > NAME_BYTES_MAX)
    return undefined
  const isLater = (version: number): boolean => !own || version > own.version
  const deleted = (await list(backup)).entries.find((entry) => entry.path === backup)
  const hasDeleted = deleted?.type === 'file' && deleted.id > (own?.id ?? 0) && isLater(deleted.version)
  const live = await findEntry(volume, backup)
  if (!live) return hasDeleted ? deleted : undefined
  if (live.type !== 'file' || !isLater(live.version) || live.changedMs <= (own?.atMs ?? 0)) return undefined
  throw new RoostError('ENOENT', `the previous version of ${volume.name}:${path} is not in the trash`, {
    hint: `an editor seems to have kept it as ${volume.name}:${backup}; choose an earlier version with --list and --id`,
  })
}

/** Gives a restored backup the name of its file. Returns the new path of the file that had that name, if one did. */
export async function renameBackup(volume: Session, path: string): Promise<string | undefined> {
  const rename = (from: string, to: string): Promise<unknown> =>
    volume.execute('entry', { type: 'rename', from: { path: from }, to: { path: to } })
  const aside = (await findEntry(volume, path)) && (await asidePathOf(path, (one) => findEntry(volume, one)))
  if (aside !== undefined) await rename(path, aside)
  try {
    await rename(`${path}~`, path)
  } catch (thrown) {
    if (aside !== undefined) await rename(aside, path)
    throw thrown
  }
  return aside
}
