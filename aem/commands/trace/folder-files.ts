import { createReadStream, lstatSync, readlinkSync, statSync, type Stats } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { diskError } from '../../data/disk/index.ts'
import { chunkingOf, contentIdOf, diskPath, TimeSlice } from '../../data/folders/index.ts'
import { HashCache, localFile } from '../../data/folders/scan/index.ts'
import { isAsFetched } from '../../data/merge/index.ts'
import { Destination, hashStart, Journal, linkDigest } from '../../data/results/index.ts'
import { submittedIdOf } from '../../protocol/index.ts'
import type { FileVersion } from './file-versions.ts'

/** A folder as it is now, to compare with what a run got or left. It reads a file only if its size and the hash cache do not tell. */
export class FolderFiles {
  readonly journal: Journal
  readonly directory: string
  readonly #cache: HashCache
  readonly #slice: TimeSlice

  constructor(stateDir: string | undefined, directory: string, signal: AbortSignal) {
    this.directory = directory
    this.journal = new Journal(stateDir, directory)
    this.#cache = HashCache.forInputs([{ name: '.', file: directory }])
    this.#slice = new TimeSlice(signal)
  }

  /** Describes a file so that it can be compared with `other`. `file` is its place on this machine. Returns undefined if there is none. */
  async versionOf(
    name: string,
    other: FileVersion | undefined,
    file = join(this.directory, name),
  ): Promise<FileVersion | undefined> {
    if (this.#slice.isOver) await this.#slice.next()
    const path = diskPath(file)
    try {
      // An input that the user names is followed if it is a link.
      const stats = (other?.bytes === undefined ? lstatSync : statSync)(path, { throwIfNoEntry: false })
      if (stats?.isSymbolicLink()) return { content: linkDigest(readlinkSync(path)) }
      if (!stats?.isFile()) return undefined
      const content = other?.bytes === stats.size ? await this.#contentOf(name, file, stats, other) : ''
      return { content, bytes: stats.size, mode: stats.mode, read: () => createReadStream(path) }
    } catch (thrown) {
      if ((thrown as NodeJS.ErrnoException).code === 'ENOTDIR') return undefined
      throw diskError(thrown, `cannot read ${file}`, 'FILE_UNREADABLE')
    }
  }

  /** Returns the job whose fetch left a path as it is now, if one did. */
  async writerOf(name: string): Promise<string | undefined> {
    const record = this.journal.recordOf(name)
    const isFetched = record && (await isAsFetched(Destination.forReading(this.directory), record, name))
    return isFetched ? submittedIdOf(record.job) : undefined
  }

  async #contentOf(name: string, file: string, stats: Stats, other: FileVersion): Promise<string> {
    const chunking = chunkingOf(other.content)
    const cached = this.#cache.get(localFile(name, file, stats), chunking ?? 'fixed')
    if (cached && chunkingOf(contentIdOf(cached)) === chunking) return contentIdOf(cached)
    await using opened = await open(diskPath(file))
    const { digest, hasBase } = await hashStart(opened.fd, stats.size, { bytes: stats.size, content: other.content })
    if (hasBase) return other.content
    return chunking ? `${chunking}:${digest}` : digest
  }
}
