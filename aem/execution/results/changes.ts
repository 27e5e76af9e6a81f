import { existsSync, lstatSync, statSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { DATABASE_SUFFIXES, mainFileOf } from '../../../overlay/index.ts'
import { NAME_CHARS_MAX } from '../../data/disk/index.ts'
import { diskPath, TimeSlice } from '../../data/folders/index.ts'
import {
  ENTRIES_COUNT_MAX,
  EntryList,
  type Base,
  type ResultEntries,
  type ResultEntry,
} from '../../data/results/index.ts'
import {
  hasBaseline,
  INODE_AT,
  isDirectory,
  isLink,
  loadBaseline,
  loadJson,
  mayBeRewritten,
  stampOf,
  storeJson,
  touchTestOf,
  type Sandbox,
  type Stamp,
} from './baseline.ts'
import { DISCARDED_REASON, isDiscarded, isFlushed } from './damage.ts'
import { currentPath } from './merged-elements.ts'
import { readResultsFile, writeResultsFile } from './results-file.ts'
import { walk, WHOLE, type Found, type Scope, type Visit } from './sandbox-walk.ts'

/**
 * Finds what a unit wrote by comparing its sandbox with its baseline, and stores the final list in the unit's directory.
 * An empty sandbox needs neither.
 */

/** What a comparison needs of a baseline. It marks each name that it finds, and then iterates over the rest. */
export interface Baseline extends Iterable<[string, Stamp]> {
  get(name: string): Stamp | undefined
  markSeen(name: string): void
}

function baselineOf(unseen: Map<string, Stamp>): Baseline {
  const seen = new Map<string, Stamp>()
  return {
    get: (name) => unseen.get(name) ?? seen.get(name),
    markSeen(name) {
      const stamp = unseen.get(name)
      if (stamp) seen.set(name, stamp)
      unseen.delete(name)
    },
    [Symbol.iterator]: () => unseen.entries(),
  }
}

/** Shares the scan for results. */
export interface ScanObserver {
  see(visit: Visit): void
  /** Is called only if the scan has reached every entry outside the caches. */
  end(): void
}

interface ScanOptions {
  /** The same stamps as the stored baseline has, which then need not be read. */
  readonly baseline?: Baseline | undefined
  readonly observer?: ScanObserver | undefined
  readonly isRewritten?: RewriteCheck | undefined
}

/**
 * Says whether a file that matches its stamp has been rewritten, or returns undefined if it does not know the file. Most
 * files should need no promise.
 */
export type RewriteCheck = (found: Found) => boolean | undefined | Promise<boolean>

/** Stores the changes of a sandbox that holds nothing else. */
export function storeResults({ path }: Sandbox, entries: readonly ResultEntry[]): void {
  if (entries.length > 0) writeResultsFile(join(path, 'results'), entries)
}

/** Stores and returns the changes of a unit that has ended. Afterwards, its unchanged inputs may be removed. */
export async function sealResults(sandbox: Sandbox, options?: ScanOptions): Promise<ResultEntries> {
  const results = join(sandbox.path, 'results')
  const { entries, removedDirectories } = await differenceOf(sandbox, options)
  if (!hasBaseline(sandbox) || existsSync(results)) return entries
  if (removedDirectories.length > 0) storeJson(join(sandbox.path, 'removed-directories'), removedDirectories)
  writeResultsFile(results, entries)
  return entries
}

/** Returns what a running or ended unit has created, changed and deleted. Directories precede their contents. */
export async function changesIn(sandbox: Sandbox): Promise<ResultEntries> {
  return (await differenceOf(sandbox)).entries
}

interface Difference {
  readonly entries: ResultEntries
  /** The input directories that are gone. They are not results, because the owner's may hold files that were not sent. */
  readonly removedDirectories: readonly string[]
}

/** Returns everything in which a sandbox differs from its baseline. */
export async function differenceOf(
  { path, work }: Sandbox,
  { baseline, observer, isRewritten }: ScanOptions = {},
): Promise<Difference> {
  const sealed = async (): Promise<Difference | undefined> => {
    // Its inputs must not look deleted, or a fetch would delete the owner's.
    if (isDiscarded({ path })) return { entries: [skipped('.', DISCARDED_REASON)], removedDirectories: [] }
    const list = join(path, 'results')
    // A power cut can empty the list of a flushed unit only if that wrote nothing.
    if (statSync(list, { throwIfNoEntry: false })?.size === 0 && isFlushed({ path, work }))
      return { entries: [], removedDirectories: [] }
    const entries = await readResultsFile(list)
    return (
      entries && { entries, removedDirectories: (await loadJson<string[]>(join(path, 'removed-directories'))) ?? [] }
    )
  }
  const known = await sealed()
  if (known) return known
  const unseen = baseline ?? baselineOf(await loadBaseline(path))
  const isTouched = touchTestOf({ path, work })
  const entries = await compare(work, WHOLE, unseen, {
    observer,
    isRewritten: (found) => isRewritten?.(found) ?? (isTouched(found) && mayBeRewritten(found)),
  })
  const removedDirectories = [...unseen].filter(([, stamp]) => isDirectory(stamp)).map(([name]) => name)
  // If the unit was sealed during the walk, its inputs may have been taken away.
  return (await sealed()) ?? { entries, removedDirectories }
}

/** Lists everything below a directory of `root`. A pruned directory is listed as a cache, and is not entered. */
export async function contentsOf(
  root: string,
  start: string,
  prunes: Scope['prunes'] = () => false,
): Promise<ResultEntry[]> {
  return [...(await compare(root, { start, prunes }, baselineOf(new Map())))]
}

/** Shows an observer everything below a directory of `root`, including the contents of caches. */
export async function visitAll(root: string, start: string, observer: Pick<ScanObserver, 'see'>): Promise<void> {
  const slice = new TimeSlice()
  for (const visit of walk(root, { start, prunes: () => false })) {
    observer.see(visit)
    if (slice.isOver) await slice.next()
  }
}

/** Lists the changes in a scope, and leaves only the entries that are gone in `baseline`. */
async function compare(
  work: string,
  scope: Scope,
  baseline: Baseline,
  { observer, isRewritten }: Omit<ScanOptions, 'baseline'> = {},
): Promise<ResultEntries> {
  const entries = new EntryList()
  const databases = new Set<string>()
  const slice = new TimeSlice()
  for (const found of walk(work, scope)) {
    const { name } = found
    if (entries.length >= ENTRIES_COUNT_MAX)
      return entries.pushAll([skipped('.', `only the first ${ENTRIES_COUNT_MAX} files of a unit can be fetched`)])
    observer?.see(found)
    const entry = 'problem' in found ? skipped(name, found.problem) : changeOf(work, found, baseline.get(name))
    if (entry) entries.push(withValidName(entry))
    else if (!('problem' in found)) {
      const check = isRewritten?.(found)
      if (check && (await check)) entries.push(withValidName(rewriteOf(found, baseline.get(name)!)))
    }
    if (mainFileOf(name) !== name) databases.add(mainFileOf(name))
    baseline.markSeen(name)
    if (slice.isOver) await slice.next()
  }
  observer?.end()
  for (const [name, stamp] of baseline)
    if (!isDirectory(stamp) && entries.length < ENTRIES_COUNT_MAX) entries.push(deletionOf(name, stamp))
  return entries.pushAll(unchangedPartsOf(databases, entries, work, (name) => baseline.get(name)))
}

/**
 * Lists the files of changed databases that are as they were. A database merges as a whole, which takes the base of each part.
 * `databases` are the main files that have a journal or a log.
 */
export function unchangedPartsOf(
  databases: ReadonlySet<string>,
  changes: Iterable<ResultEntry>,
  work: string,
  stampAt: (name: string) => Stamp | undefined,
): ResultEntry[] {
  const changed = new Set<string>()
  for (const { name } of databases.size > 0 ? changes : []) if (databases.has(mainFileOf(name))) changed.add(name)
  const parts = [...new Set([...changed].map(mainFileOf))].flatMap((main) =>
    ['', ...DATABASE_SUFFIXES].map((suffix) => main + suffix),
  )
  return parts.flatMap((name) => {
    const before = changed.has(name) ? undefined : stampAt(name)
    const stats = before && lstatSync(diskPath(join(work, name)), { throwIfNoEntry: false })
    return before && stats?.isFile() ? withValidName(rewriteOf({ name, stats }, before)) : []
  })
}

export function deletionOf(name: string, before: Stamp): ResultEntry {
  return { type: 'deleted', name, base: baseOf(before) }
}

/** Returns the entry of a file that has the size, time and mode that it started with. */
export function rewriteOf({ name, stats }: Pick<Found, 'name' | 'stats'>, before: Stamp): ResultEntry {
  const { size: bytes, mode, mtimeMs } = stats
  return { type: 'file', name, bytes, mode: mode & 0o777, mtimeMs, base: baseOf(before) }
}

export function changeOf(work: string, found: Found, before: Stamp | undefined): ResultEntry | undefined {
  const { name, stats, target, isPruned } = found
  const mode = stats.mode & 0o777
  const base = before && !isDirectory(before) && { base: baseOf(before) }
  if (isPruned && stats.isDirectory()) return { type: 'cache', name }
  if (stats.isDirectory()) return before && isDirectory(before) ? undefined : { type: 'directory', name, mode, ...base }
  if (before && stampOf(found).every((value, at) => value === before[at] || (at === INODE_AT && before[at] === 0)))
    return undefined
  const time = stats.birthtimeMs > 0 && stats.mtimeMs >= stats.birthtimeMs && { hasWorkerTime: true }
  if (stats.isFile()) return { type: 'file', name, bytes: stats.size, mode, mtimeMs: stats.mtimeMs, ...time, ...base }
  if (target === undefined) return { type: 'skipped', name, reason: 'it is not a regular file', isError: false }
  // `ln -s "$PWD/a" b` must still work once the files have left the sandbox.
  const current = currentPath(target, work)
  const portable = `${current}/`.startsWith(`${work}/`) ? relative(dirname(join(work, name)), current) || '.' : target
  return { type: 'link', name, target: portable, ...base }
}

/** Replaces a change that cannot be fetched under its name. Untouched inputs may have any name. */
export function withValidName(entry: ResultEntry): ResultEntry {
  const { name, type } = entry
  if (type === 'cache') return entry
  if (name.length > NAME_CHARS_MAX)
    return skipped(name.slice(0, NAME_CHARS_MAX), `the path exceeds ${NAME_CHARS_MAX} characters`)
  const isValid = name.isWellFormed() && (type !== 'link' || entry.target.isWellFormed())
  return isValid ? entry : skipped(name.toWellFormed(), 'the name is not valid UTF-8')
}

function skipped(name: string, reason: string): ResultEntry {
  return { type: 'skipped', name, reason, isError: true }
}

function baseOf(stamp: Stamp): Base {
  const [bytes, mtimeMs, mode, , content] = stamp
  if (content === undefined) return { bytes, mtimeMs }
  return isLink(stamp)
    ? { bytes, mtimeMs, target: content }
    : { bytes, mtimeMs, content, ...(mode !== 0 && { mode: mode & 0o777 }) }
}
