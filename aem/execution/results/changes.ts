import { existsSync, lstatSync, rmSync, appendFileSync, readFileSync, type Stats } from 'node:fs'
import { open, readFile, rm } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { writeFileAtomicSync } from '../../../lib/common/disk/index.ts'
import { NAME_CHARS_MAX } from '../../data/disk/index.ts'
import { diskPath, listNames, readTarget, TimeSlice } from '../../data/folders/index.ts'
import { ENTRIES_COUNT_MAX, type Base, type ResultEntry } from '../../data/results/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { openDirectoryWithin } from './open-within.ts'
import { currentPath } from './merged-elements.ts'

/**
 * Finds what a unit wrote by comparing its sandbox with a baseline of sizes, times, modes and inodes, taken before it
 * started. The baseline and the final list are files in the unit's directory. An empty sandbox needs neither.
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

/** The resolution of file times on Linux, at worst. */
export const CLOCK_TICK_MS = 10

export type Stamp = readonly [bytes: number, mtimeMs: number, mode: number, inode: number, target?: string]
/** The position of the inode in a stamp. It is 0 if the file has moved to another node. */
const INODE_AT = 3
export type Sandbox = Pick<UnitDirectory, 'path' | 'work'>

/** Returns whether a path component names a cache. Case is ignored, as it is on some of the receiving file systems. */
export function isCache(part: string): boolean {
  return CACHES.has(part.toLowerCase())
}

/** Records the state of a sandbox whose inputs are in place. */
export async function recordBaseline({ path, work }: Sandbox): Promise<void> {
  const stamps: [string, Stamp][] = []
  const slice = new TimeSlice()
  let isRecent = false
  for (const found of walk(work, WHOLE)) {
    if ('problem' in found) continue
    stamps.push([found.name, stampOf(found)])
    isRecent ||= found.stats.isFile() && Math.abs(Date.now() - found.stats.mtimeMs) < CLOCK_TICK_MS
    if (slice.isOver) await slice.next()
  }
  if (stamps.length > 0) store(join(path, 'baseline'), stamps)
  // A write within the same tick would leave the file's time unchanged.
  if (isRecent) await setTimeout(CLOCK_TICK_MS)
}

/** Records the state of a reused sandbox that now has other inputs. */
export async function renewBaseline(sandbox: Sandbox): Promise<void> {
  for (const name of ['baseline', 'baseline-amendments']) rmSync(join(sandbox.path, name), { force: true })
  await recordBaseline(sandbox)
}

/** Updates the baseline for an input that was written again, without rewriting all of it. */
export function amendBaseline({ path }: Sandbox, name: string, stamp: Stamp): void {
  appendFileSync(join(path, 'baseline-amendments'), `${JSON.stringify([name, stamp])}\n`, { mode: 0o600 })
}

function readAmendments(path: string): [string, Stamp][] {
  const file = join(path, 'baseline-amendments')
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : []
  return lines.map((line) => JSON.parse(line) as [string, Stamp])
}

/** Stores the changes of a sandbox that holds nothing else. */
export function storeResults({ path }: Sandbox, entries: readonly ResultEntry[]): void {
  if (entries.length > 0) store(join(path, 'results'), entries)
}

/** Stores and returns the changes of a unit that has ended. Afterwards, its unchanged inputs may be removed. */
export async function sealResults(sandbox: Sandbox): Promise<readonly ResultEntry[]> {
  const [baseline, results] = [join(sandbox.path, 'baseline'), join(sandbox.path, 'results')]
  const { entries, removedDirectories } = await differenceOf(sandbox)
  if (!existsSync(baseline) || existsSync(results)) return entries
  if (removedDirectories.length > 0) store(join(sandbox.path, 'removed-directories'), removedDirectories)
  store(results, entries)
  return entries
}

/** Returns whether a unit started with files that `sealResults` has to tell from its results. */
export function hasBaseline({ path }: Sandbox): boolean {
  return existsSync(join(path, 'baseline'))
}

/** Frees the space that the baseline of a sealed unit takes. */
export function discardBaseline({ path }: Sandbox): void {
  if (existsSync(join(path, 'results'))) rmSync(join(path, 'baseline'), { force: true })
}

/** Puts the baseline into the sandbox while `pack` runs, so that a checkpoint still tells inputs from results. */
export async function withBaselineInside<Result>(
  { path, work }: Sandbox,
  pack: () => Promise<Result>,
): Promise<Result> {
  const stamps = await load(join(path, 'baseline'))
  const carried = join(work, CARRIED_NAME)
  await rm(carried, { force: true })
  const file = await open(carried, 'wx')
  try {
    // tar runs as the unit's user.
    await file.chmod(0o644)
    await file.writeFile(JSON.stringify(stamps ?? []))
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
    join(path, 'baseline'),
    stamps.map(([name, stamp]) => [name, stamp.with(INODE_AT, 0)]),
  )
}

/** Returns what a running or ended unit has created, changed and deleted. Directories precede their contents. */
export async function changesIn(sandbox: Sandbox): Promise<readonly ResultEntry[]> {
  return (await differenceOf(sandbox)).entries
}

interface Difference {
  readonly entries: readonly ResultEntry[]
  /** The input directories that are gone. They are not results, because the owner's may hold files that were not sent. */
  readonly removedDirectories: readonly string[]
}

/** Returns everything in which a sandbox differs from its baseline. */
export async function differenceOf({ path, work }: Sandbox): Promise<Difference> {
  const sealed = async (): Promise<Difference | undefined> => {
    const entries = await load<ResultEntry[]>(join(path, 'results'))
    return entries && { entries, removedDirectories: (await load<string[]>(join(path, 'removed-directories'))) ?? [] }
  }
  const known = await sealed()
  if (known) return known
  const unseen = new Map(await load<[string, Stamp][]>(join(path, 'baseline')))
  for (const [name, stamp] of readAmendments(path)) if (unseen.has(name)) unseen.set(name, stamp)
  const entries = await compare(work, WHOLE, unseen)
  const removedDirectories = [...unseen].filter(([, stamp]) => isDirectory(stamp)).map(([name]) => name)
  // If the unit was sealed during the walk, its inputs may have been taken away.
  return (await sealed()) ?? { entries, removedDirectories }
}

/** Lists everything below a directory of `root`. A pruned directory is listed as a cache, and is not entered. */
export function contentsOf(root: string, start: string, prunes: Scope['prunes'] = () => false): Promise<ResultEntry[]> {
  return compare(root, { start, prunes }, new Map())
}

/** The part of a tree that a walk visits. */
interface Scope {
  readonly start: string
  readonly prunes: (name: string) => boolean
}

const WHOLE: Scope = { start: '', prunes: (name) => isCache(name.slice(name.lastIndexOf('/') + 1)) }

/** Lists the changes in a scope, and leaves only the entries that are gone in `baseline`. */
async function compare(work: string, scope: Scope, baseline: Map<string, Stamp>): Promise<ResultEntry[]> {
  const entries: ResultEntry[] = []
  const slice = new TimeSlice()
  for (const found of walk(work, scope)) {
    const { name } = found
    if (entries.length >= ENTRIES_COUNT_MAX)
      return [...entries, skipped('.', `only the first ${ENTRIES_COUNT_MAX} files of a unit can be fetched`)]
    const entry = 'problem' in found ? skipped(name, found.problem) : changeOf(work, found, baseline.get(name))
    if (entry) entries.push(withValidName(entry))
    baseline.delete(name)
    if (slice.isOver) await slice.next()
  }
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

type Visit = Found | { readonly name: string; readonly problem: string }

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
  return existsSync(file) ? (JSON.parse(await readFile(file, 'utf8')) as Value) : undefined
}
