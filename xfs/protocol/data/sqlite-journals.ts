import { DATABASE_SUFFIXES } from '../../../overlay/index.ts'
import { NAME_BYTES_MAX, utf8Bytes } from '../catalog/index.ts'

/**
 * SQLite applies a journal to whichever database has its name. A database that is restored therefore needs the journals
 * that it had, and must not meet any others.
 */

/** How much of a name is kept when its file is moved aside. The suffix then still fits. */
const STEM_BYTES_MAX = 220

/** Returns the suffixes of the journals that a file could have if it were a database. */
export function journalSuffixesOf(path: string): string[] {
  const nameBytes = utf8Bytes(path.slice(path.lastIndexOf('/') + 1))
  return DATABASE_SUFFIXES.filter((suffix) => nameBytes > 0 && nameBytes + suffix.length <= NAME_BYTES_MAX)
}

/** Returns the path of the database after which a journal is named, or undefined for any other name. */
export function databaseOfJournal(path: string): string | undefined {
  const database = path.slice(0, path.lastIndexOf('-'))
  return journalSuffixesOf(database).some((suffix) => database + suffix === path) ? database : undefined
}

/** Returns a free path, such as `db-wal.replaced`, at which a journal is kept but not applied. */
export async function asidePathOf(path: string, find: (path: string) => Promise<unknown>): Promise<string> {
  const start = path.lastIndexOf('/') + 1
  const characters = Array.from(path.slice(start))
  while (utf8Bytes(characters.join('')) > STEM_BYTES_MAX) characters.pop()
  const stem = `${path.slice(0, start)}${characters.join('')}.replaced`
  let aside = stem
  for (let count = 2; await find(aside); count++) aside = `${stem}-${count}`
  return aside
}
