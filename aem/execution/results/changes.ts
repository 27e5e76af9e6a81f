import { existsSync, lstatSync, renameSync, rmSync, writeFileSync, type Stats } from 'node:fs'
import { open, readFile, rm } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { mapDiskError, writeFileAtomicSync } from '../../../lib/common/disk/index.ts'
import { NAME_CHARS_MAX } from '../../data/disk/index.ts'
import { diskPath, listNames, parentOf, readTarget, TimeSlice } from '../../data/folders/index.ts'
import {
  ENTRIES_COUNT_MAX,
  EntryList,
  type Base,
  type ResultEntries,
  type ResultEntry,
} from '../../data/results/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { openDirectoryWithin } from './open-within.ts'
import { currentPath } from './merged-elements.ts'
import { readResultsFile, writeResultsFile } from './results-file.ts'

/**
 * Finds what a unit wrote by comparing its sandbox with a baseline of sizes, times, modes and inodes, taken before it
 * started. The baseline and the final list are files in the unit's directory. An empty sandbox needs neither.
 * Amendments to the baseline are lines in a third file, so that a few changes do not cost a whole baseline.
 */

/** Directories that tools maintain for themselves. They differ between units, and are of no use on another machine. */
const CACHES: ReadonlySet<string> = new Set([
  '__pycache__',
  '.cache',
  '.git',
  '.hypothesis',
  '.ipynb_checkpoints',
  '.mypy_cache',
  '.nv',
  '.pytest_cache',
  '.ruff_cache',
  '.tox',
  '.venv',
  '.vscode-server',
])

/** The name and size limit of the baseline inside a checkpoint. */
const CARRIED_NAME = '.roost-baseline'
const CARRIED_BYTES_MAX = 128 * 1024 ** 2

const [BASELINE, AMENDMENTS] = ['baseline', 'baseline-amendments']
/** How much of a baseline is encoded before it is written. */
const PIECE_CHARS = 64 * 1024

/** The resolution of file times on Linux, at worst. */
export const CLOCK_TICK_MS = 10

export type Stamp = readonly [bytes: number, mtimeMs: number, mode: number, inode: number, target?: string]
const TIME_AT = 1
/** The position of the inode in a stamp. It is 0 if the file has moved to another node. */
const INODE_AT = 3
export type Sandbox = Pick<UnitDirectory, 'path' | 'work'>

/** Without `isPresent`, an amendment applies only to a name that the baseline has. */
export type Amendment = readonly [name: string, stamp: Stamp, isPresent?: boolean]

/** The part of a `Map` that a comparison uses. It deletes each name that it finds, and then lists the rest. */
export interface Baseline extends Iterable<[string, Stamp]> {
  get(name: string): Stamp | undefined
  delete(name: string): unknown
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
}

/** Returns whether a path component names a cache. Case is ignored, as it is on some of the receiving file systems. */
export function isCache(part: string): boolean {
  return CACHES.has(part.toLowerCase())
}

/** Returns whether a path is below a cache, and is therefore in no baseline. */
export function isInCache(name: string): boolean {
  return parentOf(name).split('/').some(isCache)
}

/** Records the state of a sandbox whose inputs are in place. */
export function recordBaseline(sandbox: Sandbox): Promise<void> {
  return storeBaseline(sandbox, stampsIn(sandbox.work))
}

function* stampsIn(work: string): Generator<Amendment, void, void> {
  for (const found of walk(work, WHOLE)) if (!('problem' in found)) yield [found.name, stampOf(found)]
}

/** Replaces a sandbox's baseline with these stamps. */
export async function storeBaseline(sandbox: Sandbox, stamps: Iterable<Amendment>): Promise<void> {
  removeBaseline(sandbox)
  const [file, partial] = [join(sandbox.path, BASELINE), join(sandbox.path, `${BASELINE}.part`)]
  const count = await writeStamps(partial, stamps, 'w', (json, at) => (at === 0 ? '[' : ',') + json)
  if (count === 0) return
  writePiece(partial, ']', 'a')
  renameSync(partial, file)
}

/** Updates the baseline for inputs that were written or removed since, without rewriting it. Returns their number. */
export function amendBaseline({ path }: Sandbox, amendments: Iterable<Amendment>): Promise<number> {
  return writeStamps(join(path, AMENDMENTS), amendments, 'a', (json) => `${json}\n`)
}

/** Writes stamps in pieces, and returns their number. Without any, it creates no file. */
async function writeStamps(
  file: string,
  stamps: Iterable<Amendment>,
  firstFlag: 'w' | 'a',
  frame: (json: string, at: number) => string,
): Promise<number> {
  const slice = new TimeSlice()
  let [piece, flag, count, isRecent] = ['', firstFlag, 0, false]
  const flush = (): void => {
    writePiece(file, piece, flag)
    ;[piece, flag] = ['', 'a']
  }
  for (const row of stamps) {
    const [, stamp] = row
    piece += frame(JSON.stringify(row), count)
    count += 1
    isRecent ||= !isDirectory(stamp) && Math.abs(Date.now() - stamp[TIME_AT]) < CLOCK_TICK_MS
    if (piece.length >= PIECE_CHARS) flush()
    if (slice.isOver) await slice.next()
  }
  if (piece !== '') flush()
  // A write within the same tick would leave the file's time unchanged.
  if (isRecent) await setTimeout(CLOCK_TICK_MS)
  return count
}

function writePiece(file: string, piece: string, flag: 'w' | 'a'): void {
  try {
    writeFileSync(file, piece, { flag, mode: 0o600 })
  } catch (thrown) {
    throw mapDiskError(thrown, file)
  }
}

async function loadBaseline(path: string): Promise<Map<string, Stamp>> {
  const stamps = new Map(await load<[string, Stamp][]>(join(path, BASELINE)))
  const lines = (await readIfPresent(join(path, AMENDMENTS)))?.split('\n').slice(0, -1) ?? []
  for (const line of lines) {
    const [name, stamp, isPresent = stamps.has(name)] = JSON.parse(line) as Amendment
    if (isPresent) stamps.set(name, stamp)
    else stamps.delete(name)
  }
  return stamps
}

/** Moves a baseline along with the files that it describes. The unit that loses it must be sealed. */
export function moveBaseline(from: Sandbox, to: Sandbox): void {
  for (const name of [AMENDMENTS, BASELINE])
    if (existsSync(join(from.path, name))) renameSync(join(from.path, name), join(to.path, name))
}

export function removeBaseline({ path }: Sandbox): void {
  for (const name of [BASELINE, AMENDMENTS]) rmSync(join(path, name), { force: true })
}

/** Stores the changes of a sandbox that holds nothing else. */
export function storeResults({ path }: Sandbox, entries: readonly ResultEntry[]): void {
  if (entries.length > 0) writeResultsFile(join(path, 'results'), entries)
}

/** Stores and returns the changes of a unit that has ended. Afterwards, its unchanged inputs may be removed. */
export async function sealResults(sandbox: Sandbox, options?: ScanOptions): Promise<ResultEntries> {
  const [baseline, results] = [join(sandbox.path, BASELINE), join(sandbox.path, 'results')]
  const { entries, removedDirectories } = await differenceOf(sandbox, options)
  if (!existsSync(baseline) || existsSync(results)) return entries
  if (removedDirectories.length > 0) store(join(sandbox.path, 'removed-directories'), removedDirectories)
  writeResultsFile(results, entries)
  return entries
}

/** Returns whether a unit started with files that `sealResults` has to tell from its results. */
export function hasBaseline({ path }: Sandbox): boolean {
  return existsSync(join(path, BASELINE))
}

/** Frees the space that the baseline of a sealed unit takes. */
export function discardBaseline(sandbox: Sandbox): void {
  if (existsSync(join(sandbox.path, 'results'))) removeBaseline(sandbox)
}

/** Puts the baseline into the sandbox while `pack` runs, so that a checkpoint still tells inputs from results. */
export async function withBaselineInside<Result>(
  { path, work }: Sandbox,
  pack: () => Promise<Result>,
): Promise<Result> {
  const stamps = await loadBaseline(path)
  const carried = join(work, CARRIED_NAME)
  await rm(carried, { force: true })
  const file = await open(carried, 'wx')
  try {
    // tar runs as the unit's user.
    await file.chmod(0o644)
    await file.writeFile(JSON.stringify([...stamps]))
    return await pack()
  } finally {
    await file.close()
    await rm(carried, { force: true })
  }
}

/** Takes the baseline out of a restored sandbox. Without one, all of its files count as results. */
export async function restoreBaseline({ path, work }: Sandbox): Promise<void> {
  const carried = join(work, CARRIED_NAME)
  const stats = lstatSync(carried, { throwIfNoEntry: false })
  if (!stats?.isFile() || stats.size > CARRIED_BYTES_MAX) return
  const stamps = (await load<[string, Stamp][]>(carried)) ?? []
  rmSync(carried)
  store(
    join(path, BASELINE),
    stamps.map(([name, stamp]) => [name, stamp.with(INODE_AT, 0)]),
  )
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
  { baseline, observer }: ScanOptions = {},
): Promise<Difference> {
  const sealed = async (): Promise<Difference | undefined> => {
    const entries = await readResultsFile(join(path, 'results'))
    return entries && { entries, removedDirectories: (await load<string[]>(join(path, 'removed-directories'))) ?? [] }
  }
  const known = await sealed()
  if (known) return known
  const unseen = baseline ?? (await loadBaseline(path))
  const entries = await compare(work, WHOLE, unseen, observer)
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
  return [...(await compare(root, { start, prunes }, new Map()))]
}

/** Shows an observer everything below a directory of `root`, including the contents of caches. */
export async function visitAll(root: string, start: string, observer: Pick<ScanObserver, 'see'>): Promise<void> {
  const slice = new TimeSlice()
  for (const visit of walk(root, { start, prunes: () => false })) {
    observer.see(visit)
    if (slice.isOver) await slice.next()
  }
}

/** The part of a tree that a walk visits. */
interface Scope {
  readonly start: string
  readonly prunes: (name: string) => boolean
}

const WHOLE: Scope = { start: '', prunes: (name) => isCache(name.slice(name.lastIndexOf('/') + 1)) }

/** Lists the changes in a scope, and leaves only the entries that are gone in `baseline`. */
async function compare(
  work: string,
  scope: Scope,
  baseline: Baseline,
  observer?: ScanObserver,
): Promise<ResultEntries> {
  const entries = new EntryList()
  const slice = new TimeSlice()
  for (const found of walk(work, scope)) {
    const { name } = found
    if (entries.length >= ENTRIES_COUNT_MAX)
      return entries.pushAll([skipped('.', `only the first ${ENTRIES_COUNT_MAX} files of a unit can be fetched`)])
    observer?.see(found)
    const entry = 'problem' in found ? skipped(name, found.problem) : changeOf(work, found, baseline.get(name))
    if (entry) entries.push(withValidName(entry))
    baseline.delete(name)
    if (slice.isOver) await slice.next()
  }
  observer?.end()
  for (const [name, stamp] of baseline)
    if (!isDirectory(stamp) && entries.length < ENTRIES_COUNT_MAX) entries.push(deletionOf(name, stamp))
  return entries
}

export function deletionOf(name: string, before: Stamp): ResultEntry {
  return { type: 'deleted', name, base: baseOf(before) }
}

export function changeOf(work: string, found: Found, before: Stamp | undefined): ResultEntry | undefined {
  const { name, stats, target, isPruned } = found
  const mode = stats.mode & 0o777
  if (isPruned && stats.isDirectory()) return { type: 'cache', name }
  if (stats.isDirectory()) return before && isDirectory(before) ? undefined : { type: 'directory', name, mode }
  if (before && stampOf(found).every((value, at) => value === before[at] || (at === INODE_AT && before[at] === 0)))
    return undefined
  const base = before && !isDirectory(before) && { base: baseOf(before) }
  if (stats.isFile()) return { type: 'file', name, bytes: stats.size, mode, mtimeMs: stats.mtimeMs, ...base }
  if (target === undefined) return { type: 'skipped', name, reason: 'it is not a regular file', isError: false }
  // `ln -s "$PWD/a" b` must still work once the files have left the sandbox.
  const current = currentPath(target, work)
  const portable = `${current}/`.startsWith(`${work}/`) ? relative(dirname(join(work, name)), current) || '.' : target
  return { type: 'link', name, target: portable, ...base }
}

export interface Found {
  readonly name: string
  readonly stats: Stats
  readonly target: string | undefined
  readonly isPruned: boolean
}

export type Visit = Found | { readonly name: string; readonly problem: string }

/** Yields the entries in a scope without following links. */
function* walk(root: string, { start, prunes }: Scope): Generator<Visit, void, void> {
  const directories = [start]
  for (const directory of directories)
    try {
      using opened = openDirectoryWithin(root, directory)
      for (const part of listNames(opened.path)) {
        const [name, path] = [directory === '' ? part : `${directory}/${part}`, `${opened.path}/${part}`]
        try {
          const stats = lstatSync(diskPath(path))
          const isPruned = prunes(name)
          if (stats.isDirectory() && !isPruned) directories.push(name)
          yield { name, stats, isPruned, target: stats.isSymbolicLink() ? readTarget(path) : undefined }
        } catch (thrown) {
          yield* unreadable(name, thrown)
        }
      }
    } catch (thrown) {
      yield* unreadable(directory || '.', thrown)
    }
}

/** Reports an error, unless the unit has just removed the entry. */
function unreadable(name: string, thrown: unknown): Visit[] {
  const { code } = thrown as NodeJS.ErrnoException
  return code === 'ENOENT' ? [] : [{ name, problem: `it cannot be read (${code})` }]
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

export function stampOf({ stats: { size, mtimeMs, mode, ino }, target }: Found): Stamp {
  return target === undefined ? [size, mtimeMs, mode, ino] : [size, mtimeMs, mode, ino, target]
}

function baseOf([bytes, mtimeMs, , , target]: Stamp): Base {
  return { bytes, mtimeMs, ...(target !== undefined && { target }) }
}

function isDirectory([, , mode]: Stamp): boolean {
  return (mode & 0o170000) === 0o040000
}

function store(file: string, value: unknown): void {
  writeFileAtomicSync(file, JSON.stringify(value), { sync: false })
}

async function load<Value>(file: string): Promise<Value | undefined> {
  const text = await readIfPresent(file)
  return text === undefined ? undefined : (JSON.parse(text) as Value)
}

async function readIfPresent(file: string): Promise<string | undefined> {
  if (!existsSync(file)) return undefined
  // A baseline goes away when its unit is sealed.
  return readFile(file, 'utf8').catch((thrown: NodeJS.ErrnoException) => {
    if (thrown.code === 'ENOENT') return undefined
    throw thrown
  })
}
