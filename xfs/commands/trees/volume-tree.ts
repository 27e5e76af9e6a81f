import { hash } from 'node:crypto'
import { posix } from 'node:path'
import { asRoostError, Batches, RoostError } from '../../../overlay/index.ts'
import { temporaryBeside, type Tree, type TreeEntry } from '../../copy/index.ts'
import { volumeCipher } from '../../encryption/index.ts'
import {
  below,
  isInSnapshot,
  OBJECT_BYTES_MAX,
  safeName,
  SMALL_OBJECT_BYTES_MAX,
  type DirectoryModel,
  type SmallFile,
} from '../../protocol/index.ts'
import type {
  FileChange,
  FileEntry,
  FileMetadata,
  Subtree,
  SubtreeEntry,
  VolumeReport,
  WrittenFiles,
} from '../../service/index.ts'
import { GridFiles, type FilesContext } from '../grid-files.ts'

export type Bytes = AsyncIterable<Uint8Array> | Uint8Array<ArrayBuffer>

/** A volume, accessed through the daemon. */
export class VolumeTree implements Tree {
  readonly grid: GridFiles
  readonly volume: string
  readonly #context: FilesContext
  #report: Promise<VolumeReport> | undefined
  #key: Promise<Uint8Array | undefined> | undefined
  /** With two batches under way, the daemon reads one while this process writes the other. */
  readonly #smallReads = new Batches({
    run: (files: readonly object[]) => this.#readBatch(files),
    concurrency: 2,
    countMax: 64,
  })

  constructor(context: FilesContext, volume: string, grid = new GridFiles(context)) {
    this.#context = context
    this.volume = volume
    this.grid = grid
  }

  describe(path: string): string {
    return `${this.volume}:${path}`
  }

  /** Returns the entry at a path, and throws `ENOENT` if there is none. */
  async require(path: string, { isLink = false } = {}): Promise<TreeEntry> {
    return toTreeEntry(path, await this.#lookup(path, isLink))
  }

  find(path: string, options?: { readonly isLink: boolean }): Promise<TreeEntry | undefined> {
    return this.require(path, options).catch((thrown: unknown) => {
      if (asRoostError(thrown).code !== 'ENOENT') throw thrown
      return undefined
    })
  }

  async *list({ path, children }: TreeEntry): AsyncGenerator<TreeEntry, void, void> {
    const prefix = below(path, '')
    for (let page: Subtree | undefined = children ?? (await this.#page(path, '')); page;) {
      // Fetch the next page while the caller works on this one.
      const next: Promise<Subtree> | undefined = page.isComplete
        ? undefined
        : this.#page(path, page.entries.at(-1)?.name ?? '')
      next?.catch(() => {})
      for (const entry of page.entries) yield toTreeEntry(prefix + safeName(entry.name), entry)
      page = await next
    }
  }

  /** Reads a file from an offset. Throws `ESTALE` if it has changed since it was listed. */
  async read(
    { path, version, sizeBytes }: TreeEntry,
    from = 0,
    until = sizeBytes,
  ): Promise<AsyncIterable<Uint8Array> | Iterable<Uint8Array>> {
    if (from >= until) return []
    if (sizeBytes <= SMALL_OBJECT_BYTES_MAX) {
      const contents = await this.#smallReads.add({ path, version })
      if (contents !== null) return [Buffer.from(contents, 'base64').subarray(from, until)]
    }
    const range = until - from < sizeBytes && { range: `bytes=${from}-${until - 1}` }
    const response = await this.grid.read({ volume: this.volume, path }, { 'if-match': `"${version}"`, ...range })
    return this.grid.bodyOf({ volume: this.volume, path }, response)
  }

  async write(
    path: string,
    bytes: Bytes,
    { mode, sizeBytes, modifiedMs }: Pick<TreeEntry, 'mode' | 'sizeBytes' | 'modifiedMs'>,
    bytesPerS?: number,
  ): Promise<TreeEntry> {
    const entry = await this.grid.write({ volume: this.volume, path }, bytes, {
      mode,
      sizeBytes,
      modifiedMs,
      bytesPerS,
    })
    return toTreeEntry(path, { ...entry, name: posix.basename(path) })
  }

  /** Writes small files together. A file without a `mode` in the result must be written by itself. */
  async writeParcel(files: readonly SmallFile[]): Promise<WrittenFiles['files']> {
    const encoded = files.map(({ bytes, mode, ...file }) => ({
      ...file,
      mode: mode & 0o777,
      contents: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('base64'),
    }))
    return (await this.#send<WrittenFiles>('POST', 'files', {}, { files: encoded })).files
  }

  /** Copies a file within the volume by sharing its data. */
  clone(from: string, to: string): Promise<TreeEntry> {
    return this.#create(to, { type: 'copy', from, to })
  }

  /** Returns the hash and length of each stored chunk of a file, by offset. Holes have no entry. */
  async chunksOf({ path }: TreeEntry): Promise<ReadonlyMap<number, string>> {
    const { pieces } = await this.grid.where({ volume: this.volume, path })
    return new Map(pieces.filter((one) => one.hash !== '').map((one) => [one.from, `${one.hash}/${one.bytes}`]))
  }

  /** Returns how many bytes at the start of a file equal the chunks that `readChunk` returns for each offset. */
  async matchingBytes(file: TreeEntry, readChunk: (from: number, until: number) => Promise<Buffer>): Promise<number> {
    if (file.sizeBytes === 0) return 0
    const [stored, key] = await Promise.all([this.chunksOf(file), (this.#key ??= this.#context.keys.get(this.volume))])
    for (let from = 0; from < file.sizeBytes; from += OBJECT_BYTES_MAX) {
      const until = Math.min(file.sizeBytes, from + OBJECT_BYTES_MAX)
      const chunk = await readChunk(from, until)
      if (chunk.length < until - from) return from
      const isSame = stored.has(from)
        ? stored.get(from) === `${hash('sha256', key ? volumeCipher.encrypt(key, chunk) : chunk)}/${chunk.length}`
        : chunk.equals(Buffer.alloc(chunk.length))
      // Equal bytes can have another hash, for example in a file that was truncated.
      if (!isSame && !chunk.equals(await this.readChunk(file, from, until))) return from
    }
    return file.sizeBytes
  }

  async readChunk(file: TreeEntry, from: number, until: number): Promise<Buffer> {
    const parts: Uint8Array[] = []
    for await (const part of await this.read(file, from, until)) parts.push(part)
    return Buffer.concat(parts)
  }

  makeDirectory(path: string, mode: number, like?: DirectoryModel): Promise<TreeEntry> {
    return this.#create(path, { type: 'make-directory', path, mode, ...(like && { like }) })
  }

  makeLink(path: string, target: string): Promise<TreeEntry> {
    return this.#create(path, { type: 'make-link', path, target })
  }

  async makeHardLink(from: string, to: string): Promise<void> {
    await this.grid.change(this.volume, { type: 'link', from, to })
  }

  async rename(from: string, to: string): Promise<void> {
    await this.grid.change(this.volume, { type: 'rename', from, to })
  }

  async remove({ path, type }: Pick<TreeEntry, 'path' | 'type'>): Promise<void> {
    await this.grid.change(this.volume, {
      type: 'remove',
      path,
      isDirectory: type === 'directory',
      remover: this.grid.remover,
    })
  }

  async setMetadata({ path, type }: Pick<TreeEntry, 'path' | 'type'>, metadata: FileMetadata): Promise<void> {
    await this.#send('PUT', 'metadata', { path, isLink: String(type === 'link') }, metadata)
  }

  modeFor({ mode }: Pick<TreeEntry, 'mode'>): number {
    return mode
  }

  hasTime(entry: TreeEntry, modifiedMs: number): boolean {
    return entry.modifiedMs === modifiedMs
  }

  /** Writing in place keeps a file's owner, ACL and attributes, and lets a sealed volume reject the change. */
  async canOverwrite({ type, linksCount }: TreeEntry): Promise<boolean> {
    if (type !== 'file' || linksCount === 1) return type === 'file'
    return (await (this.#report ??= this.grid.get(`/volumes/${this.volume}`))).consistency === 'sealed'
  }

  temporaryFor(path: string): string {
    return temporaryBeside(path)
  }

  /**
   * Reports whether a path, which need not exist, is the given directory or lies inside it. Compares inodes, because
   * `..` and links give a directory many paths.
   */
  async contains(directory: TreeEntry, path: string): Promise<boolean> {
    // A snapshot shares its inode numbers with the live tree.
    if (directory.type !== 'directory' || isInSnapshot(directory.path) || isInSnapshot(path)) return false
    let at = path
    while ((await this.find(at))?.type !== 'directory') at = posix.dirname(at)
    for (let child: TreeEntry['inode'] | undefined; ; at = below(at, '..')) {
      const { inode } = await this.require(at)
      if (inode === directory.inode || inode === child) return inode === directory.inode
      child = inode
    }
  }

  async #readBatch(files: readonly object[]): Promise<(string | null)[]> {
    return (await this.#send<{ contents: (string | null)[] }>('POST', 'contents', {}, { files })).contents
  }

  async #lookup(path: string, isLink: boolean): Promise<SubtreeEntry> {
    const entry = { ...(await this.grid.lookup({ volume: this.volume, path }, { isLink })), name: posix.basename(path) }
    if (!entry.attributes) return entry
    // That reply has attributes as text, which loses other bytes.
    const exact = await this.#send<FileMetadata>('GET', 'metadata', { path, isLink: String(isLink) })
    return { ...entry, attributes: exact.extended?.attributes ?? {} }
  }

  #page(path: string, after: string): Promise<Subtree> {
    return this.#send('GET', 'subtree', { path, after })
  }

  async #create(path: string, change: FileChange): Promise<TreeEntry> {
    const entry: FileEntry | undefined = await this.grid.change(this.volume, change)
    if (!entry) throw new RoostError('MESSAGE_MALFORMED', `the daemon did not describe ${this.describe(path)}`)
    return toTreeEntry(path, { ...entry, name: posix.basename(path) })
  }

  #send<Reply>(method: string, route: string, query: Record<string, string>, body?: unknown): Promise<Reply> {
    return this.grid.send(this.volume, method, `/volumes/${this.volume}/${route}?${new URLSearchParams(query)}`, body)
  }
}

function toTreeEntry(path: string, entry: SubtreeEntry): TreeEntry {
  return { ...entry, path }
}
