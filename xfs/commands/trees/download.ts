import * as fs from 'node:fs'
import { open } from 'node:fs/promises'
import { isAbsolute } from 'node:path'
import { nonZeroRuns } from '../../../lib/common/index.ts'
import { asRoostError, free, RoostError } from '../../../overlay/index.ts'
import type { FileCopier, TreeEntry } from '../../copy/index.ts'
import { SMALL_OBJECT_BYTES_MAX } from '../../protocol/index.ts'
import { readLocal, writeError } from '../local-file.ts'
import { RequestSlots } from '../request-slots.ts'
import type { Tally } from '../tally.ts'
import { secondsOf, type LocalTree } from './local-tree.ts'
import type { VolumeTree } from './volume-tree.ts'

/** Files of at least this size are written by the daemon directly. */
const DELIVERED_BYTES_MIN = 8 * 1_048_576
/** A failed download is kept for the next attempt if it has reached this size. */
const KEPT_BYTES_MIN = 8 * 1_048_576
/** The limit on concurrent downloads of files that are not read in batches. Each reads ahead. */
const LARGE_COUNT_MAX = 32
const POLL_MS = 200
/** How often a download starts if its file keeps changing between being looked up and being opened. */
const TRIES_COUNT_MAX = 20

/**
 * Copies files from a volume to the local disk. Each has a temporary name until it is complete. A later download
 * verifies what an interrupted one has left against the chunks' hashes, so it need not know how that one ended.
 */
export class Download implements FileCopier {
  /** Keeps the batches of small reads full. */
  readonly concurrency = 192
  readonly from: VolumeTree
  readonly to: LocalTree
  readonly #tally: Tally
  readonly #slots: RequestSlots

  constructor(from: VolumeTree, to: LocalTree, tally: Tally) {
    this.from = from
    this.to = to
    this.#tally = tally
    // Several files that read ahead would exceed a limit for long.
    this.#slots = new RequestSlots(tally.limit ? 1 : LARGE_COUNT_MAX)
  }

  copy(listed: TreeEntry, path: string, mode: number): Promise<undefined> {
    const copy = (): Promise<undefined> => this.#copy(listed, path, mode)
    return listed.sizeBytes <= SMALL_OBJECT_BYTES_MAX ? copy() : this.#slots.run(copy)
  }

  async #copy(listed: TreeEntry, path: string, mode: number): Promise<undefined> {
    const part = this.to.parts.pathFor(path)
    try {
      const fd = fs.openSync(part, this.to.parts.adopt(path) ? 'r+' : 'wx', 0o600)
      try {
        const { modifiedMs } = await this.#fillWithCurrent(listed, part, fd)
        fs.futimesSync(fd, new Date(), secondsOf(modifiedMs))
        fs.fchmodSync(fd, mode)
      } finally {
        fs.closeSync(fd)
      }
      fs.renameSync(part, path)
    } catch (thrown) {
      throw await this.#keepOrRemove(path, thrown instanceof RoostError ? thrown : writeError(path, thrown))
    }
  }

  async hasSameContents(source: TreeEntry, existing: TreeEntry): Promise<boolean> {
    return (await this.#slots.run(() => matchingLocalBytes(this.from, source, existing.path))) === source.sizeBytes
  }

  /** Fills the part file, and returns the entry of the version that it then holds. */
  async #fillWithCurrent(listed: TreeEntry, part: string, fd: number): Promise<TreeEntry> {
    for (let source = listed, triesCount = 1; ; source = await this.from.require(listed.path), triesCount++)
      try {
        await this.#fill(source, part, fd)
        return source
      } catch (thrown) {
        if (asRoostError(thrown).code !== 'ESTALE' || triesCount === TRIES_COUNT_MAX) throw thrown
      }
  }

  async #fill(source: TreeEntry, part: string, fd: number): Promise<void> {
    let position = 0
    if (fs.fstatSync(fd).size > 0) {
      position = await matchingLocalBytes(this.from, source, part)
      fs.ftruncateSync(fd, position)
    }
    this.#tally.expect(source.sizeBytes - position)
    const { limit } = this.#tally
    if (!limit && position === 0 && source.sizeBytes >= DELIVERED_BYTES_MIN && (await this.#deliver(source, part, fd)))
      return
    let writtenUntil = position
    for await (const bytes of await this.from.read(source, position)) {
      await limit?.take(bytes.length)
      for (const [run, at] of nonZeroRuns(bytes, position))
        for (writtenUntil = at; writtenUntil < at + run.length;)
          writtenUntil += fs.writeSync(fd, run, writtenUntil - at, at + run.length - writtenUntil, writtenUntil)
      position += bytes.length
      this.#tally.bytes(bytes.length)
      free(bytes)
    }
    if (writtenUntil < position) fs.ftruncateSync(fd, position)
  }

  /** Asks the daemon to write the file directly. Returns false if it cannot, or if the file's version has changed. */
  async #deliver({ path, version }: TreeEntry, part: string, fd: number): Promise<boolean> {
    const { grid, volume } = this.from
    const { dev, ino } = fs.fstatSync(fd, { bigint: true })
    let seenBytes = 0
    const pollSize = (): void => {
      const { size } = fs.fstatSync(fd)
      this.#tally.bytes(size - seenBytes)
      seenBytes = size
    }
    const poller = setInterval(pollSize, POLL_MS)
    try {
      const file = isAbsolute(part) ? part : `${process.cwd()}/${part}`
      const asked = { path, ifVersion: version, file, identity: `${dev}:${ino}` }
      return (await grid.send<{ isDelivered: boolean }>(volume, 'POST', `/volumes/${volume}/deliveries`, asked))
        .isDelivered
    } finally {
      clearInterval(poller)
      pollSize()
    }
  }

  /** Disposes of the part file of a failed download, and returns the error to report. */
  async #keepOrRemove(path: string, error: RoostError): Promise<RoostError> {
    const part = await this.to.find(this.to.parts.pathFor(path), { isLink: true })
    if (!part) return error
    const isResumable = part.sizeBytes >= KEPT_BYTES_MIN && error.code !== 'DISK_FULL' && error.code !== 'ENOENT'
    const kept = isResumable ? this.to.parts.abandon(path) : undefined
    if (kept === undefined) {
      await this.to.remove(part).catch(() => {})
      return error
    }
    return new RoostError(error.code, error.message, {
      cause: error,
      hint: `${error.hint}; run the same command again to resume from ${kept}`,
    })
  }
}

/** Returns how many bytes at the start of a local file equal those of a file in a volume, in whole chunks. */
export async function matchingLocalBytes(volume: VolumeTree, file: TreeEntry, path: string): Promise<number> {
  await using local = await readLocal(path, open)
  let buffer: Buffer | undefined
  return await volume.matchingBytes(file, async (from, until) => {
    const into = (buffer ??= Buffer.allocUnsafe(until - from))
    const { bytesRead } = await readLocal(path, () => local.read(into, 0, until - from, from))
    return into.subarray(0, bytesRead)
  })
}
