import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { ARCHIVED_COUNT_MAX, OBJECT_BYTES_MAX, posixError, type ArchiveEntry } from '../../protocol/index.ts'
import { readObjects } from './bundle-reader.ts'
import { BundleWriter, type Placed } from './bundle-writer.ts'
import type { Run } from './run.ts'

/** The maximum number of files in a bundle, and of earlier copies that wait to be checked. */
const FILES_COUNT_MAX = 10_000
/** The maximum number of files whose bundles are stored but not yet read back. Each takes about 1 KiB of memory. */
const UNVERIFIED_COUNT_MAX = 100_000

type File = ArchiveEntry & Required<Pick<ArchiveEntry, 'contents'>>
type CopiedFile = File & Required<Pick<ArchiveEntry, 'copy'>>
type Stored = Placed & { readonly file: File; readonly bundle: string }
type Sent = { readonly bundle: string; readonly bytes: number; readonly sha256: string }

/**
 * Copies a tree to an archive. The catalog hears of a copy, and frees a file, only after this run has read that copy
 * back from the archive. That can take hours, so it stores the next bundles meanwhile. A second run copies only what has
 * changed.
 */
export class Archiving {
  readonly #run: Run
  readonly #path: string
  readonly #frees: boolean
  #writer: BundleWriter | undefined
  /** The files in the bundle that is being written, by map. */
  readonly #bundled = new Map<number, Placed & { readonly file: File }>()
  /** The maps that were met, so that a file with several names is handled once. */
  readonly #seen = new Set<number>()
  readonly #unchecked: CopiedFile[] = []
  readonly #freed: Stored[] = []
  /** The bundles that are being read back. Their promises never reject. */
  readonly #unverified = new Map<Promise<void>, { readonly filesCount: number; readonly bytes: number }>()
  /** The first failure to read a bundle back, after which no more are stored. */
  #fault: { readonly thrown: unknown } | undefined
  #hasStored = false

  constructor(run: Run, path: string, frees: boolean) {
    this.#run = run
    this.#path = path
    this.#frees = frees
  }

  async run(): Promise<void> {
    try {
      for await (const entry of this.#run.volume.listForArchive(this.#path, { isFreedOnly: false })) {
        this.#run.signal.throwIfAborted()
        await this.#take(entry)
        if (this.#unchecked.length === FILES_COUNT_MAX) await this.#checkEarlierCopies()
        if (this.#freed.length === ARCHIVED_COUNT_MAX) await this.#freeAgain()
      }
      await this.#checkEarlierCopies()
      await this.#freeAgain()
      // Directories, links and empty files cannot be recorded, so they go along only with new data.
      if (this.#bundled.size > 0 || this.#hasStored) await this.#storeBundle()
    } finally {
      // Each stored bundle is settled by itself, whatever became of the others.
      await Promise.all(this.#unverified.keys())
      await this.#writer?.close()
    }
    if (this.#fault) throw this.#fault.thrown
  }

  async #take(entry: ArchiveEntry): Promise<void> {
    const { failures, self, archive } = this.#run
    const { path, contents, copy } = entry
    if (entry.isClosed) return failures.add(path, posixError('EACCES', path))
    if (!contents) return (await this.#openBundle()).addEmpty(entry)
    if (!entry.isOwned) return failures.add(path, posixError('EPERM', path))
    const first = this.#bundled.get(contents.map)
    if (first) return this.#writer?.addHardLink(entry, first.file.path)
    if (this.#seen.has(contents.map)) return
    this.#seen.add(contents.map)
    const file = { ...entry, contents }
    if (!copy) return this.#copy(file)
    const isHere = copy.node === self && copy.archive === archive.name
    if (!isHere || (this.#frees && !copy.isFreed)) this.#unchecked.push({ ...file, copy })
    else if (this.#frees) this.#freed.push({ ...copy, file })
  }

  async #copy(file: File): Promise<void> {
    const { archive, site, volume, reader, done, failures, signal } = this.#run
    const { path, contents, sizeBytes } = file
    const isFull = (this.#writer?.sizeBytes ?? 0) + sizeBytes > archive.bundleBytes
    if (this.#bundled.size >= (isFull ? 1 : FILES_COUNT_MAX)) await this.#storeBundle()
    if (this.#bundled.size === 0) await this.#awaitRoom(Math.max(sizeBytes, archive.bundleBytes))
    const writer = await this.#openBundle()
    try {
      if (sizeBytes > OBJECT_BYTES_MAX) await site.requireRoom(sizeBytes)
      const placed = await writer.addFile(file, {
        chunks: volume.chunksOf({ ...contents, sizeBytes }),
        fetch: (chunk) => reader.get(volume, { ...chunk, path }, signal),
      })
      this.#bundled.set(contents.map, { ...placed, file })
      done.bytes += sizeBytes
    } catch (thrown) {
      const { code, message, hint } = asRoostError(thrown)
      const isOfFile = ['OBJECT_CORRUPT', 'ESTALE', 'TRANSFER_FAILED'].includes(code)
      failures.add(path, isOfFile ? new RoostError('TRANSFER_FAILED', `${path}: ${message}`, { hint }) : thrown)
    }
  }

  /** Waits until a bundle of this size can be written while earlier ones come back. */
  async #awaitRoom(bytes: number): Promise<void> {
    while (this.#unverified.size > 0) {
      const waiting = [...this.#unverified]
      const filesCount = waiting.reduce((sum, [, bundle]) => sum + bundle.filesCount, 0)
      const largestBytes = waiting.reduce((most, [, bundle]) => Math.max(most, bundle.bytes), 0)
      if (filesCount < UNVERIFIED_COUNT_MAX && (await this.#run.site.hasRoomToSpare(bytes + largestBytes))) break
      await Promise.race(waiting.map(([verifying]) => verifying))
    }
    if (this.#fault) throw this.#fault.thrown
  }

  async #openBundle(): Promise<BundleWriter> {
    const { site, volume, isEncrypted } = this.#run
    this.#writer ??= await BundleWriter.create(site.outgoing, { name: volume.name, isEncrypted })
    return this.#writer
  }

  async #storeBundle(): Promise<void> {
    const { site, signal } = this.#run
    if (!this.#writer) return
    if (this.#fault) throw this.#fault.thrown
    const bundle = site.nameBundle()
    await this.#writer.finish(bundle)
    const bytes = this.#writer.sizeBytes
    this.#writer = undefined
    const sha256 = await hashFile(site.outgoing, signal)
    await site.put(bundle)
    // The trial may be as slow as the read-back, so they run together. `#send` reports its failure.
    if (this.#frees) site.requireKeeping().catch(() => {})
    const stored = Array.from(this.#bundled.values(), (placed) => ({ ...placed, bundle }))
    this.#bundled.clear()
    this.#hasStored = true
    const verifying: Promise<void> = this.#verify({ bundle, bytes, sha256 }, stored)
      .catch((thrown: unknown) => void (this.#fault ??= { thrown }))
      .finally(() => this.#unverified.delete(verifying))
    this.#unverified.set(verifying, { filesCount: stored.length, bytes })
  }

  /** Reads a new bundle back, and records its files if it is unchanged. */
  async #verify({ bundle, bytes, sha256 }: Sent, stored: Stored[]): Promise<void> {
    const { site, done, signal } = this.#run
    if ((await site.fetch(bundle, bytes, (path) => hashFile(path, signal))) !== sha256)
      throw site.failure(`${bundle} came back different from what was stored, so its files stay on disk`)
    const recordedCount = await this.#record(stored)
    done.filesCount += recordedCount
  }

  /**
   * Reads back the copies of earlier runs, and copies a file again if that fails. This also lets another machine
   * take over an archive.
   */
  async #checkEarlierCopies(): Promise<void> {
    const bundles = Map.groupBy(this.#unchecked.splice(0), ({ copy }) => copy.bundle)
    const faults = await Promise.all(Array.from(bundles, ([bundle, files]) => this.#checkBundle(bundle, files)))
    for (const [file, fault] of faults.flatMap((ofBundle) => [...ofBundle])) {
      if (!file.copy.isFreed) await this.#copy(file)
      else {
        const message = `${file.path} is freed, and this is not its archive (${fault})`
        const error = new RoostError('TRANSFER_FAILED', message, { hint: 'to move it, recall it first' })
        this.#run.failures.add(file.path, error)
      }
    }
  }

  /** Records the good copies in an earlier bundle. Returns what is wrong with each of the others. */
  async #checkBundle(bundle: string, files: readonly CopiedFile[]): Promise<Map<CopiedFile, string>> {
    const faults = new Map<CopiedFile, string>()
    const bytes = Math.max(...files.map(({ copy, sizeBytes }) => copy.offset + sizeBytes))
    const checking = this.#run.site.fetch(bundle, bytes, async (path) => {
      for (const file of files) {
        const fault = await faultOf(this.#rebuild(file, path))
        if (fault !== undefined) faults.set(file, fault)
      }
    })
    const missing = await faultOf(checking)
    if (missing !== undefined) return new Map(files.map((file) => [file, missing]))
    await this.#record(files.filter((file) => !faults.has(file)).map((file) => ({ ...file.copy, file })))
    return faults
  }

  /** Does all that a recall would, except that it stores nothing. */
  async #rebuild({ contents, copy: { offset }, sizeBytes }: CopiedFile, bundlePath: string): Promise<void> {
    const { volume, isEncrypted, signal } = this.#run
    const chunks = volume.chunksOf({ ...contents, sizeBytes })
    for await (const _ of readObjects(bundlePath, { offset, sizeBytes, isEncrypted, chunks })) signal.throwIfAborted()
  }

  /** Releases whatever a failed recall has brought back of files that are still freed. */
  async #freeAgain(): Promise<void> {
    if (this.#freed.length > 0) await this.#send(this.#freed.splice(0))
  }

  /** Records verified copies, and frees their files if that was asked. Returns the number of copies that are current. */
  async #record(stored: Stored[]): Promise<number> {
    const { failures, done } = this.#run
    let currentCount = stored.length
    while (stored.length > 0) {
      const batch = stored.splice(0, ARCHIVED_COUNT_MAX)
      for (const [at, outcome] of (await this.#send(batch)).entries()) {
        const { path, copy } = batch[at]!.file
        if (outcome === 'changed') currentCount--
        if (outcome !== 'done') failures.add(path, REFUSALS[outcome](path))
        else if (this.#frees && !copy?.isFreed) done.freedCount = (done.freedCount ?? 0) + 1
      }
    }
    return currentCount
  }

  async #send(batch: readonly Stored[]): Promise<readonly ('done' | keyof typeof REFUSALS)[]> {
    const { volume, archive, site, signal } = this.#run
    if (this.#frees) await site.requireKeeping()
    signal.throwIfAborted()
    const files = batch.map(({ file: { inode, contents }, bundle, offset, sha256 }) => ({
      ...{ inode, map: contents.map },
      ...{ bundle, offset, sha256 },
    }))
    const command = { place: { path: this.#path }, archive: archive.name, frees: this.#frees, files }
    return (await volume.execute('archived', { type: 'archive', ...command })).outcomes
  }
}

const REFUSALS = {
  changed: (path: string) =>
    new RoostError('ESTALE', `${path} was changed or removed while it was copied`, { hint: 'run the command again' }),
  foreign: (path: string) => posixError('EPERM', path),
  snapshot: (path: string) =>
    new RoostError('EPERM', `${path} is in a snapshot, so only the volume's owner can free it`),
  pinned: (path: string) => new RoostError('EBUSY', `${path} is pinned, so it stays on disk`),
  locked: (path: string) =>
    new RoostError('EBUSY', `${path} is open for writing, locked or part of an open database, so it stays on disk`, {
      hint: 'close the program that uses it, and run the command again',
    }),
}

/** Returns why a copy cannot be used, if it cannot. Throws any error that is not about the copy. */
function faultOf(check: Promise<void>): Promise<string | undefined> {
  return check.then(
    () => undefined,
    (thrown: unknown) => {
      const { code, message } = asRoostError(thrown)
      if (['TRANSFER_FAILED', 'ARCHIVE_INVALID', 'ESTALE'].includes(code)) return message
      throw thrown
    },
  )
}

async function hashFile(path: string, signal: AbortSignal): Promise<string> {
  const hash = createHash('sha256')
  for await (const bytes of createReadStream(path, { highWaterMark: OBJECT_BYTES_MAX, signal })) hash.update(bytes)
  return hash.digest('hex')
}
