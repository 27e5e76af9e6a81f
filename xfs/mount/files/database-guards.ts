import { asRoostError, KeyedMutex } from '../../../overlay/index.ts'
import { LOCK_END } from '../../protocol/index.ts'
import { errnoOf, FuseError } from '../fuse/index.ts'
import type { Name, Session } from '../session/index.ts'
import { databaseOf, type Database } from './database-files.ts'
import type { FileTable } from './file-table.ts'
import { retryContended, type LockTable } from './lock-table.ts'
import type { OpenFile } from './open-file.ts'

/** A lock of the mount itself, on a byte that no file reaches. */
const GUARD = { owner: -1n, handle: -1, from: LOCK_END - 1, until: LOCK_END, isFlock: false } as const
/** LMDB already trusts its shared memory when it opens its data, so it waits only for a user that is just leaving. */
const LMDB_WAIT_MS = 2_000
/** SQLite repeats a failed `open` for reading only. Within this time, that fails too. */
const FALLBACK_MS = 1_000

interface Guard {
  readonly isExclusive: boolean
  usersCount: number
}

/**
 * Gives a database with shared memory to one mount at a time. The mount locks the file that takes the commits for as
 * long as the library has it open, so the catalog also refuses the commits of a mount that has lost its turn.
 */
export class DatabaseGuards {
  readonly #session: Session
  readonly #files: FileTable
  readonly #locks: LockTable
  readonly #guards = new Map<OpenFile, Guard>()
  readonly #turns = new KeyedMutex()
  #refused = { id: 0, atMs: -Infinity }

  constructor(session: Session, files: FileTable, locks: LockTable) {
    this.#session = session
    this.#files = files
    this.#locks = locks
  }

  /**
   * Takes this mount's turn if a database library is opening the file, and returns the function that ends it. Throws
   * `EBUSY` after the timeout, or `EAGAIN` at once if there is no `interrupt`.
   */
  async enter(file: OpenFile, isWrite: boolean, interrupt?: () => AbortSignal): Promise<(() => void) | undefined> {
    const { id, name } = file.inode
    if (!name) return undefined
    const database = databaseOf(name.path)
    const locked = this.#openAt({ at: name.at, path: database.locked })
    if (!locked || !this.#locks.rangesOf(locked).some(database.isOwnLock)) return undefined
    if (!isWrite && database.kind === 'LMDB') return undefined
    if (!isWrite && this.#refused.id === id && performance.now() - this.#refused.atMs < FALLBACK_MS)
      throw new FuseError('EBUSY')
    const attempt = (): Promise<void> => this.#turns.run(String(id), () => this.#join(file, isWrite, name.at, database))
    try {
      await retryContended(
        attempt,
        interrupt?.(),
        database.kind === 'LMDB' ? LMDB_WAIT_MS : this.#session.link.timeoutMs,
      )
    } catch (thrown) {
      if (errnoOf(thrown) !== 'EBUSY') throw thrown
      this.#refused = { id, atMs: performance.now() }
      this.#session.log(
        `cannot open ${file.path}: another mount or job has this ${database.kind} database open; close it there first`,
      )
      throw thrown
    }
    this.#files.retain(file)
    return () =>
      void this.#turns
        .run(String(id), () => this.#leave(file, name.at, database))
        .catch((thrown: unknown) => this.#session.log(`cannot unlock ${file.path}: ${asRoostError(thrown).message}`))
        .finally(() => this.#files.release(file))
  }

  async #join(file: OpenFile, isWrite: boolean, at: number, database: Database): Promise<void> {
    const held = this.#guards.get(file)
    if (!held && database.kind === 'SQLite') await this.#requireUnlocked({ at, path: database.sharedMemory })
    if (!held || (isWrite && !held.isExclusive))
      await this.#locks.set(file, { ...GUARD, kind: isWrite ? 'exclusive' : 'shared' })
    try {
      // The previous user may have changed it since the library locked it.
      if (!held) await this.#openAt({ at, path: database.locked })?.refresh()
    } catch (thrown) {
      await this.#locks.release(file, { owner: GUARD.owner })
      throw thrown
    }
    this.#guards.set(file, {
      isExclusive: isWrite || held?.isExclusive === true,
      usersCount: (held?.usersCount ?? 0) + 1,
    })
  }

  async #leave(file: OpenFile, at: number, { locked, sharedMemory }: Database): Promise<void> {
    const guard = this.#guards.get(file)
    if (!guard) return
    guard.usersCount--
    if (guard.usersCount > 0) return
    this.#guards.delete(file)
    for (const path of new Set([locked, sharedMemory])) await this.#openAt({ at, path })?.saveMapped()
    await this.#locks.release(file, { owner: GUARD.owner })
  }

  /** SQLite trusts shared memory that anybody has locked, even a dead mount. */
  async #requireUnlocked(name: Name): Promise<void> {
    const inode = await this.#session.lookup(name)
    if (inode && (await this.#locks.findConflict({ inode }, { ...GUARD, from: 0, kind: 'exclusive' })))
      throw new FuseError('EAGAIN')
  }

  #openAt(name: Name): OpenFile | undefined {
    return this.#files.get(this.#session.cache.named(name)?.id ?? 0)
  }
}
