import { chmod, readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { AbstractPutOptions, AbstractSublevel } from 'abstract-level'
import type { Level } from 'level'
import { RoostError } from '../../overlay/index.ts'
import { openLevel, SMALL_MEMORY } from './open-database.ts'
import type { RecoveringLevel } from './recovering-level.ts'
import { makePrivateDirectory, mapDiskError, releaseSpareSpace, writeFileAtomic } from '../../lib/common/disk/index.ts'

/** A private section of the database, with ordered string keys and binary values. */
export type Store = AbstractSublevel<Level<string, Uint8Array>, string | Buffer | Uint8Array, string, Uint8Array>

/** The directory that holds all of one daemon's state. */
export interface DataDirectory {
  readonly path: string
  /** The whole database, for libraries that manage their own key prefixes. */
  readonly db: Level<string, Uint8Array>
  /** Returns the database section with this name, which may contain lower-case letters, digits and hyphens. */
  store(name: string): Store
  /** Returns the path of a file in the data directory. */
  file(name: string): string
  /** Creates a private subdirectory if necessary, and returns its path. */
  directory(name: string): Promise<string>
  /** Closes the database and releases the directory's lock. Idempotent. */
  close(): Promise<void>
}

/** Options for `put`, `del` and `batch` that sync the write to disk before it resolves. */
export const DURABLE: AbstractPutOptions<string, Uint8Array> & { readonly sync: true } = { sync: true }

const DATABASE = 'db'
export const PID_FILE = 'daemon.pid'

/**
 * Opens the data directory, creating it if necessary. Sets its mode to 0700, checks that it is writable and locks it.
 * The lock is LevelDB's fcntl lock, which the kernel releases when the process exits, so it cannot go stale.
 *
 * Throws `DIRECTORY_UNWRITABLE`, `DISK_FULL`, `STORE_FAILED`, or `DAEMON_RUNNING` with `data.pid` if that is known.
 */
export async function openDataDirectory(path: string): Promise<DataDirectory> {
  await makePrivateDirectory(path)
  try {
    await chmod(path, 0o700)
    releaseSpareSpace(path)
  } catch (error) {
    throw mapDiskError(error, path)
  }
  const pidFile = join(path, PID_FILE)
  const db = await openDatabase(path, pidFile)
  try {
    // The pid file is only informational. Writing it also checks that the disk is writable.
    await writeFileAtomic(pidFile, `${process.pid}\n`)
  } catch (error) {
    await db.close().catch(() => undefined)
    throw error
  }
  return dataDirectory(path, db)
}

function dataDirectory(path: string, db: RecoveringLevel): DataDirectory {
  const stores = new Map<string, Store>()
  // The database is reopened after a full disk, but its sublevels do not reopen by themselves.
  db.on('open', () => stores.forEach((store) => void store.open().catch(() => undefined)))
  let closing: Promise<void> | undefined
  return {
    path,
    db,
    store: (name) => {
      let store = stores.get(name)
      if (store === undefined) {
        store = db.sublevel<string, Uint8Array>(checkedName(name), { valueEncoding: 'view' })
        stores.set(name, store)
      }
      return store
    },
    file: (name) => join(path, name),
    directory: async (name) => {
      const directory = join(path, name)
      await makePrivateDirectory(directory)
      return directory
    },
    close: () => (closing ??= closeAll(path, db)),
  }
}

async function openDatabase(path: string, pidFile: string): Promise<RecoveringLevel> {
  const location = join(path, DATABASE)
  try {
    return await openLevel(location, SMALL_MEMORY)
  } catch (error) {
    if (isLocked(error)) throw await daemonRunning(path, pidFile)
    throw mapDiskError(error, path)
  }
}

async function closeAll(path: string, db: RecoveringLevel): Promise<void> {
  try {
    await rm(join(path, PID_FILE), { force: true })
    await db.end()
  } catch (error) {
    throw mapDiskError(error, path)
  }
}

function isLocked(error: unknown): boolean {
  const cause = error instanceof Error ? (error.cause as { readonly code?: unknown } | undefined) : undefined
  return cause?.code === 'LEVEL_LOCKED'
}

async function daemonRunning(path: string, pidFile: string): Promise<RoostError> {
  const written = Number.parseInt(await readFile(pidFile, 'utf8').catch(() => ''), 10)
  const pid = written > 0 && isAlive(written) ? written : undefined
  const lockOwner = pid === undefined ? 'another daemon' : `another daemon (process ${pid})`
  return new RoostError('DAEMON_RUNNING', `${lockOwner} is using the data directory ${path}`, {
    data: { path, ...(pid !== undefined && { pid }) },
    hint: 'inspect it with `roost status`, stop it with `roost down`, or choose another directory with --data',
  })
}

/**
 * Checks that a process exists. The pid file may still name a killed daemon if the new one has not overwritten it yet.
 */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

function checkedName(name: string): string {
  if (!/^[a-z][a-z0-9-]{0,63}$/.test(name)) throw new RoostError('INTERNAL', `invalid store name: ${name}`)
  return name
}
