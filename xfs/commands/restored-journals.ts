import { moveJournalAside, type CopyRules, type FileCopier, type TreeEntry } from '../copy/index.ts'
import { databaseOfJournal } from '../protocol/index.ts'

/**
 * Moves aside a live SQLite journal that the snapshot at `root` does not have, because SQLite would undo the restore
 * with it. Leaves it if its database is not the snapshot's, as after a failure.
 */
export async function moveNewerJournal(
  copier: FileCopier,
  { root, path }: { readonly root: string; readonly path: string },
  { isDryRun = false, tally, failures }: Pick<CopyRules, 'isDryRun' | 'tally' | 'failures'>,
): Promise<void> {
  const tree = copier.to
  const find = (one: string): Promise<TreeEntry | undefined> => tree.find(one, { isLink: true })
  const isAsSaved = async (one: string): Promise<boolean> => {
    const [saved, live] = await Promise.all([find(root + one), find(one)])
    if (saved?.type !== 'file' || live?.type !== 'file' || saved.sizeBytes !== live.sizeBytes) return false
    return (await copier.hasSameContents?.(saved, live)) === true
  }
  try {
    const database = databaseOfJournal(path)
    if (database === undefined || (await find(root + database))?.type !== 'file') return
    if ((await find(path))?.type !== 'file' || (await isAsSaved(path))) return
    if (!isDryRun && !(await isAsSaved(database))) return
    await moveJournalAside(tree, path, { isDryRun, tally, failures })
  } catch (thrown) {
    failures.add(tree.describe(path), thrown)
  }
}
