import { closeSync, fstatSync, readSync, type Stats } from 'node:fs'
import { lstat } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { asRoostError, bytesText, RoostError } from '../../../overlay/index.ts'
import {
  chunksOf,
  contentOf,
  cutChunks,
  parentOf,
  sha256Of,
  TimeSlice,
  type Chunk,
  type Entry,
  type FileEntry,
} from '../../data/folders/index.ts'
import type { ResultEntry } from '../../data/results/index.ts'
import { CLOCK_TICK_MS, contentsOf, differenceOf, DISCARDED_REASON, isDiscarded, openWithin } from '../results/index.ts'
import { listHome, shownName } from './home.ts'
import { atOneMoment, statsOf, type Change, type Moment } from './moment.ts'
import type { OpenFiles } from './open-files.ts'

/**
 * Turns what a unit wrote into the entries of a folder snapshot. New and changed entries are below `WRITTEN`, and each
 * deleted input is an empty file below `DELETED`. A temporary home directory is below `TEMPORARY`, which 0.3 ignores.
 *
 * All files are from one moment, although the unit keeps running. A file that it has open for writing, or changes during
 * the read, is sound only if it starts with its earlier version, as a log does. Without an earlier version, it waits one
 * round. The same test applies to the files that a killed unit wrote last, if they have an earlier version. If any file
 * is not sound, the whole earlier capture stays, because a program's files refer to each other. The exception is a file
 * that is still open a round later, such as a database. It keeps its earlier version, or nothing would ever be saved.
 */
export const WRITTEN = 'written'
export const DELETED = 'deleted'
export const TEMPORARY = 'tmp'

/** How many moments of a running unit are tried. Small state files are rewritten often, but quickly. */
const TRIES_COUNT = 6
/** If a program may have saved its state on TERM, a file counts as truncated only below this share of its earlier size. */
const TRUNCATED_SHARE = 0.9

/** How a unit ended that did not exit by itself. */
export interface Kill {
  /** When it last ran. Default: the time of its last write. */
  readonly atMs?: number | undefined
  /** The files written this long before may be incomplete. */
  readonly withinMs: number
  /** Whether a program may have handled the signal, although its shell died of it. */
  readonly mayHaveSaved?: boolean
}

export interface Capture {
  readonly entries: readonly Entry[]
  /** When the capture started, by the file system's clock. */
  readonly atMs: number
  /** The files that the unit was writing, and whose current version was thus left out. */
  readonly unsettled: readonly string[]
}

interface CaptureOptions {
  /** The previous capture, whose chunks are still stored. */
  readonly earlier: Capture | undefined
  /** Absent if the unit has ended. */
  readonly openFiles: Pick<OpenFiles, 'has'> | undefined
  readonly kill?: Kill | undefined
  /** Restricts the capture to these files of the sandbox. */
  readonly only?: ReadonlySet<string> | undefined
  readonly bytesMax: number
  /** Stores a chunk, whose buffer is reused afterwards. */
  readonly write: (chunk: Uint8Array, sha256: string) => Promise<void>
}

type Sandbox = Parameters<typeof differenceOf>[0] & { readonly tmp: string }

export interface CaptureResult extends Capture {
  /** Whether these are the entries of the earlier capture, or none, because of the unsettled files. */
  readonly isStale: boolean
  /** Explains what cannot be saved. */
  readonly skipped: readonly string[]
}

/** The outcome of reading the files of one moment. */
interface Reading {
  readonly entries: readonly Entry[]
  readonly skipped: readonly string[]
  readonly unsettled: readonly Change[]
  /** Whether the entries are what the unit's files were at some moment. */
  readonly isWhole: boolean
}

/** Stores the changed chunks of a sandbox. Throws if the files exceed a limit. */
export async function captureChanges(sandbox: Sandbox, options: CaptureOptions): Promise<CaptureResult> {
  const { earlier, openFiles } = options
  const atMs = Date.now()
  let tooLargeInHome: readonly string[] = []
  const list = async (): Promise<Change[]> => {
    const written = await listChanges(sandbox, options)
    const home = options.only ? undefined : await listHome(sandbox.tmp, options.bytesMax - bytesOf(written))
    tooLargeInHome = home?.skipped ?? []
    return [
      ...written.map((entry) => ({ path: `${WRITTEN}/${entry.name}`, root: sandbox.work, entry })),
      ...(home?.kept ?? []).map((entry) => ({ path: `${TEMPORARY}/${entry.name}`, root: sandbox.tmp, entry })),
    ]
  }
  const reader = new FileReader(options)
  const reading = openFiles ? await readRunning(list, reader) : await reader.readAll(await list())
  if (isDiscarded(sandbox)) throw new RoostError('UNIT_FAILED', DISCARDED_REASON)
  const unsettled = [...new Set(reading.unsettled.map(labelOf))]
  if (!reading.isWhole)
    return { entries: earlier?.entries ?? [], atMs: earlier?.atMs ?? 0, unsettled, isStale: true, skipped: [] }
  return { entries: reading.entries, atMs, unsettled, isStale: false, skipped: [...reading.skipped, ...tooLargeInHome] }
}

async function readRunning(list: () => Promise<Change[]>, reader: FileReader): Promise<Reading> {
  const read = async ({ changes, moved }: Moment): Promise<Reading> =>
    moved.length > 0 ? { entries: [], skipped: [], unsettled: moved, isWhole: false } : reader.readAll(changes)
  let busy: readonly Change[] = []
  for (let triesCount = 1; ; triesCount++) {
    const reading = await atOneMoment(list, busy, read)
    if (reading.isWhole || triesCount === TRIES_COUNT) return reading
    busy = [...busy, ...reading.unsettled]
  }
}

function isInHome({ path }: Change): boolean {
  return path.startsWith(`${TEMPORARY}/`)
}

function labelOf(change: Change): string {
  return isInHome(change) ? shownName(change.entry.name) : change.entry.name
}

function bytesOf(changes: readonly ResultEntry[]): number {
  return changes.reduce((sum, change) => sum + (change.type === 'file' ? change.bytes : 0), 0)
}

async function listChanges(sandbox: Sandbox, { only, bytesMax }: CaptureOptions): Promise<ResultEntry[]> {
  const { entries, removedDirectories } = await differenceOf(sandbox)
  const groups = [removedDirectories.map((name): ResultEntry => ({ type: 'deleted', name })), [...entries]]
  // Caches are not results, but a script needs the repository that it cloned. Only Python's is sure to be rebuilt.
  for (const { type, name } of entries)
    if (type === 'cache' && basename(name) !== '__pycache__') groups.push(await contentsOf(sandbox.work, name))
  const changes = groups.flat().filter(({ name }) => name === '.' || !only || only.has(name))
  for (const change of changes)
    if (change.type === 'skipped' && change.name === '.')
      throw new RoostError('UNIT_FAILED', `the sandbox cannot be listed: ${change.reason}`)
  const bytes = bytesOf(changes)
  if (bytes > bytesMax) throw tooLarge(bytes, bytesMax)
  return changes
}

async function lastWriteMs(changes: readonly Change[]): Promise<number> {
  let lastMs = 0
  for (const { root, entry } of changes) {
    const stats = entry.type === 'file' && (await lstat(join(root, entry.name)).catch(() => undefined))
    if (stats) lastMs = Math.max(lastMs, Math.min(stats.mtimeMs, stats.ctimeMs))
  }
  return lastMs
}

export function tooLarge(bytes: number, bytesMax: number): RoostError {
  const room = `plugins.aem.checkpoints and the lent disk space leave ${bytesText(bytesMax)}`
  return new RoostError('DISK_FULL', `the files take ${bytesText(bytes)}, but ${room}; write scratch files to $TMPDIR`)
}

/** Returns the entry for a change without content, or the reason why it cannot be saved. */
function entryOf(path: string, change: Exclude<ResultEntry, { type: 'file' }>): Entry | string | undefined {
  const common = { path, mode: 0o600, mtimeMs: 0 }
  if (change.type === 'directory') return { ...common, type: 'directory', mode: change.mode }
  if (change.type === 'link') return { ...common, type: 'link', target: change.target }
  if (change.type === 'deleted')
    return { ...common, type: 'file', path: `${DELETED}/${change.name}`, size: 0, chunks: [] }
  return change.type === 'skipped' && change.isError ? change.reason : undefined
}

/** Adds an entry after its parents, unless its path is taken or leads through a file or link. */
function add(tree: Map<string, Entry>, entry: Entry): void {
  if (tree.has(entry.path)) return
  const parent = parentOf(entry.path)
  if (parent !== '') add(tree, { type: 'directory', path: parent, mode: 0o755, mtimeMs: 0 })
  if (parent === '' || tree.get(parent)?.type === 'directory') tree.set(entry.path, entry)
}

class FileReader {
  readonly #options: CaptureOptions
  readonly #earlier = new Map<string, FileEntry>()
  /** The sound versions that earlier tries have read. */
  readonly #read = new Map<string, { readonly entry: FileEntry; readonly ctimeMs: number }>()
  readonly #unsettledBefore: ReadonlySet<string>
  /** The paths that were unsettled in the earlier capture, and are open for writing now. */
  readonly #keptOpen = new Set<string>()
  readonly #stored: Set<string>
  readonly #slice = new TimeSlice()
  /** Files written since then may have been cut short by a kill. */
  #doubtfulFromMs = Infinity

  constructor(options: CaptureOptions) {
    this.#options = options
    for (const entry of options.earlier?.entries ?? []) if (entry.type === 'file') this.#earlier.set(entry.path, entry)
    this.#unsettledBefore = new Set(options.earlier?.unsettled)
    this.#stored = new Set([...this.#earlier.values()].flatMap(({ chunks }) => chunks))
  }

  async readAll(changes: readonly Change[]): Promise<Reading> {
    const { kill, earlier } = this.#options
    if (kill && earlier) this.#doubtfulFromMs = (kill.atMs ?? (await lastWriteMs(changes))) - kill.withinMs
    const tree = new Map<string, Entry>()
    const skipped: string[] = []
    const unsettled: Change[] = []
    for (const change of changes) {
      if (this.#slice.isOver) await this.#slice.next()
      const { path, entry: listed } = change
      const entry = listed.type === 'file' ? await this.#readFile(change, listed) : entryOf(path, listed)
      if (typeof entry === 'object') add(tree, entry)
      else if (entry !== undefined) skipped.push(`${labelOf(change)} (${entry})`)
      else if (listed.type === 'file') unsettled.push(change)
    }
    const passing = unsettled.filter(({ path }) => !this.#keptOpen.has(path))
    for (const { path } of unsettled)
      if (this.#keptOpen.has(path) && this.#earlier.has(path)) add(tree, this.#earlier.get(path)!)
    return { entries: [...tree.values()], skipped, unsettled, isWhole: this.#precedes(tree, passing) }
  }

  /** Returns whether a tree is the state just before the unsettled files were created, which holds if there are none. */
  #precedes(tree: ReadonlyMap<string, Entry>, unsettled: readonly Change[]): boolean {
    if (unsettled.length === 0) return true
    // A missing file is unsettled itself, or was removed in favor of an unsettled one.
    if ([...this.#earlier.keys()].some((path) => !tree.has(path))) return false
    const lastMs = [...tree.values()].reduce((latest, { mtimeMs }) => Math.max(latest, mtimeMs), 0)
    return unsettled.every((change) => {
      const { entry, held } = change
      const createdMs = (held?.stats ?? statsOf(change))?.birthtimeMs ?? 0
      // A file that was created after its listed write has replaced another.
      const isListed = entry.type === 'file' && createdMs <= (held?.stats ?? entry).mtimeMs
      return isListed && !entry.base && createdMs > lastMs
    })
  }

  /** Returns the listed version of a file if it is sound, or the reason why the file cannot be read. */
  async #readFile(change: Change, listed: ResultEntry & { type: 'file' }): Promise<FileEntry | string | undefined> {
    if (change.held) return this.#readSound(change.held.fd, change, change.held.stats)
    const isListed = (stats: Stats | undefined): boolean =>
      !this.#options.openFiles || (stats?.size === listed.bytes && stats.mtimeMs === listed.mtimeMs)
    let fd: number
    try {
      fd = openWithin(change.root, listed.name)
    } catch (thrown) {
      return isListed(statsOf(change)) ? asRoostError(thrown).message : undefined
    }
    try {
      const stats = fstatSync(fd)
      return isListed(stats) ? await this.#readSound(fd, change, stats) : undefined
    } finally {
      closeSync(fd)
    }
  }

  async #readSound(fd: number, change: Change, stats: Stats): Promise<FileEntry | undefined> {
    const { name, base } = change.entry
    const earlier = this.#earlier.get(change.path)
    if (earlier && isSameVersion(earlier, stats) && stats.ctimeMs + CLOCK_TICK_MS < (this.#options.earlier?.atMs ?? 0))
      return earlier
    const known = this.#read.get(change.path)
    if (known?.ctimeMs === stats.ctimeMs && isSameVersion(known.entry, stats)) return known.entry
    if (stats.size > this.#options.bytesMax) throw tooLarge(stats.size, this.#options.bytesMax)
    const losesNothing = async (): Promise<boolean> =>
      earlier
        ? stats.size >= earlier.size && this.#startsWith(fd, earlier)
        : !base && this.#unsettledBefore.has(labelOf(change))
    const isOpen = this.#options.openFiles?.has(name, stats, isInHome(change))
    if (isOpen && this.#unsettledBefore.has(labelOf(change))) this.#keptOpen.add(change.path)
    const isDoubtful = isOpen || (earlier && this.#mayBeCutShort(stats, earlier))
    if (isDoubtful && !(await losesNothing())) return undefined
    const entry = await this.#store(fd, change.path, stats)
    if (!entry || !(isSameVersion(entry, fstatSync(fd)) || (await losesNothing()))) return undefined
    this.#read.set(change.path, { entry, ctimeMs: stats.ctimeMs })
    return entry
  }

  #mayBeCutShort({ mtimeMs, size }: Stats, earlier: FileEntry): boolean {
    return (
      mtimeMs >= this.#doubtfulFromMs && (!this.#options.kill?.mayHaveSaved || size < TRUNCATED_SHARE * earlier.size)
    )
  }

  /** Stores a file's new chunks. Returns undefined if the file has shrunk. */
  async #store(fd: number, path: string, { size, mode, mtimeMs }: Stats): Promise<FileEntry | undefined> {
    const chunks: Chunk[] = []
    for (const data of cutChunks(size, 'content-defined', (into, position) => readSync(fd, into, { position }))) {
      const sha256 = sha256Of(data)
      if (!this.#stored.has(sha256)) await this.#options.write(data, sha256)
      this.#stored.add(sha256)
      chunks.push({ sha256, bytes: data.length })
      if (data.length < size && this.#slice.isOver) await this.#slice.next()
    }
    const content = contentOf(chunks, 'content-defined')
    if (content.size < size) return undefined
    return { type: 'file', path, mode: mode & 0o777, mtimeMs, ...content }
  }

  async #startsWith(fd: number, earlier: FileEntry): Promise<boolean> {
    for (const { sha256, bytes, offset } of chunksOf(earlier)) {
      const data = await this.#readChunk(fd, offset, bytes)
      if (!data || sha256Of(data) !== sha256) return false
    }
    return true
  }

  async #readChunk(fd: number, offset: number, bytes: number): Promise<Uint8Array | undefined> {
    if (offset > 0 && this.#slice.isOver) await this.#slice.next()
    const data = Buffer.allocUnsafe(bytes)
    return readSync(fd, data, 0, bytes, offset) === bytes ? data : undefined
  }
}

/** Compares sizes and times. A restored file's time is rounded to microseconds. */
function isSameVersion(entry: FileEntry, { size, mtimeMs }: Stats): boolean {
  return entry.size === size && Math.abs(entry.mtimeMs - mtimeMs) < 0.002
}
