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
  rmdirSync,
  symlinkSync,
  unlinkSync,
  writeSync,
  type Stats,
} from 'node:fs'
import { rm } from 'node:fs/promises'
import { RoostError } from '../../../overlay/index.ts'
import {
  chunksOf,
  contentIdOf,
  diskPath,
  parentOf,
  pastTimesFor,
  positionsIn,
  readTarget,
  TimeSlice,
  type Chunk,
  type Entry,
  type FileEntry,
  type Manifest,
} from '../../data/folders/index.ts'
import type { UnitUser } from '../isolation/index.ts'
import { isInCache, type Amendment, type Found, type RewriteCheck } from '../results/index.ts'
import { hasContent } from './file-content.ts'
import { Stamps } from './stamps.ts'
import { Survey } from './survey.ts'

export interface CheckoutOptions {
  readonly read: (sha256: string) => Uint8Array
  /** Makes an open, empty file a reflink of a chunk. Returns whether it could. */
  readonly clone?: ((chunk: Chunk, fd: number) => boolean) | undefined
  /** The owner of the files. Default: the daemon's user. */
  readonly user?: UnitUser | undefined
  readonly signal?: AbortSignal
  /** Leaves times in the future, because earlier results are yet to be dated by the same clock. */
  readonly keepsFutureTimes?: boolean
  /** The copy that the directory already holds. Without one, it must be empty. */
  readonly previous?: WorkingCopy | undefined
  /** Whether nothing can have written to that copy since it was split off. It is then not scanned again. */
  readonly isPreviousIntact?: boolean | undefined
}

/** What a checkout has yet to do for an entry. Only directories get their attributes separately. */
const [NEEDS_NOTHING, NEEDS_ATTRIBUTES, NEEDS_WRITING] = [0, 1, 2]

/**
 * A private, writable copy of a snapshot. It remembers each file's inode number and change time, which no program can
 * set, and so knows which files are untouched without reading them.
 */
export class WorkingCopy {
  readonly manifest: Manifest
  readonly #stamps: Stamps
  /** What is left of the copy after `split`. */
  #remains: Survey | undefined
  /** The files that the manifest dates after this have other times on disk. */
  #exactUntilMs = Infinity

  private constructor(manifest: Manifest) {
    this.manifest = manifest
    this.#stamps = new Stamps(manifest.entries.length)
  }

  /** Makes `root` an exact copy of a snapshot. It touches only the files that it lacks, and their directories. */
  static async checkOut(root: string, manifest: Manifest, options: CheckoutOptions): Promise<WorkingCopy> {
    const { signal, previous, isPreviousIntact, user } = options
    const [copy, slice, { entries }] = [new WorkingCopy(manifest), new TimeSlice(signal), manifest]
    const needs = new Uint8Array(entries.length).fill(NEEDS_WRITING)
    if (previous) {
      const remains = (isPreviousIntact && previous.#remains) || (await previous.#rescan(root))
      await copy.#adopt(root, previous, remains, needs, slice)
    }
    for (let at = needs.indexOf(NEEDS_WRITING); at >= 0; at = needs.indexOf(NEEDS_WRITING, at + 1)) {
      const { path, type } = entries[at]!
      await copy.#write(at, diskPath(`${root}/${path}`), options, slice)
      if (type === 'directory') needs[at] = NEEDS_ATTRIBUTES
      copy.#markParent(path, needs)
      if (slice.isOver) await slice.next()
    }
    for (let at = needs.indexOf(NEEDS_ATTRIBUTES); at >= 0; at = needs.indexOf(NEEDS_ATTRIBUTES, at + 1)) {
      const entry = entries[at]!
      const path = diskPath(`${root}/${entry.path}`)
      if (previous && user) lchownSync(path, user.uid, user.gid)
      chmodSync(path, entry.mode | 0o700)
      if (entry.mtimeMs !== 0) setTime(path, entry)
      copy.#stamps.set(at, lstatSync(path))
      if (slice.isOver) await slice.next()
    }
    const wrongAfterMs = previous ? previous.#exactUntilMs : Infinity
    await copy.#moveFutureTimes(root, options.keepsFutureTimes ? Infinity : Date.now(), wrongAfterMs, slice)
    return copy
  }

  /** Dates the files from the future before `nowMs`, and corrects those that an earlier checkout has moved. */
  async #moveFutureTimes(root: string, nowMs: number, wrongAfterMs: number, slice: TimeSlice): Promise<void> {
    const { entries, positions } = this.manifest
    const files = entries.filter(({ type, mtimeMs }) => type === 'file' && mtimeMs > Math.min(nowMs, wrongAfterMs))
    const moved = pastTimesFor(
      files.map(({ mtimeMs }) => mtimeMs),
      nowMs,
    )
    if (moved.size > 0) this.#exactUntilMs = nowMs
    for (const entry of files) {
      const path = diskPath(`${root}/${entry.path}`)
      setTime(path, { ...entry, mtimeMs: moved.get(entry.mtimeMs) ?? entry.mtimeMs })
      this.#stamps.set(positions.get(entry.path)!, lstatSync(path))
      if (slice.isOver) await slice.next()
    }
  }

  /** Returns this copy with another manifest. The caller removes and restores the entries in which they differ. */
  withManifest(manifest: Manifest): WorkingCopy {
    const copy = new WorkingCopy(manifest)
    copy.#exactUntilMs = this.#exactUntilMs
    positionsIn(this.manifest, manifest).forEach((from, at) => {
      if (from >= 0) copy.#stamps.copy(at, this.#stamps, from)
    })
    return copy
  }

  /** Yields the baseline of a sandbox that holds this copy and nothing else. */
  *baseline(): Generator<Amendment, void, void> {
    for (let at = 0; at < this.manifest.entries.length; at++)
      for (const [name, stamp] of this.#amendment(at, true)) yield [name, stamp]
  }

  contentOf(name: string): string | undefined {
    const entry = this.#entryAt(name)
    return entry?.type === 'file' ? contentIdOf(entry) : undefined
  }

  /** Notes that the daemon has removed a file, and returns what that changes in the baseline. */
  forget(name: string): Amendment[] {
    const at = this.manifest.positions.get(name)
    if (at === undefined) return []
    const amendments = this.#amendment(at, false)
    this.#stamps.clear(at)
    return amendments
  }

  /** Yields what turns the baseline of `previous` into that of this copy. */
  *amendmentsTo(previous: WorkingCopy): Generator<Amendment, void, void> {
    const [sources, isListed] = [
      positionsIn(previous.manifest, this.manifest),
      new Uint8Array(previous.manifest.entries.length),
    ]
    for (let at = 0; at < sources.length; at++) {
      const from = sources[at]!
      if (from >= 0) isListed[from] = 1
      if (from < 0 || !this.#stamps.equals(at, previous.#stamps, from)) yield* this.#amendment(at, true)
    }
    for (let from = isListed.indexOf(0); from >= 0; from = isListed.indexOf(0, from + 1))
      yield* previous.#amendment(from, false)
  }

  #amendment(at: number, isPresent: boolean): Amendment[] {
    const entry = this.manifest.entries[at]!
    const stamp = this.#stamps.forBaseline(at, entry)
    return stamp && !isInCache(entry.path) ? [[entry.path, stamp, isPresent]] : []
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
    if (entry.type === 'file') return this.#stamps.set(at, await writeFile(path, entry, options, slice))
    if (entry.type === 'link') symlinkSync(diskPath(entry.target), path)
    else mkdirSync(path, entry.mode | 0o700)
    if (user) lchownSync(path, user.uid, user.gid)
    if (entry.type === 'link') setTime(path, entry)
    this.#stamps.set(at, lstatSync(path))
  }

  /**
   * Returns whether a file was written although its size, time and mode are as they were. Only its change time shows that, and
   * chmod, chown and a hard link also set it. So its contents decide, unless `countsAsWritten` does. Returns undefined for a file
   * from elsewhere.
   */
  isRewritten(root: string, found: Found, countsAsWritten: (found: Found) => boolean): ReturnType<RewriteCheck> {
    const at = this.manifest.positions.get(found.name) ?? -1
    const entry = this.manifest.entries[at]
    if (entry?.type !== 'file') return undefined
    if (!this.#stamps.differsOnlyInChangeTime(at, found.stats)) return false
    return countsAsWritten(found) || hasContent(root, entry).then((isSame) => !isSame)
  }

  /** Starts the survey that `split` needs. Entries for which `isWanted` is true stay even if they are untouched. */
  survey(isWanted?: (path: string) => boolean): Survey {
    return new Survey(this.manifest, this.#stamps, isWanted)
  }

  /**
   * Moves the untouched files from `root` to `spare`, which must not exist. With `keepsStrays`, the other entries stay.
   * They are linked into a new tree that then takes the place of `root`, so readers never miss one and a failure loses
   * none.
   */
  async split(root: string, spare: string, survey: Survey, { keepsStrays = true } = {}): Promise<void> {
    await survey.complete(root)
    const [rest, slice, made] = [`${root}.rest`, new TimeSlice(), new Set<string>()]
    const makeDirectory = (path: string): void => {
      if (made.has(path)) return
      made.add(path)
      makeDirectory(parentOf(path))
      mkdirSync(diskPath(`${rest}/${path}`), lstatSync(diskPath(`${root}/${path}`)).mode | 0o700)
    }
    const linkFile = (path: string): void => {
      makeDirectory(parentOf(path))
      const [from, to] = [`${root}/${path}`, diskPath(`${rest}/${path}`)]
      if (survey.strayLinks.has(path)) symlinkSync(diskPath(readTarget(from)), to)
      else linkSync(diskPath(from), to)
    }
    const lists = [
      [survey.wantedDirectories, makeDirectory],
      [survey.strayDirectories, makeDirectory],
      [survey.strayFiles, linkFile],
    ] as const
    try {
      makeDirectory('')
      for (const [paths, keep] of keepsStrays ? lists : [])
        for (const path of paths) {
          keep(path)
          if (slice.isOver) await slice.next()
        }
      replaceDirectory(root, rest, spare)
    } finally {
      await rm(rest, { recursive: true, force: true })
    }
    await survey.removeStrays(spare)
    this.#remains = survey
  }

  async #rescan(root: string): Promise<Survey> {
    const survey = this.survey()
    await survey.scan(root)
    await survey.complete(root)
    await survey.removeStrays(root)
    return survey
  }

  /** Removes the remains that differ from this copy's manifest, and lowers the `needs` of the entries that stay. */
  async #adopt(
    root: string,
    previous: WorkingCopy,
    remains: Survey,
    needs: Uint8Array,
    slice: TimeSlice,
  ): Promise<void> {
    const [sources, before] = [positionsIn(previous.manifest, this.manifest), previous.manifest.entries]
    const isKept = new Uint8Array(before.length)
    for (let at = 0; at < sources.length; at++) {
      const from = sources[at]!
      if (from < 0 || !remains.has(from)) continue
      const [wanted, found] = [this.manifest.entries[at]!, before[from]!]
      const isSame = isSameEntry(wanted, found)
      if (isSame || (wanted.type === 'directory' && found.type === 'directory')) {
        isKept[from] = 1
        needs[at] = isSame && !remains.isAltered(from) ? NEEDS_NOTHING : NEEDS_ATTRIBUTES
        this.#stamps.copy(at, previous.#stamps, from)
      }
      if (wanted !== found && slice.isOver) await slice.next()
    }
    // In reverse, a directory comes after its contents.
    for (let from = before.length - 1; from >= 0; from--) {
      if (isKept[from] || !remains.has(from)) continue
      const { path, type } = before[from]!
      const remove = type === 'directory' ? rmdirSync : unlinkSync
      remove(diskPath(`${root}/${path}`))
      this.#markParent(path, needs)
      if (slice.isOver) await slice.next()
    }
  }

  /** Notes that the directory above a path has lost its modification time. */
  #markParent(path: string, needs: Uint8Array): void {
    const at = this.manifest.positions.get(parentOf(path))
    if (at !== undefined && needs[at] === NEEDS_NOTHING) needs[at] = NEEDS_ATTRIBUTES
  }

  #entryAt(path: string): Entry | undefined {
    return this.manifest.entries[this.manifest.positions.get(path) ?? -1]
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

function isSameEntry(one: Entry, other: Entry): boolean {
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
