import { DATABASE_SUFFIXES } from '../../../overlay/index.ts'
import { NAME_BYTES_MAX, utf8Bytes } from '../catalog/index.ts'
import { splitPath, type Branch, type Change } from './branch.ts'

const SHARED_MEMORY_SUFFIX = '-shm'
/** SQLite applies these files to whichever database has their name, so one from the other side would corrupt it. */
const LOG_SUFFIXES = DATABASE_SUFFIXES.filter((suffix) => suffix !== SHARED_MEMORY_SUFFIX)

/** A name that merges together with others: the main file's name plus `suffix`. */
export interface SetMember extends Change {
  readonly suffix: string
}

/** A file or link, and the names that its logs would have if it were an SQLite database. The main file is first. */
export interface FileSet {
  readonly path: string
  readonly members: readonly [SetMember, ...SetMember[]]
}

/** Returns the set to which a changed path belongs. */
export function fileSetOf(branch: Branch, changed: string): FileSet {
  const database = LOG_SUFFIXES.map((suffix) => databaseOf(branch, changed, suffix)).find(Boolean)
  const path = database ?? changed
  const main = { ...branch.at(path), suffix: '' }
  const nameBytes = utf8Bytes(splitPath(path)[1])
  const logs = LOG_SUFFIXES.filter((suffix) => isFile(main) && nameBytes + suffix.length <= NAME_BYTES_MAX)
    .map((suffix) => ({ ...branch.at(path + suffix), suffix }))
    .filter((log) => isFile(log) || (!log.base && !log.now))
  return { path, members: [main, ...logs] }
}

/** Reports whether a path is the shared memory of a database with a write-ahead log, which SQLite rebuilds. */
export function isSharedMemory(branch: Branch, path: string): boolean {
  const database = databaseOf(branch, path, SHARED_MEMORY_SUFFIX)
  return database !== undefined && branch.at(`${database}-wal`).now !== undefined
}

function databaseOf(branch: Branch, path: string, suffix: string): string | undefined {
  const database = path.slice(0, -suffix.length)
  const isLog = path.endsWith(suffix) && !database.endsWith('/') && isFile(branch.at(path))
  return isLog && isFile(branch.at(database)) ? database : undefined
}

/** Reports whether a path has a file on one side, and nothing else on the other. */
function isFile({ base, now }: Change): boolean {
  return (base ?? now)?.type === 'file' && (now ?? base)?.type === 'file'
}
