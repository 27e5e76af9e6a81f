import {
  chmodSync,
  closeSync,
  fchmodSync,
  fchownSync,
  fstatSync,
  ftruncateSync,
  futimesSync,
  lchownSync,
  linkSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  openSync,
  renameSync,
  symlinkSync,
  unlinkSync,
  writeSync,
  type Stats,
} from 'node:fs'
import { rm } from 'node:fs/promises'
import { RoostError } from '../../../overlay/index.ts'
import {
  chunksOf,
  diskPath,
  listNames,
  parentOf,
  readTarget,
  TimeSlice,
  type Chunk,
  type Entry,
  type FileEntry,
  type Manifest,
} from '../../data/folders/index.ts'
import type { UnitUser } from '../isolation/index.ts'

export interface CheckoutOptions {
  readonly read: (sha256: string) => Uint8Array
  /** Makes an open, empty file a reflink of a chunk. Returns whether it could. */
  readonly clone?: ((chunk: Chunk, fd: number) => boolean) | undefined
  /** The owner of the files. Default: the daemon's user. */
  readonly user?: UnitUser | undefined
  readonly signal?: AbortSignal
  /** The copy that the directory already holds. Without one, it must be empty. */
  readonly previous?: WorkingCopy | undefined
}

/**
 * A private, writable copy of a snapshot. It remembers each file's inode number and change time, which no program can
 * set, and so knows which files are untouched without reading them.
 */
export class WorkingCopy {
  readonly manifest: Manifest
  /** `STAMP_FIELDS` for each entry of the manifest. */
  readonly #stamps: Float64Array

  private constructor(manifest: Manifest) {
    this.manifest = manifest
    this.#stamps = new Float64Array(STAMP_FIELDS.length * manifest.entries.length)
  }

  /** Makes `root` an exact copy of a snapshot, writing only the files that it lacks. */
  static async checkOut(root: string, manifest: Manifest, options: CheckoutOptions): Promise<WorkingCopy> {
    const { signal, previous } = options
    const [copy, slice] = [new WorkingCopy(manifest), new TimeSlice(signal)]
    const present = previous ? await copy.#adopt(root, previous, slice) : new Set<number>()
    for (const [at, entry] of manifest.entries.entries()) {
      if (present.has(at)) continue
      await copy.#write(at, diskPath(`${root}/${entry.path}`), options, slice)
      if (slice.isOver) await slice.next()
    }
    for (const entry of manifest.entries) {
      if (entry.type !== 'directory') continue
      const path = diskPath(`${root}/${entry.path}`)
      chmodSync(path, entry.mode | 0o700)
      if (entry.mtimeMs !== 0) setTime(path, entry)
      if (slice.isOver) await slice.next()
    }
    return copy
  }

  /** Returns this copy with another manifest. The caller removes and restores the entries in which they differ. */
  withManifest(manifest: Manifest): WorkingCopy {
    const [copy, { length }] = [new WorkingCopy(manifest), STAMP_FIELDS]
    for (const [path, at] of manifest.positions) {
      const from = this.manifest.positions.get(path)
      if (from !== undefined) copy.#stamps.set(this.#stamps.subarray(from * length, (from + 1) * length), at * length)
    }
    return copy
  }

  /** Writes one entry again, at a path where nothing is. Throws if the snapshot does not have it. */
  async restore(name: string, path: string, options: CheckoutOptions): Promise<void> {
    const at = this.manifest.positions.get(name)
    if (at === undefined) throw new Error(`${name} is not in the job's folder`)
    await this.#write(at, diskPath(path), options, new TimeSlice())
    const entry = this.manifest.entries[at]
    if (entry?.type === 'directory') chmodSync(diskPath(path), entry.mode | 0o700)
  }

  /** Gives a directory its modification time again, after its contents have been written. */
  restoreTime(name: string, path: string): void {
    const entry = this.#entryAt(name)
    if (entry && entry.mtimeMs !== 0) setTime(diskPath(path), entry)
  }

  async #write(at: number, path: string | Buffer, options: CheckoutOptions, slice: TimeSlice): Promise<void> {
    const { user } = options
    const entry = this.manifest.entries[at]!
    // Every call fails if the name exists, so names that a file system treats as equal cannot redirect a write.
    if (entry.type === 'file') return this.#stamp(at, await writeFile(path, entry, options, slice))
    if (entry.type === 'link') symlinkSync(diskPath(entry.target), path)
    else mkdirSync(path, entry.mode | 0o700)
    if (user) lchownSync(path, user.uid, user.gid)
    if (entry.type === 'link') setTime(path, entry)
    this.#stamp(at, lstatSync(path))
  }

  /**
   * Moves the untouched files from `root` to `spare`, which must not exist. New and changed entries, and those for
   * which `isWanted` is true, stay. They are linked into a new tree that then takes the place of `root`, so readers
   * never miss one and a failure loses none. Without `isWanted`, nothing stays and no file is examined.
   */
  async split(root: string, spare: string, isWanted?: (path: string) => boolean): Promise<void> {
    const [rest, slice] = [`${root}.rest`, new TimeSlice()]
    const directories = new Map([['', lstatSync(root).mode]])
    const makeDirectory = (path: string): void => {
      const mode = directories.get(path)
      if (mode === undefined) return
      directories.delete(path)
      makeDirectory(parentOf(path))
      mkdirSync(diskPath(`${rest}/${path}`), mode | 0o700)
    }
    const linked: string[] = []
    try {
      makeDirectory('')
      if (isWanted)
        await walk(root, slice, (path, stats) => {
          if (stats.isDirectory()) {
            directories.set(path, stats.mode)
            if (this.#entryAt(path)?.type !== 'directory' || isWanted(path)) makeDirectory(path)
            return true
          }
          const isOutput = isWanted(path)
          if (!isOutput && this.#isUntouched(path, stats)) return false
          if (isOutput && stats.isSymbolicLink()) throw new Error(`the output ${path} may be a link to an input`)
          makeDirectory(parentOf(path))
          const [from, to] = [`${root}/${path}`, diskPath(`${rest}/${path}`)]
          if (stats.isSymbolicLink()) symlinkSync(diskPath(readTarget(from)), to)
          else linkSync(diskPath(from), to)
          linked.push(path)
          return false
        })
      replaceDirectory(root, rest, spare)
    } finally {
      await rm(rest, { recursive: true, force: true })
    }
    for (const path of linked) {
      unlinkSync(diskPath(`${spare}/${path}`))
      if (slice.isOver) await slice.next()
    }
  }

  /** Removes whatever differs from this copy's manifest, and returns the positions of the entries that remain. */
  async #adopt(root: string, previous: WorkingCopy, slice: TimeSlice): Promise<Set<number>> {
    const [present, stale] = [new Set<number>(), [] as string[]]
    await walk(root, slice, (path, stats) => {
      const at = this.manifest.positions.get(path) ?? -1
      const wanted = this.manifest.entries[at]
      const isKept = stats.isDirectory()
        ? wanted?.type === 'directory'
        : previous.#isUntouched(path, stats) && isSameEntry(wanted, previous.#entryAt(path))
      if (isKept) {
        present.add(at)
        this.#stamp(at, stats)
      } else stale.push(path)
      return isKept
    })
    for (const path of stale) await rm(diskPath(`${root}/${path}`), { recursive: true })
    return present
  }

  #entryAt(path: string): Entry | undefined {
    return this.manifest.entries[this.manifest.positions.get(path) ?? -1]
  }

  #stamp(at: number, stats: Stats): void {
    STAMP_FIELDS.forEach((field, offset) => (this.#stamps[at * STAMP_FIELDS.length + offset] = stats[field]))
  }

  #isUntouched(path: string, stats: Stats): boolean {
    const at = this.manifest.positions.get(path)
    if (at === undefined || stats.nlink !== 1) return false
    return STAMP_FIELDS.every((field, offset) => this.#stamps[at * STAMP_FIELDS.length + offset] === stats[field])
  }
}

/** The last three reveal a change within the same clock tick as the checkout. */
const STAMP_FIELDS = ['ino', 'ctimeMs', 'mtimeMs', 'size', 'mode'] as const

/** Visits every entry below `root` without following links. Enters a directory if `visit` returns true. */
async function walk(root: string, slice: TimeSlice, visit: (path: string, stats: Stats) => boolean): Promise<void> {
  const prefixes = ['']
  for (const prefix of prefixes)
    for (const name of listNames(`${root}/${prefix}`)) {
      const path = prefix + name
      const stats = lstatSync(diskPath(`${root}/${path}`))
      if (visit(path, stats) && stats.isDirectory()) prefixes.push(`${path}/`)
      if (slice.isOver) await slice.next()
    }
}

function replaceDirectory(path: string, replacement: string, backup: string): void {
  renameSync(path, backup)
  try {
    renameSync(replacement, path)
  } catch (thrown) {
    renameSync(backup, path)
    throw thrown
  }
}

function isSameEntry(one: Entry | undefined, other: Entry | undefined): boolean {
  return one === other || JSON.stringify(one) === JSON.stringify(other)
}

/** The hashes of 1 and 4 MiB of zeros, which are left as holes so that sparse files stay sparse. */
const ZERO_CHUNKS = new Set([
  '30e14955ebf1352266dc2ff8067e68104607e750abb9d3b36582b8af909fcb58',
  'bb9f8df61474d25e71fa00722318cd387396ca1736605e1248821cc0de3d3af8',
])

/** Creates a file with all its attributes, and returns them. */
async function writeFile(
  path: string | Buffer,
  entry: FileEntry,
  { read, clone, user }: CheckoutOptions,
  slice: TimeSlice,
): Promise<Stats> {
  const fd = openSync(path, 'wx', 0o600)
  try {
    for (const { sha256, bytes, offset } of chunksOf(entry)) {
      if (ZERO_CHUNKS.has(sha256)) continue
      const data = read(sha256)
      if (data.length !== bytes) throw new RoostError('MESSAGE_MALFORMED', 'a file has the wrong size in the manifest')
      if (bytes === entry.size && clone?.({ sha256, bytes }, fd)) break
      for (let done = 0; done < bytes;) done += writeSync(fd, data, done, bytes - done, offset + done)
      if (slice.isOver) await slice.next()
    }
    if (ZERO_CHUNKS.has(entry.chunks.at(-1) ?? '')) ftruncateSync(fd, entry.size)
    fchmodSync(fd, entry.mode)
    if (user) fchownSync(fd, user.uid, user.gid)
    futimesSync(fd, new Date(), secondsOf(entry))
    return fstatSync(fd)
  } finally {
    closeSync(fd)
  }
}

function setTime(path: string | Buffer, entry: Entry): void {
  lutimesSync(path, new Date(), secondsOf(entry))
}

function secondsOf({ mtimeMs }: Entry): string {
  // Node.js accepts times before 1970 only as text. The half microsecond offsets its rounding down.
  return String((Math.floor(mtimeMs * 1_000) + 0.5) / 1e6)
}
