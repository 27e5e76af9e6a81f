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
  type Chunking,
  type Entry,
  type FileEntry,
} from '../../data/folders/index.ts'
import type { ResultEntry } from '../../data/results/index.ts'
import { CLOCK_TICK_MS, contentsOf, differenceOf, openWithin } from '../results/index.ts'
import { listHome, shownName } from './home.ts'
import type { OpenFiles } from './open-files.ts'

/**
 * Turns what a unit wrote into the entries of a folder snapshot. New and changed entries are below `WRITTEN`, and each
 * deleted input is an empty file below `DELETED`. A temporary home directory is below `TEMPORARY`, which 0.3 ignores.
 *
 * The unit keeps running meanwhile. A file that it has open for writing, or changes during the read, replaces its
 * earlier version only if it starts with that version, as a log does. Without an earlier version, it waits one round.
 * The same test applies to the files that a killed unit wrote last, if they have an earlier version.
 */
export const WRITTEN = 'written'
export const DELETED = 'deleted'
export const TEMPORARY = 'tmp'

/** How often a file is read before it counts as unsettled. Small state files are rewritten often, but quickly. */
const TRIES_COUNT = 3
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
  /** The files whose current version was left out because the unit was writing it. */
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
  readonly chunking: Chunking
  /** Stores a chunk, whose buffer is reused afterwards. */
  readonly write: (chunk: Uint8Array) => Promise<void>
}

type Sandbox = Parameters<typeof differenceOf>[0] & { readonly tmp: string }

/** A directory of the unit, and the top-level name under which a snapshot holds its files. */
interface Area {
  readonly root: string
  readonly top: typeof WRITTEN | typeof TEMPORARY
}

/** Stores the changed chunks of a sandbox. `skipped` explains what cannot be saved. Throws if the files exceed a limit. */
export async function captureChanges(
  sandbox: Sandbox,
  options: CaptureOptions,
): Promise<Capture & { readonly skipped: readonly string[] }> {
  const atMs = Date.now()
  const changes = await listChanges(sandbox, options)
  const work = await captureArea({ root: sandbox.work, top: WRITTEN }, changes, options)
  if (options.only) return { ...work, atMs }
  const { kept, skipped } = await listHome(sandbox.tmp, options.bytesMax - bytesOf(changes))
  const home = await captureArea({ root: sandbox.tmp, top: TEMPORARY }, kept, options)
  return {
    entries: [...work.entries, ...home.entries],
    atMs,
    unsettled: [...work.unsettled, ...home.unsettled],
    skipped: [...work.skipped, ...skipped, ...home.skipped],
  }
}

async function captureArea(
  area: Area,
  changes: readonly ResultEntry[],
  options: CaptureOptions,
): Promise<Omit<Capture, 'atMs'> & { readonly skipped: readonly string[] }> {
  const { kill, earlier } = options
  const doubtfulFromMs =
    kill && earlier ? (kill.atMs ?? (await lastWriteMs(area.root, changes))) - kill.withinMs : Infinity
  const reader = new FileReader(area, options, doubtfulFromMs)
  const tree = new Map<string, Entry>()
  const skipped: string[] = []
  let isIncomplete = false
  for (const change of changes) {
    const entry = change.type === 'file' ? await reader.read(change) : entryOf(area, change)
    if (typeof entry === 'object') add(tree, entry)
    else if (entry !== undefined) skipped.push(`${labelOf(area, change.name)} (${entry})`)
    isIncomplete ||= change.type === 'file' && typeof entry !== 'object'
  }
  // The missing file may be the successor of one that the program has already removed.
  if (isIncomplete && options.openFiles)
    for (const entry of earlier?.entries ?? []) if (entry.path.startsWith(area.top)) add(tree, entry)
  return { entries: [...tree.values()], unsettled: reader.unsettled, skipped }
}

function labelOf({ top }: Area, name: string): string {
  return top === TEMPORARY ? shownName(name) : name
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

async function lastWriteMs(work: string, changes: readonly ResultEntry[]): Promise<number> {
  let lastMs = 0
  for (const { type, name } of changes) {
    const stats = type === 'file' && (await lstat(join(work, name)).catch(() => undefined))
    if (stats) lastMs = Math.max(lastMs, Math.min(stats.mtimeMs, stats.ctimeMs))
  }
  return lastMs
}

export function tooLarge(bytes: number, bytesMax: number): RoostError {
  const room = `plugins.aem.checkpoints and the lent disk space leave ${bytesText(bytesMax)}`
  return new RoostError('DISK_FULL', `the files take ${bytesText(bytes)}, but ${room}; write scratch files to $TMPDIR`)
}

/** Returns the entry for a change without content, or the reason why it cannot be saved. */
function entryOf({ top }: Area, change: Exclude<ResultEntry, { type: 'file' }>): Entry | string | undefined {
  const common = { path: `${top}/${change.name}`, mode: 0o600, mtimeMs: 0 }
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
  readonly unsettled: string[] = []
  readonly #area: Area
  readonly #options: CaptureOptions
  readonly #earlier = new Map<string, FileEntry>()
  readonly #unsettledBefore: ReadonlySet<string>
  readonly #stored: Set<string>
  readonly #slice = new TimeSlice()
  /** Files written since then may have been cut short by a kill. */
  readonly #doubtfulFromMs: number

  constructor(area: Area, options: CaptureOptions, doubtfulFromMs: number) {
    this.#doubtfulFromMs = doubtfulFromMs
    this.#area = area
    this.#options = options
    for (const entry of options.earlier?.entries ?? []) if (entry.type === 'file') this.#earlier.set(entry.path, entry)
    this.#unsettledBefore = new Set(options.earlier?.unsettled)
    this.#stored = new Set([...this.#earlier.values()].flatMap(({ chunks }) => chunks))
  }

  /** Returns the newest sound version of a file, if there is one, or the reason why it cannot be read. */
  async read(change: ResultEntry): Promise<FileEntry | string | undefined> {
    const earlier = this.#earlier.get(`${this.#area.top}/${change.name}`)
    for (let tries = 0; tries < TRIES_COUNT; tries++) {
      if (this.#slice.isOver) await this.#slice.next()
      let fd: number
      try {
        fd = openWithin(this.#area.root, change.name)
      } catch (thrown) {
        return asRoostError(thrown).message
      }
      const entry = await this.#readSound(fd, change, earlier).finally(() => closeSync(fd))
      if (entry) return entry
    }
    this.unsettled.push(labelOf(this.#area, change.name))
    return earlier
  }

  async #readSound(
    fd: number,
    { name, base }: ResultEntry,
    earlier: FileEntry | undefined,
  ): Promise<FileEntry | undefined> {
    const stats = fstatSync(fd)
    const isReusable = earlier && (!earlier.sizes || this.#options.chunking !== 'fixed')
    if (
      isReusable &&
      isSameVersion(earlier, stats) &&
      stats.ctimeMs + CLOCK_TICK_MS < (this.#options.earlier?.atMs ?? 0)
    )
      return earlier
    if (stats.size > this.#options.bytesMax) throw tooLarge(stats.size, this.#options.bytesMax)
    const losesNothing = async (): Promise<boolean> =>
      earlier
        ? stats.size >= earlier.size && this.#startsWith(fd, earlier)
        : !base && this.#unsettledBefore.has(labelOf(this.#area, name))
    const isDoubtful =
      this.#options.openFiles?.has(name, stats, this.#area.top === TEMPORARY) ||
      (earlier && this.#mayBeCutShort(stats, earlier))
    if (isDoubtful && !(await losesNothing())) return undefined
    const entry = await this.#store(fd, name, stats)
    return entry && (isSameVersion(entry, fstatSync(fd)) || (await losesNothing())) ? entry : undefined
  }

  #mayBeCutShort({ mtimeMs, size }: Stats, earlier: FileEntry): boolean {
    return (
      mtimeMs >= this.#doubtfulFromMs && (!this.#options.kill?.mayHaveSaved || size < TRUNCATED_SHARE * earlier.size)
    )
  }

  /** Stores a file's new chunks. Returns undefined if the file has shrunk. */
  async #store(fd: number, name: string, { size, mode, mtimeMs }: Stats): Promise<FileEntry | undefined> {
    const { chunking } = this.#options
    const chunks: Chunk[] = []
    for (const data of cutChunks(size, chunking, (into, position) => readSync(fd, into, { position }))) {
      const sha256 = sha256Of(data)
      if (!this.#stored.has(sha256)) await this.#options.write(data)
      this.#stored.add(sha256)
      chunks.push({ sha256, bytes: data.length })
      if (data.length < size && this.#slice.isOver) await this.#slice.next()
    }
    const content = contentOf(chunks, chunking)
    if (content.size < size) return undefined
    return { type: 'file', path: `${this.#area.top}/${name}`, mode: mode & 0o777, mtimeMs, ...content }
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
