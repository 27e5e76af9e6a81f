import type { LockedRange } from '../../protocol/index.ts'

/** Recognises the databases whose processes coordinate through a shared mapping, which works only within one kernel. */

/** SQLite locks bytes from this offset on. */
const SQLITE_LOCKS_AT = 2 ** 30

/** The other files of a database, in the directory of the one that takes its commits. */
export interface Database {
  readonly kind: 'SQLite' | 'LMDB'
  /** The file that a program locks first. */
  readonly locked: string
  readonly sharedMemory: string
  /** Tells the library's lock from another program's. */
  isOwnLock(range: LockedRange): boolean
}

/** Returns the database to which a file would belong. It does belong to it if `locked` has the library's lock. */
export function databaseOf(name: string): Database {
  if (name.endsWith('-wal')) {
    const locked = name.slice(0, -'-wal'.length)
    return { kind: 'SQLite', locked, sharedMemory: `${locked}-shm`, isOwnLock: ({ from }) => from >= SQLITE_LOCKS_AT }
  }
  const locked = name === 'data.mdb' ? 'lock.mdb' : `${name}-lock`
  return { kind: 'LMDB', locked, sharedMemory: locked, isOwnLock: ({ from, until }) => from === 0 && until === 1 }
}

/** Reports whether a file holds only a database's shared memory, which its next first user rebuilds. */
export function isSharedMemory(path: string): boolean {
  return /(-shm|-lock|(^|\/)lock\.mdb)$/.test(path)
}
