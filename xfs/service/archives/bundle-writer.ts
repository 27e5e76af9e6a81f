import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'
import { posix } from 'node:path'
import { encodeHeader, END_OF_ARCHIVE, paddingOf, type TarHeader } from '../../commands/archive/index.ts'
import { OBJECT_BYTES_MAX, type ArchiveEntry } from '../../protocol/index.ts'
import { objectHash } from '../../store/index.ts'
import type { Chunk, ChunkObject } from './stored-objects.ts'

/**
 * A bundle is a tar file that ends with a manifest for `sha256sum -c`. A file is the entry `VOLUME/PATH`. If that does
 * not contain all of an object, as after a truncation, the whole object follows as `VOLUME.objects/HASH`. An encrypted
 * file is a directory, with its length in `size` and then each object as `OFFSET-BYTES`.
 */

/** The number of objects that are fetched ahead. */
const AHEAD_COUNT = 8
const ZEROS = Buffer.alloc(OBJECT_BYTES_MAX)

export interface Source {
  readonly chunks: AsyncIterable<Chunk>
  fetch(chunk: Chunk): Promise<Uint8Array>
}

/** Where a file starts in its bundle, and the hash of what is stored for it. */
export interface Placed {
  readonly offset: number
  readonly sha256: string
}

type Described = Pick<TarHeader, 'path' | 'type' | 'mode' | 'modifiedMs' | 'sizeBytes' | 'target'>

/** Writes one bundle to a local file. */
export class BundleWriter {
  readonly #volume: { readonly name: string; readonly isEncrypted: boolean }
  readonly #tar: Appender
  /** It has a line for each encrypted chunk, so it is kept on disk. */
  readonly #manifest: Appender

  private constructor(volume: { name: string; isEncrypted: boolean }, tar: Appender, manifest: Appender) {
    this.#volume = volume
    this.#tar = tar
    this.#manifest = manifest
  }

  static async create(path: string, volume: { name: string; isEncrypted: boolean }): Promise<BundleWriter> {
    return new BundleWriter(volume, await Appender.create(path), await Appender.create(`${path}.sha256`))
  }

  get sizeBytes(): number {
    return this.#tar.sizeBytes
  }

  /** Adds a directory, a symbolic link or an empty file. */
  async addEmpty(entry: ArchiveEntry): Promise<void> {
    const path = this.#volume.name + entry.path
    if (entry.type === 'file') await this.#addBytes({ ...entry, path }, new Uint8Array())
    else await this.#addHeader({ ...entry, path, sizeBytes: 0 })
  }

  /** Adds another name of a file that is in this bundle. An encrypted file is a directory, so it gets a symbolic link. */
  async addHardLink(entry: ArchiveEntry, firstPath: string): Promise<void> {
    const { name, isEncrypted } = this.#volume
    const link = isEncrypted
      ? ({ type: 'link', target: posix.relative(posix.dirname(entry.path), firstPath) } as const)
      : ({ type: 'hard-link', target: name + firstPath } as const)
    await this.#addHeader({ ...entry, ...link, path: name + entry.path, sizeBytes: 0 })
  }

  /** Adds a file. If that fails, the bundle is as it was before. */
  async addFile(entry: ArchiveEntry, source: Source): Promise<Placed> {
    const [offset, manifestBytes] = [this.#tar.sizeBytes, this.#manifest.sizeBytes]
    const file = { ...entry, path: this.#volume.name + entry.path }
    try {
      const adding = this.#volume.isEncrypted ? this.#addEncrypted(file, source) : this.#addPlain(file, source)
      return { offset, sha256: await adding }
    } catch (thrown) {
      await this.#tar.truncate(offset)
      await this.#manifest.truncate(manifestBytes)
      throw thrown
    }
  }

  /** Adds the manifest and closes the file. */
  async finish(bundle: string): Promise<void> {
    const { path, sizeBytes } = this.#manifest
    const header = { type: 'file', mode: 0o644, modifiedMs: Date.now(), sizeBytes } as const
    await this.#addHeader({ ...header, path: bundle.replace(/\.tar$/, '.sha256') })
    for await (const lines of createReadStream(path)) await this.#tar.append(lines)
    await this.#tar.append(Buffer.concat([ZEROS.subarray(0, paddingOf(sizeBytes)), END_OF_ARCHIVE]))
    await this.close()
  }

  async close(): Promise<void> {
    await Promise.all([this.#tar.close(), this.#manifest.close()])
  }

  async #addPlain(file: Described, source: Source): Promise<string> {
    const hash = createHash('sha256')
    const truncated: Chunk[] = []
    let writtenBytes = 0
    const write = async (bytes: Uint8Array): Promise<void> => {
      hash.update(bytes)
      writtenBytes += bytes.length
      await this.#tar.append(bytes)
    }
    const fillUntil = async (offset: number): Promise<void> => {
      while (writtenBytes < offset) await write(ZEROS.subarray(0, offset - writtenBytes))
    }
    await this.#addHeader(file)
    for await (const { chunk, object } of fetchAhead(source)) {
      await fillUntil(chunk.index * OBJECT_BYTES_MAX)
      await write(object.subarray(0, chunk.bytes))
      if (object.length !== chunk.bytes) truncated.push(chunk)
    }
    await fillUntil(file.sizeBytes)
    const sha256 = hash.digest('hex')
    await this.#endEntry(file, sha256)
    for (const chunk of truncated)
      await this.#addBytes(
        { ...file, mode: 0o600, path: `${this.#volume.name}.objects/${chunk.hash}` },
        await source.fetch(chunk),
      )
    return sha256
  }

  async #addEncrypted(file: Described, source: Source): Promise<string> {
    const hash = createHash('sha256')
    await this.#addBytes({ ...file, path: `${file.path}/size` }, Buffer.from(`${file.sizeBytes}\n`))
    for await (const { chunk, object } of fetchAhead(source)) {
      hash.update(object)
      await this.#addBytes({ ...file, path: `${file.path}/${chunk.index * OBJECT_BYTES_MAX}-${chunk.bytes}` }, object)
    }
    return hash.digest('hex')
  }

  async #addBytes(described: Described, bytes: Uint8Array): Promise<void> {
    const file = { ...described, sizeBytes: bytes.length }
    await this.#addHeader(file)
    await this.#tar.append(bytes)
    await this.#endEntry(file, objectHash(bytes))
  }

  #addHeader(header: Described): Promise<void> {
    return this.#tar.append(encodeHeader({ ...header, records: new Map() }))
  }

  async #endEntry({ path, sizeBytes }: Described, sha256: string): Promise<void> {
    await this.#tar.append(ZEROS.subarray(0, paddingOf(sizeBytes)))
    const escaped = path.replaceAll('\\', '\\\\').replaceAll('\n', '\\n').replaceAll('\r', '\\r')
    await this.#manifest.append(Buffer.from(`${escaped === path ? '' : '\\'}${sha256}  ${escaped}\n`))
  }
}

async function* fetchAhead({ chunks, fetch }: Source): AsyncGenerator<ChunkObject, void, void> {
  const ahead: Promise<ChunkObject>[] = []
  for await (const chunk of chunks) {
    const fetched = fetch(chunk).then((object) => ({ chunk, object }))
    // A failure is reported when the writer reaches this chunk.
    fetched.catch(() => {})
    ahead.push(fetched)
    if (ahead.length === AHEAD_COUNT) yield await ahead.shift()!
  }
  for (const fetched of ahead) yield await fetched
}

/** A new file that grows at its end. */
class Appender {
  readonly path: string
  sizeBytes = 0
  readonly #handle: FileHandle

  private constructor(path: string, handle: FileHandle) {
    this.path = path
    this.#handle = handle
  }

  static async create(path: string): Promise<Appender> {
    const appender = new Appender(path, await open(path, 'a', 0o600))
    await appender.truncate(0)
    return appender
  }

  async append(bytes: Uint8Array): Promise<void> {
    await this.#handle.appendFile(bytes)
    this.sizeBytes += bytes.length
  }

  async truncate(sizeBytes: number): Promise<void> {
    await this.#handle.truncate(sizeBytes)
    this.sizeBytes = sizeBytes
  }

  close(): Promise<void> {
    return this.#handle.close()
  }
}
