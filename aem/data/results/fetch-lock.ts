import { hash } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { setTimeout as pause } from 'node:timers/promises'
import { loadSqlite } from '../../../lib/common/index.ts'
import { ignoringErrors } from './journal-file.ts'
import { realPathOf } from './journal.ts'

const POLL_MS = 25
/** How long a fetch waits before it says why. */
const SILENT_MS = 2_000
/** Directories share 256 lock files, so that none has to be removed. */
const NAME_CHARS = 2
const SQLITE_BUSY = 5

/**
 * Waits until no other fetch writes to a directory, or each would take the other's result for the file that it had sent.
 * Node.js has no file locks, so it uses SQLite's, which end with the process. Where they cannot be had, it does not wait.
 */
export async function lockForFetch(
  stateDir: string | undefined,
  directory: string,
  { signal, onWait }: { readonly signal: AbortSignal; readonly onWait: () => void },
): Promise<Disposable> {
  const database = stateDir === undefined ? undefined : ignoringErrors(() => open(stateDir, directory))
  const lock = { [Symbol.dispose]: () => database?.close() }
  try {
    for (let waitedMs = 0; database && isHeldElsewhere(database); waitedMs += POLL_MS) {
      if (waitedMs === SILENT_MS) onWait()
      await pause(POLL_MS, undefined, { signal })
    }
  } catch (thrown) {
    lock[Symbol.dispose]()
    throw thrown
  }
  return lock
}

function open(stateDir: string, directory: string): DatabaseSync {
  mkdirSync(join(stateDir, 'locks'), { recursive: true, mode: 0o700 })
  const name = hash('sha256', realPathOf(directory)).slice(0, NAME_CHARS)
  return new (loadSqlite().DatabaseSync)(join(stateDir, 'locks', name))
}

/** Tries to take the lock. */
function isHeldElsewhere(database: DatabaseSync): boolean {
  try {
    database.exec('PRAGMA journal_mode = OFF; BEGIN IMMEDIATE')
    return false
  } catch (thrown) {
    return (thrown as { readonly errcode?: number }).errcode === SQLITE_BUSY
  }
}
