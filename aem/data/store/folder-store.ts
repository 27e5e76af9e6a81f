import { closeSync, mkdirSync, openSync, rmSync, statSync, utimesSync } from 'node:fs'
import { readdir, statfs } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { asRoostError, BoundedSet, Mutex, RoostError } from '../../../overlay/index.ts'
import { diskError } from '../disk/index.ts'
import {
  BATCH_BYTES_MAX,
  BATCH_COUNT_MAX,
  CHUNK_BYTES,
  chunksOf,
  decodeManifest,
  decodeRoot,
  knowsPage,
  MISSING_COUNT_MAX,
  sha256Of,
  sizeOfChunks,
  TimeSlice,
  UNASKED_CHUNKS_BYTES_MAX,
  type Chunk,
  type ChunkSink,
  type DecodedManifest,
  type Manifest,
  type Missing,
  type SnapshotPart,
} from '../folders/index.ts'
import { bytesText, type JobId } from '../../protocol/index.ts'
import { ChunkFiles } from './chunk-files.ts'
import { unlessMissing } from './chunk-packs.ts'
import { KeptManifests } from './kept-manifests.ts'
import { listChunks, SnapshotChunks, spaceOf } from './snapshot-chunks.ts'

/** Identifies a stored snapshot. Users share no content, so none can learn what another has stored. */
export interface SnapshotName {
  readonly owner: string
  readonly sha256: string
}

export interface FolderStoreOptions {
  /** The size above which snapshots that no unfinished job needs are removed, least recently used first. */
  readonly bytesMax: number
  readonly isUnfinished: (jobId: JobId) => boolean
  readonly wallMs: () => number
  /** How long a snapshot is safe after each use. Default: `GRACE_MS`. */
  readonly graceMs?: number
}

/** A snapshot is safe for this long after each use, which covers the time between its upload and its job. */
const GRACE_MS = 5 * 60_000
/** Limits on the snapshots that no unfinished job needs. Garbage collection reads the manifest of each. */
const UNUSED_MS_MAX = 7 * 86_400_000
const SNAPSHOTS_COUNT_MAX = 200
/** The most space for the manifests of snapshots that are gone. */
const MANIFESTS_BYTES_MAX = 256 * 1024 ** 2
/** Disk space that folders leave free, so that the daemon can still write its logs: the smaller of these. */
const FREE_BYTES_MIN = 1024 ** 3
const FREE_SHARE_MIN = 0.05
/** Limits on the manifests in memory, not counting the one that was read last. */
const LOADED_COUNT_MAX = 16
const LOADED_ENTRIES_MAX = 200_000
/** While chunks stream, a use is recorded and the free space is measured this often, and not for each chunk. */
const CHECK_MS = 1_000
const UNCHECKED_BYTES_MAX = 4 * 1024 ** 2
/** How long chunks that were seen on disk count as stored for the snapshots that follow, without another look. */
const SEEN_MS_MAX = 3_600_000
const SUSPECTS_COUNT_MAX = 1_000

interface Loaded {
  readonly manifest: DecodedManifest
  readonly chunks: SnapshotChunks
  /** The chunks of the root and the manifest. */
  readonly head: readonly Chunk[]
  /** The content that this node lacked at first, if that was little. Other nodes probably lack it too. */
  added?: readonly Chunk[]
  /** Whether all chunks were found on disk. */
  isComplete: boolean
  /** When the chunk that was seen longest ago was found on disk. */
  seenAtMs: number
}

/**
 * Stores the snapshots of folders. `OWNER/chunks/` has the content. `OWNER/uses/` has the roots for garbage collection
 * as empty files: `SHA256`, whose time is that of the last use, and `SHA256.JOB` for each job that needs the snapshot.
 */
export class FolderStore {
  readonly root: string
  readonly #options: FolderStoreOptions
  readonly #graceMs: number
  readonly #chunks = new Map<string, ChunkFiles>()
  readonly #loaded = new Map<string, Loaded>()
  readonly #decoding = new Map<string, Promise<Loaded>>()
  /** Keeps garbage collection from removing chunks while a snapshot is being written or checked. */
  readonly #mutex = new Mutex()
  readonly #writeListeners = new Set<() => void>()
  /** The snapshots in which a read has found damage. Their next check reads every chunk, since damage seldom comes alone. */
  readonly #suspects = new BoundedSet<string>(SUSPECTS_COUNT_MAX)
  #lastUse = { key: '', atMs: 0 }
  /** How much may be written before the free space is measured again. */
  #allowance = { bytes: 0, untilMs: 0 }

  constructor(root: string, options: FolderStoreOptions) {
    this.root = root
    this.#options = options
    this.#graceMs = options.graceMs ?? GRACE_MS
  }

  sink(name: SnapshotName): ChunkSink {
    return { missing: () => this.missing(name), write: (chunks) => this.write(name, chunks) }
  }

  /** Returns the chunks to store next. If there are none, the snapshot is durable. Throws `DISK_FULL` if it cannot fit. */
  async missing(name: SnapshotName): Promise<Missing> {
    this.touch(name)
    await this.#removeDamaged(name)
    if (this.#loaded.get(snapshotKey(name))?.isComplete) return { chunks: [], bytes: 0 }
    const missing = await this.#mutex.run(() => this.#findMissing(name))
    await this.#requireSpace(missing.bytes)
    return missing
  }

  /** Returns the chunks to store next for part of a snapshot. A part is only a cache, and is not made durable. */
  async missingIn(name: SnapshotName, part: SnapshotPart): Promise<Missing> {
    this.keepInUse(name)
    await this.#removeDamaged(name)
    const found = await this.#mutex.run(() => this.#load(name))
    if (Array.isArray(found)) return { chunks: found.filter(({ sha256 }) => !this.has(name, sha256)), bytes: 0 }
    this.#remember(name, found)
    const [files, missing, slice] = [this.#chunksOf(name.owner), new Map<string, Chunk>(), new TimeSlice()]
    for (const entry of found.isComplete ? [] : part.select(found.manifest)) {
      for (const chunk of entry.type === 'file' ? chunksOf(entry) : [])
        if (files.sizeOf(chunk.sha256) !== chunk.bytes) missing.set(chunk.sha256, chunk)
      if (slice.isOver) await slice.next()
    }
    const chunks = [...missing.values()]
    const bytes = sizeOfChunks(chunks)
    await this.#requireSpace(bytes)
    return { chunks: chunks.slice(0, MISSING_COUNT_MAX), bytes }
  }

  async #removeDamaged(name: SnapshotName): Promise<void> {
    if (!this.#suspects.has(snapshotKey(name))) return
    const [files, slice] = [this.#chunksOf(name.owner), new TimeSlice()]
    for (const { sha256 } of await this.#referencesOf(name)) {
      files.read(sha256)
      if (slice.isOver) await slice.next()
    }
    this.#suspects.delete(snapshotKey(name))
  }

  async #requireSpace(bytes: number): Promise<void> {
    this.#allowance.bytes -= bytes
    if (bytes === 0 || (this.#allowance.bytes >= 0 && performance.now() < this.#allowance.untilMs)) return
    const spareBytes = (await this.#freeBytes()) - bytes
    this.#allowance = { bytes: Math.min(spareBytes, UNCHECKED_BYTES_MAX), untilMs: performance.now() + CHECK_MS }
    if (spareBytes >= 0) return
    await this.collectGarbage(0)
    const freeBytes = await this.#freeBytes()
    if (bytes <= freeBytes) return
    const sizes = `it needs ${bytesText(bytes)}, and ${this.root} has ${bytesText(freeBytes)} to spare`
    throw new RoostError('DISK_FULL', `cannot store the folder: ${sizes}`, {
      hint: 'free some disk space, or list large files in .roostignore',
    })
  }

  /** Stores chunks. A caller that has computed their `hashes` may pass them. */
  async write(name: SnapshotName, chunks: readonly Uint8Array[], hashes: readonly string[] = []): Promise<void> {
    if (chunks.length === 0) return
    this.keepInUse(name)
    await this.#requireSpace(chunks.reduce((sum, { length }) => sum + length, 0))
    await this.#mutex.run(async () => {
      const [files, slice] = [this.#chunksOf(name.owner), new TimeSlice()]
      await files.packs.load()
      const named = chunks.map((data, at) => ({ data, sha256: hashes[at] ?? sha256Of(data) }))
      const listed = this.#loaded.get(snapshotKey(name))?.chunks
      for (const _ of files.write(named, (sha256) => listed?.isWholeFile(sha256) ?? false)) {
        for (const listener of this.#writeListeners) listener()
        if (slice.isOver) await slice.next()
      }
    })
  }

  /** Waits until any chunk is written, or for `timeoutMs`. */
  nextWrite(timeoutMs: number): Disposable & { readonly promise: Promise<void> } {
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = setTimeout(resolve, timeoutMs).unref()
    this.#writeListeners.add(resolve)
    const dispose = (): void => {
      clearTimeout(timer)
      this.#writeListeners.delete(resolve)
    }
    return { promise, [Symbol.dispose]: dispose }
  }

  /** With `bytes`, a chunk that a crash has cut short does not count. */
  has({ owner }: SnapshotName, sha256: string, bytes?: number): boolean {
    const storedBytes = this.#chunksOf(owner).sizeOf(sha256)
    return storedBytes !== undefined && storedBytes === (bytes ?? storedBytes)
  }

  /** Returns the chunks of a snapshot, stored or not, or undefined until its manifest is stored. */
  async listChunks(name: SnapshotName): Promise<SnapshotChunks | undefined> {
    const found = await this.#load(name)
    if (Array.isArray(found)) return undefined
    this.#remember(name, found)
    return found.chunks
  }

  /** Reads the chunks to send unasked: the root, the manifest and a small edit, as far as they fit. */
  async readHead(name: SnapshotName): Promise<Uint8Array[]> {
    const { head, added = [] } = await this.#require(name)
    const batch: Uint8Array[] = []
    let bytesLeft = UNASKED_CHUNKS_BYTES_MAX
    for (const { sha256, bytes } of [...head, ...added].slice(0, BATCH_COUNT_MAX)) {
      if (bytes > bytesLeft || !this.has(name, sha256)) continue
      batch.push(this.read(name, sha256))
      bytesLeft -= bytes
    }
    return batch
  }

  /** Reads one batch of chunks for another node. Throws `DENIED` for a chunk that is not part of the snapshot. */
  async readBatch(name: SnapshotName, hashes: readonly string[]): Promise<Uint8Array[]> {
    const { chunks } = await this.#require(name)
    const [batch, slice] = [[] as Uint8Array[], new TimeSlice()]
    let bytesLeft = BATCH_BYTES_MAX
    for (const sha256 of hashes) {
      if (!(await chunks.has(sha256))) throw new RoostError('DENIED', "the chunk is not part of the job's folder")
      const data = this.read(name, sha256)
      bytesLeft -= data.length
      if (bytesLeft < 0) throw new RoostError('MESSAGE_TOO_LARGE', `the chunks exceed ${BATCH_BYTES_MAX} bytes`)
      batch.push(data)
      if (slice.isOver) await slice.next()
    }
    return batch
  }

  /** Reads a chunk. Throws `OBJECT_CORRUPT` if it is damaged or gone; `missing` then asks for it again. */
  read(name: SnapshotName, sha256: string): Uint8Array {
    const data = this.#chunksOf(name.owner).read(sha256)
    if (data) return data
    this.#suspects.add(snapshotKey(name))
    this.#loaded.clear()
    throw new RoostError('OBJECT_CORRUPT', 'part of the stored folder is missing or damaged', {
      hint: 'submit the job again, which sends that part again',
    })
  }

  /** Makes an open, empty file a reflink of a chunk that has just been read. Returns whether it could. */
  clone({ owner }: SnapshotName, chunk: Chunk, fd: number): boolean {
    return this.#chunksOf(owner).clone(chunk, fd)
  }

  async manifest(name: SnapshotName): Promise<Manifest> {
    return (await this.#require(name)).manifest
  }

  /** Keeps the manifest of a stored snapshot after its contents have gone. */
  keepManifest({ owner, sha256 }: SnapshotName): void {
    try {
      new KeptManifests(join(this.root, owner)).add(sha256, this.#options.wallMs())
    } catch (thrown) {
      throw diskError(thrown, 'cannot store the folder', 'STORE_FAILED')
    }
  }

  /** Returns a manifest if it is stored. That does not count as a use. */
  async findManifest(name: SnapshotName): Promise<Manifest | undefined> {
    const found = await this.#load(name)
    return Array.isArray(found) ? undefined : found.manifest
  }

  /** Records a use of the snapshot. With `jobId`, also keeps it until that job has ended. */
  touch({ owner, sha256 }: SnapshotName, jobId?: JobId): void {
    const path = join(this.root, owner, 'uses', jobId === undefined ? sha256 : `${sha256}.${jobId}`)
    const now = new Date(this.#options.wallMs())
    try {
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
      closeSync(openSync(path, 'a', 0o600))
      utimesSync(path, now, now)
    } catch (thrown) {
      throw diskError(thrown, 'cannot store the folder', 'STORE_FAILED')
    }
  }

  /** Lists the jobs that keep a snapshot here, with the Unix time in milliseconds at which each last asked for that. */
  async pins(): Promise<Map<JobId, number>> {
    const pins = new Map<JobId, number>()
    for (const { jobId, marker } of await this.#listPins()) {
      const status = statSync(`${marker}.${jobId}`, { throwIfNoEntry: false })
      if (status) pins.set(jobId, status.mtimeMs)
    }
    return pins
  }

  /** Makes the next garbage collection remove a job's snapshot, unless another job keeps it or it is used before then. */
  async discard(discarded: JobId): Promise<void> {
    for (const { jobId, marker } of await this.#listPins()) {
      if (jobId !== discarded) continue
      rmSync(`${marker}.${jobId}`, { force: true })
      if (statSync(marker, { throwIfNoEntry: false })) utimesSync(marker, 0, 0)
    }
  }

  async #listPins(): Promise<{ readonly jobId: JobId; readonly marker: string }[]> {
    const pins = []
    for (const owner of (await readdir(this.root).catch(unlessMissing)) ?? [])
      for (const file of (await readdir(join(this.root, owner, 'uses')).catch(unlessMissing)) ?? []) {
        const [sha256 = '', jobId] = file.split('.')
        if (jobId !== undefined) pins.push({ jobId, marker: join(this.root, owner, 'uses', sha256) })
      }
    return pins
  }

  /** Records a use of the snapshot, unless this method has just done so. */
  keepInUse(name: SnapshotName): void {
    const use = { key: snapshotKey(name), atMs: this.#options.wallMs() }
    if (use.key === this.#lastUse.key && Math.abs(use.atMs - this.#lastUse.atMs) < CHECK_MS) return
    this.touch(name)
    this.#lastUse = use
  }

  /** Removes the snapshots that exceed the limits, and then the chunks that no snapshot refers to. Returns the size of the rest. */
  collectGarbage(bytesMax = this.#options.bytesMax): Promise<number> {
    return this.#mutex.run(async () => {
      const owners = (await readdir(this.root).catch(unlessMissing)) ?? []
      const wanted = new Map(owners.map((owner) => [owner, new Set<string>()]))
      const uses = (await Promise.all(owners.map((owner) => this.#usesOf(owner)))).flat()
      uses.sort((one, other) => Number(other.isPinned) - Number(one.isPinned) || one.idleMs - other.idleMs)
      let bytes = 0
      for (const [at, { name, isPinned, idleMs }] of uses.entries()) {
        const kept = wanted.get(name.owner)!
        const added = (await this.#referencesOf(name)).filter(({ sha256 }) => !kept.has(sha256))
        const fits = bytes + sizeOfChunks(added) <= bytesMax && at < SNAPSHOTS_COUNT_MAX && idleMs < UNUSED_MS_MAX
        const marker = join(this.root, name.owner, 'uses', name.sha256)
        // Read the time again, because the snapshot may have been used since the collection began.
        if (isPinned || fits || this.#idleMs(marker) < this.#graceMs) {
          bytes += sizeOfChunks(added)
          for (const { sha256 } of added) kept.add(sha256)
        } else {
          this.#loaded.delete(snapshotKey(name))
          rmSync(marker, { force: true })
        }
      }
      bytes += await this.#retainManifests(wanted, Math.min(MANIFESTS_BYTES_MAX, bytesMax - bytes))
      const active = new Set(uses.filter(({ idleMs }) => idleMs < this.#graceMs).map(({ name }) => name.owner))
      const failures: unknown[] = []
      for (const [owner, kept] of wanted) {
        const files = this.#chunksOf(owner)
        // Repacking one user's chunks needs room, which the garbage of the next may be taking.
        await files.retain(kept).catch((thrown: unknown) => failures.push(thrown))
        if (!active.has(owner)) files.packs.release()
      }
      if (failures.length > 0) throw failures[0]
      return bytes
    })
  }

  /** Adds the chunks of the kept manifests to each user's, as far as they fit. Returns their size. */
  async #retainManifests(wanted: ReadonlyMap<string, Set<string>>, bytesMax: number): Promise<number> {
    let bytes = 0
    for (const [owner, kept] of wanted) {
      const files = this.#chunksOf(owner)
      await files.packs.load()
      await new KeptManifests(join(this.root, owner)).retain(this.#options.wallMs(), (sha256) => {
        const root = files.read(sha256)
        if (!root) return false
        const added = [{ sha256, bytes: root.length }, ...decodeRoot(root).pages].filter((one) => !kept.has(one.sha256))
        if (added.length > 0 && bytes + sizeOfChunks(added) > bytesMax) return false
        bytes += sizeOfChunks(added)
        for (const chunk of added) kept.add(chunk.sha256)
        return true
      })
    }
    return bytes
  }

  /** Lists a user's snapshots, and removes the pins of finished jobs. */
  async #usesOf(owner: string): Promise<{ name: SnapshotName; isPinned: boolean; idleMs: number }[]> {
    const directory = join(this.root, owner, 'uses')
    const [all, pinned, slice] = [new Set<string>(), new Set<string>(), new TimeSlice()]
    for (const file of (await readdir(directory).catch(unlessMissing)) ?? []) {
      const [sha256 = '', jobId] = file.split('.')
      all.add(sha256)
      if (jobId === undefined) continue
      if (this.#options.isUnfinished(jobId)) pinned.add(sha256)
      else if (this.#idleMs(join(directory, sha256)) > this.#graceMs) rmSync(join(directory, file))
      if (slice.isOver) await slice.next()
    }
    // A job's snapshot counts as used until the job ends, so that a long job can still be rerun.
    for (const sha256 of pinned) this.#refresh(join(directory, sha256))
    return [...all].map((sha256) => ({
      name: { owner, sha256 },
      isPinned: pinned.has(sha256),
      idleMs: this.#idleMs(join(directory, sha256)),
    }))
  }

  #refresh(marker: string): void {
    const now = new Date(this.#options.wallMs())
    if (statSync(marker, { throwIfNoEntry: false })) utimesSync(marker, now, now)
  }

  #idleMs(marker: string): number {
    return this.#options.wallMs() - (statSync(marker, { throwIfNoEntry: false })?.mtimeMs ?? 0)
  }

  /** Returns the chunks that a snapshot is known to need. An invalid snapshot needs none. */
  async #referencesOf(name: SnapshotName): Promise<readonly Chunk[]> {
    try {
      const found = await this.#load(name)
      if (Array.isArray(found)) return found
      return Array.from(await listChunks(found.manifest, found.head), ([sha256, bytes]) => ({ sha256, bytes }))
    } catch (thrown) {
      if (asRoostError(thrown).code.startsWith('MESSAGE_')) return []
      throw thrown
    }
  }

  async #findMissing(name: SnapshotName): Promise<Missing> {
    const files = this.#chunksOf(name.owner)
    await files.packs.refresh()
    const found = await this.#load(name)
    if (Array.isArray(found)) return { chunks: found.filter(({ sha256 }) => !files.sizeOf(sha256)), bytes: 0 }
    this.#remember(name, found)
    const base = this.#baseOf(name, found)
    found.seenAtMs = base?.seenAtMs ?? this.#options.wallMs()
    const [chunks, slice] = [[] as Chunk[], new TimeSlice()]
    const unseen = await (base ? listChunks(found.manifest, found.head, base.manifest) : found.chunks.sizes())
    for (const [sha256, bytes] of unseen) {
      if (files.sizeOf(sha256) !== bytes) chunks.push({ sha256, bytes })
      if (slice.isOver) await slice.next()
    }
    if (chunks.length === 0) await files.sync()
    found.added ??= sizeOfChunks(chunks) <= UNASKED_CHUNKS_BYTES_MAX ? chunks : []
    found.isComplete = chunks.length === 0
    return {
      chunks: chunks.slice(0, MISSING_COUNT_MAX),
      bytes: sizeOfChunks(chunks),
      folderBytes: await spaceOf(chunks, found.manifest, base?.manifest),
    }
  }

  /** Returns a durable snapshot whose chunks need no check, so that an edit of a large folder costs few system calls. */
  #baseOf(name: SnapshotName, { head }: Loaded): Loaded | undefined {
    const nowMs = this.#options.wallMs()
    const isFresh = ({ isComplete, seenAtMs }: Loaded): boolean =>
      isComplete && Math.abs(nowMs - seenAtMs) < SEEN_MS_MAX
    const base = this.#closestTo(name, head, isFresh)
    // Someone may have emptied the store to free space.
    return base?.head.every(({ sha256 }) => this.has(name, sha256)) ? base : undefined
  }

  /** Returns the owner's latest snapshot in memory that shares the most of these chunks of a manifest, if any does. */
  #closestTo(
    { owner }: SnapshotName,
    head: readonly Chunk[],
    isUsable: (loaded: Loaded) => boolean,
  ): Loaded | undefined {
    let best: { readonly loaded?: Loaded; readonly count: number } = { count: 1 }
    for (const [key, loaded] of this.#loaded) {
      if (!key.startsWith(`${owner}/`) || !isUsable(loaded)) continue
      const count = head.filter(({ sha256 }) => loaded.manifest.pages.has(sha256)).length
      if (count >= best.count) best = { loaded, count }
    }
    return best.loaded
  }

  async #require(name: SnapshotName): Promise<Loaded> {
    this.touch(name)
    const found = await this.#load(name)
    if (Array.isArray(found)) throw folderNotStored()
    this.#remember(name, found)
    return found
  }

  /** Reads a snapshot's manifest. If part of it is missing, returns the chunks that it is known to consist of. */
  async #load(name: SnapshotName): Promise<Loaded | Chunk[]> {
    const [key, files] = [snapshotKey(name), this.#chunksOf(name.owner)]
    await files.packs.load()
    const known = this.#loaded.get(key) ?? this.#decoding.get(key)
    if (known) return known
    const root = files.read(name.sha256)
    const { version, pages } = root ? decodeRoot(root) : { version: undefined, pages: [] }
    const own = [{ sha256: name.sha256, bytes: root?.length ?? CHUNK_BYTES }, ...pages]
    if (!root || !pages.every(({ sha256 }) => this.has(name, sha256))) return own
    const earlier = this.#closestTo(name, own, () => true)?.manifest
    const texts = pages.map(({ sha256 }) => (knowsPage(earlier, version, sha256) ? sha256 : files.read(sha256)))
    if (!texts.every((text) => text !== undefined)) return own
    const decoding = decodeManifest(texts, version, earlier)
      .then(async (manifest): Promise<Loaded> => {
        const chunks = await SnapshotChunks.of(manifest, own, earlier)
        return this.#loaded.get(key) ?? { manifest, chunks, head: own, isComplete: false, seenAtMs: 0 }
      })
      .finally(() => this.#decoding.delete(key))
    this.#decoding.set(key, decoding)
    return decoding
  }

  #remember(name: SnapshotName, loaded: Loaded): void {
    this.#loaded.delete(snapshotKey(name))
    let entriesCount = 0
    for (const [at, [key, { manifest }]] of [...this.#loaded].reverse().entries()) {
      entriesCount += manifest.entries.length
      if (at >= LOADED_COUNT_MAX || (at > 0 && entriesCount > LOADED_ENTRIES_MAX)) this.#loaded.delete(key)
    }
    this.#loaded.set(snapshotKey(name), loaded)
  }

  #chunksOf(owner: string): ChunkFiles {
    const files =
      this.#chunks.get(owner) ?? new ChunkFiles(join(this.root, owner, 'chunks'), () => this.#loaded.clear())
    this.#chunks.set(owner, files)
    return files
  }

  async #freeBytes(): Promise<number> {
    const { bavail, blocks, bsize } = await statfs(this.root)
    return Math.max(0, bavail * bsize - Math.min(FREE_BYTES_MIN, FREE_SHARE_MIN * blocks * bsize))
  }
}

export function snapshotKey({ owner, sha256 }: SnapshotName): string {
  return `${owner}/${sha256}`
}

export function folderNotStored(): RoostError {
  return new RoostError('RECORD_NOT_FOUND', "the job's folder is not stored on this node", {
    hint: 'submit the job from its folder again, or rerun it on the machine where it was submitted',
  })
}
