import { asidePathOf, journalSuffixesOf } from '../protocol/index.ts'
import type { CopyRules } from './copy-rules.ts'
import { displayName } from './raw-names.ts'
import type { Tree } from './tree.ts'

/** SQLite applies a journal to whichever database has its name, so a copy must not leave one beside another database. */

/** Returns the paths of the files that SQLite would take for the journals of a database. */
export async function findJournals(tree: Tree, database: string): Promise<string[]> {
  const paths = journalSuffixesOf(database).map((suffix) => database + suffix)
  const entries = await Promise.all(paths.map((path) => tree.find(path, { isLink: true })))
  return paths.filter((_, at) => entries[at]?.type === 'file')
}

/** Gives a journal a name under which it is not applied, and reports that or the failure. */
export async function moveJournalAside(
  tree: Tree,
  path: string,
  { isDryRun, tally, failures }: Pick<CopyRules, 'isDryRun' | 'tally' | 'failures'>,
): Promise<void> {
  try {
    const aside = await asidePathOf(path, (one) => tree.find(one, { isLink: true }))
    if (!isDryRun) await tree.rename(path, aside)
    const [from, to] = [path, aside].map((one) => displayName(tree.describe(one)))
    tally.warn(
      `${isDryRun ? 'would keep' : 'kept'} ${from} as ${to}, because SQLite would apply it to another database`,
    )
  } catch (thrown) {
    failures.add(tree.describe(path), thrown)
  }
}
