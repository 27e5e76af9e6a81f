import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { ignoringErrors } from './journal-file.ts'

/**
 * A job may move a file to a place that is not fetched, such as `$TMPDIR` or a Git stash. The client cannot tell that from
 * a deletion or an update, so it keeps the local version for a while, outside the folder.
 */

const KEPT_MS = 7 * 24 * 3_600_000
/** How much is kept from earlier commands, and how much one fetch copies from another file system. */
const KEPT_BYTES_MAX = 1024 ** 3
/** How much one fetch copies of files that are unlikely to be missed. More would slow down every run of a build. */
const MINOR_BYTES_MAX = 16 * 1024 ** 2
/** How many files are kept from earlier commands. A fetch that displaces a file reads the size of each. */
const KEPT_COUNT_MAX = 10_000

export interface DisplacedLimits {
  readonly bytesMax?: number
  readonly minorBytesMax?: number
  readonly countMax?: number
  /** Files that were displaced since this time are never removed. Default: the start of the command. */
  readonly sinceMs?: number
}

/** Keeps the local files that one fetch deletes or replaces, under their own names in a directory of their own. */
export class DisplacedFiles {
  /** Set once a file has been offered. */
  directory: string | undefined
  readonly #root: string | undefined
  readonly #limits: Required<DisplacedLimits>
  #copiedBytes = 0

  constructor(stateDir: string | undefined, limits: DisplacedLimits = {}) {
    this.#root = stateDir === undefined ? undefined : join(stateDir, 'displaced')
    this.#limits = {
      bytesMax: KEPT_BYTES_MAX,
      minorBytesMax: MINOR_BYTES_MAX,
      countMax: KEPT_COUNT_MAX,
      sinceMs: performance.timeOrigin,
      ...limits,
    }
  }

  /** Keeps the file or link at `path`, and leaves it in place. Returns false if it cannot. */
  keep(path: string, name: string, { isMinor = false } = {}): boolean {
    if (this.#root === undefined) return false
    try {
      this.directory ??= this.#makeDirectory(this.#root)
      const [kept, stats] = [join(this.directory, name), fs.lstatSync(path)]
      fs.mkdirSync(dirname(kept), { recursive: true })
      if (stats.isSymbolicLink()) fs.symlinkSync(fs.readlinkSync(path), kept)
      else if (!tryLink(path, kept)) return this.#copy(path, kept, stats, isMinor)
      return true
    } catch {
      // The state directory is full or read-only. The caller keeps the file in the folder instead.
      return false
    }
  }

  /** Removes the directories that have reached their age. */
  expire(): void {
    for (const { path, atMs } of this.#earlierFetches()) if (Date.now() - atMs > KEPT_MS) remove(path)
  }

  #copy(path: string, kept: string, { size, atime, mtime }: fs.Stats, isMinor: boolean): boolean {
    const { bytesMax, minorBytesMax } = this.#limits
    if (this.#copiedBytes + size > (isMinor ? minorBytesMax : bytesMax)) return false
    fs.copyFileSync(path, kept, fs.constants.COPYFILE_EXCL | fs.constants.COPYFILE_FICLONE)
    fs.utimesSync(kept, atime, mtime)
    this.#copiedBytes += size
    return true
  }

  #makeDirectory(root: string): string {
    fs.mkdirSync(root, { recursive: true, mode: 0o700 })
    this.#makeRoom()
    return fs.mkdtempSync(join(root, `${new Date().toISOString().slice(0, 10)}-`))
  }

  /** Removes the oldest fetches beyond the count, and then the largest files, so that a checkpoint does not evict an edit. */
  #makeRoom(): void {
    const files: KeptFile[] = []
    let count = 0
    for (const { path } of this.#earlierFetches()) {
      const own = count < this.#limits.countMax ? (ignoringErrors(() => filesBelow(path)) ?? []) : []
      if (own.length === 0 || count + own.length > this.#limits.countMax) remove(path)
      else {
        count += own.length
        files.push(...own)
      }
    }
    let totalBytes = 0
    for (const { path, bytes } of files.sort((one, other) => one.bytes - other.bytes)) {
      totalBytes += bytes
      if (totalBytes > this.#limits.bytesMax) remove(path)
    }
  }

  /** Lists the directories of earlier commands, newest first. */
  #earlierFetches(): { readonly path: string; readonly atMs: number }[] {
    const root = this.#root
    if (root === undefined) return []
    return (ignoringErrors(() => fs.readdirSync(root)) ?? [])
      .map((name) => join(root, name))
      .map((path) => ({ path, atMs: ignoringErrors(() => createdAtMs(path)) ?? Infinity }))
      .filter(({ atMs }) => atMs < this.#limits.sinceMs)
      .sort((one, other) => other.atMs - one.atMs)
  }
}

interface KeptFile {
  readonly path: string
  readonly bytes: number
}

/** Lists files and links, without following the latter. */
function filesBelow(directory: string): KeptFile[] {
  return fs.readdirSync(directory).flatMap((name) => {
    const path = join(directory, name)
    const stats = fs.lstatSync(path)
    return stats.isDirectory() ? filesBelow(path) : { path, bytes: stats.size }
  })
}

/** Removing a file from a directory changes its modification time, so that serves only if there is no creation time. */
function createdAtMs(path: string): number {
  const { birthtimeMs, mtimeMs } = fs.lstatSync(path)
  return Math.min(birthtimeMs || mtimeMs, mtimeMs)
}

function tryLink(path: string, to: string): boolean {
  try {
    fs.linkSync(path, to)
    return true
  } catch {
    // The two are on different file systems, or on one without hard links.
    return false
  }
}

/** Removes what it can. Another command may be removing the same files. */
function remove(path: string): void {
  ignoringErrors(() => fs.rmSync(path, { recursive: true, force: true }))
}
