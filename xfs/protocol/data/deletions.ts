import { REMOVED_BY_CREATOR, type TrashEntry } from '../catalog/index.ts'

/**
 * Works out which entries of the trash belong to one deletion, so that undoing it restores the state from just before.
 * Programs delete files on purpose all the time, and some do harm if they come back: a rollback journal undoes a commit.
 */

/** Removals with no longer pause between them can be one deletion, such as a loop over `rm`. */
export const PAUSE_MS = 10_000
/** The same for the removals of one process, which may have to wait for an election. */
const STALL_MS = 5 * 60_000
const GIT_LOCK = /\.git\/.*\.lock$/s

/** Returns the latest deletion among `candidates`, which are sorted newest first. `all` also has the earlier versions. */
export function latestDeletion(candidates: readonly TrashEntry[], all: readonly TrashEntry[]): TrashEntry[] {
  const run = latestRun(withoutJournals(candidates).filter((entry) => !isScratch(entry)))
  const starts = directoryStarts(run, all)
  return withoutJournals(run.filter(({ id, path }) => ancestorsOf(path).every((one) => id >= (starts.get(one) ?? 0))))
}

/** Returns the newest entry of each path that one remover has removed. `entries` are sorted as the trash lists them. */
export function removedBy(entries: readonly TrashEntry[], remover: number): TrashEntry[] {
  const own = entries.filter((entry) => entry.remover === remover)
  return own.filter(({ path }, at) => path !== own[at - 1]?.path)
}

/** Leaves out Git's locks, and SQLite's journals unless they were deleted together with their database. */
export function withoutJournals(entries: readonly TrashEntry[]): TrashEntry[] {
  const byPath = new Map(entries.map((entry) => [entry.path, entry]))
  return entries.filter((entry) => {
    if (entry.database === undefined) return entry.type !== 'file' || !GIT_LOCK.test(entry.path)
    const database = byPath.get(entry.database)
    return database !== undefined && belongsTo(entry, database)
  })
}

/** Reports whether a database still needed a journal when it was deleted, as it does after a crash. */
export function belongsTo({ id, path, reason, remover, idleMs }: TrashEntry, database: TrashEntry): boolean {
  if (reason !== 'removed' || remover === REMOVED_BY_CREATOR || database.version > id) return false
  if (id > database.id || (remover !== undefined && remover === database.remover)) return true
  // Replaying a write-ahead log that has been checkpointed changes nothing.
  return !path.endsWith('-journal') || idleMs > PAUSE_MS
}

function isScratch({ remover, idleMs }: TrashEntry): boolean {
  return remover === REMOVED_BY_CREATOR && idleMs < PAUSE_MS
}

/** Goes back until a pause, or until another process's removal that came before one of the files was written. */
function latestRun(entries: readonly TrashEntry[]): TrashEntry[] {
  const run: TrashEntry[] = []
  const removers = new Set<number | undefined>()
  let lastWrite = 0
  for (const entry of entries) {
    const { id, groupMs, remover, version = 0 } = entry
    const isContinued = Boolean(remover) && removers.has(remover)
    const pauseMs = (run.at(-1)?.groupMs ?? groupMs) - groupMs
    const isEarlier = isContinued ? pauseMs > STALL_MS : pauseMs > PAUSE_MS || (remover !== undefined && id < lastWrite)
    // A process that has been seen may have more entries behind this one.
    if (isEarlier) continue
    run.push(entry)
    removers.add(remover)
    lastWrite = Math.max(lastWrite, version)
  }
  return run
}

/** Returns the id from which the contents of each removed directory belong to its deletion. */
function directoryStarts(run: readonly TrashEntry[], all: readonly TrashEntry[]): Map<string, number> {
  const directories = new Map(run.filter(({ type }) => type === 'directory').map((entry) => [entry.path, entry]))
  const firstIds = new Map(run.map(({ remover, id }) => [remover, id]))
  const starts = new Map<string, number>()
  const raise = (path: string, id = 0): void => void starts.set(path, Math.max(id, starts.get(path) ?? 0))
  // A recursive removal has deleted all that was there when it began.
  for (const { path, remover } of run)
    for (const ancestor of ancestorsOf(path))
      if (remover && directories.get(ancestor)?.remover === remover) raise(ancestor, firstIds.get(remover))
  // An earlier directory with the same path had other contents.
  for (const { path, id } of all) if (id < (directories.get(path)?.id ?? 0)) raise(path, id)
  return starts
}

export function ancestorsOf(path: string): string[] {
  return Array.from(path.matchAll(/\//g), ({ index }) => path.slice(0, index))
}
