import { asRoostError } from '../../../overlay/index.ts'
import type { Entry, TrashEntry } from '../catalog/index.ts'
import { belongsTo } from './deletions.ts'
import { asidePathOf, journalSuffixesOf } from './sqlite-journals.ts'
import type { VolumeSession } from './volume-session.ts'

/** Gives a file that has come back from the trash the SQLite journals that it had, and no others. */

type Session = Pick<VolumeSession, 'query' | 'execute'>

export interface RestoredFile {
  readonly entry: TrashEntry
  /** Where the file is now. */
  readonly path: string
  /** Where the file that was in its way is now. */
  readonly aside: string | undefined
}

/** Returns the deleted journal that a version of a database needs. Both lists have one path's entries, newest first. */
export function journalOf(
  database: TrashEntry,
  versions: readonly TrashEntry[],
  journals: readonly TrashEntry[],
): TrashEntry | undefined {
  const isLast = database.currentType === undefined && versions[0] === database
  const journal = journals.find(({ version = 0 }) => isLast || version < database.id)
  return journal?.database !== undefined && belongsTo(journal, database) ? journal : undefined
}

/**
 * Moves aside the live journals that were written for a later database. They follow that database if it has been moved
 * aside, so that it keeps its commits. Yields each journal's path with its new one, or with the code of a failure.
 */
export async function* moveLaterJournals(
  volume: Session,
  { entry, path, aside }: RestoredFile,
): AsyncGenerator<{ path: string; to: string } | { path: string; code: string }, void, void> {
  const find = (one: string): Promise<Entry | undefined> => findEntry(volume, one)
  for (const suffix of journalSuffixesOf(path)) {
    const from = path + suffix
    const journal = await find(from)
    if (journal?.type !== 'file') continue
    if (path === entry.path && isOlder(journal, entry)) continue
    const to = aside !== undefined && !(await find(aside + suffix)) ? aside + suffix : await asidePathOf(from, find)
    yield await volume.execute('entry', { type: 'rename', from: { path: from }, to: { path: to } }).then(
      () => ({ path: from, to }),
      (thrown: unknown) => {
        const { code } = asRoostError(thrown)
        if (code !== 'EACCES' && code !== 'EPERM') throw thrown
        return { path: from, code }
      },
    )
  }
}

/** Reports whether a live journal has not changed since a database went to the trash, and so belongs to it. */
export function isOlder({ version, changedMs }: Entry, database: TrashEntry): boolean {
  return version < database.id && changedMs <= database.atMs
}

export async function findEntry(volume: Session, path: string): Promise<Entry | undefined> {
  try {
    return (await volume.query('entry', { type: 'look', place: { path }, isLink: true })).entry
  } catch (thrown) {
    if (['ENOENT', 'ENOTDIR', 'ENAMETOOLONG'].includes(asRoostError(thrown).code)) return undefined
    throw thrown
  }
}
