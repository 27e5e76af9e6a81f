import { chunkRanges, OBJECT_BYTES_MAX } from '../../protocol/index.ts'
import { FuseError } from '../fuse/index.ts'
import type { ChunkAddress, ChunkStore } from './chunk-store.ts'
import { addressOf, type Piece, type SavedContents } from './saved-contents.ts'

const PAGE_BYTES = 4_096
const PAGES_COUNT = OBJECT_BYTES_MAX / PAGE_BYTES

type Version = Pick<SavedContents, 'version' | 'locate'>

/** What other clients have done to a file between two versions that this mount has seen. */
interface Change {
  readonly before: Version
  readonly after: Version
  readonly seenMs: number
}

/**
 * The kernel writes a shared mapping back in whole pages, with the old values of any bytes that another machine has
 * changed since it read the page. This remembers such changes, and merges them into those pages when they are saved.
 */
export class MappedPages {
  readonly #chunks: ChunkStore
  #known: Version | undefined
  #changes: Change[] = []
  /** The version at which the kernel last got each page, by chunk. It is needed only while there are changes. */
  readonly #filled = new Map<number, Float64Array>()
  /** The unsaved pages that came from a mapping, with the version that each is based on, by chunk. */
  readonly #written = new Map<number, Map<number, number>>()

  constructor(chunks: ChunkStore) {
    this.#chunks = chunks
  }

  get hasUnsaved(): boolean {
    return this.#written.size > 0
  }

  /** Since when the kernel is known to have outdated pages. */
  get outdatedSinceMs(): number {
    return this.#changes[0]?.seenMs ?? Infinity
  }

  /** Notes a version from the catalog. */
  noteVersion(after: Version, isMappable: boolean): void {
    const before = this.#known
    if (before && after.version < before.version) return
    if (before && after.version > before.version && (isMappable || this.hasUnsaved))
      this.#changes.push({ before, after, seenMs: performance.now() })
    this.#known = after
  }

  /** Notes this mount's own commit. */
  noteCommit(base: Version, version: number, keptBytes: number, pieces: readonly Piece[]): void {
    const objects = new Map(pieces)
    const locate: Version['locate'] = async (index, patience) => {
      const [object, leftBytes] = [objects.get(index), keptBytes - index * OBJECT_BYTES_MAX]
      if (object) return addressOf(object)
      const old = leftBytes > 0 ? await base.locate(index, patience) : undefined
      return old && { ...old, bytes: Math.min(old.bytes, leftBytes) }
    }
    // A query can have shown this commit before its own reply did.
    this.#changes = this.#changes.filter(({ after }) => after.version < version)
    this.#known = { version, locate }
  }

  /** Notes that the kernel has replaced the whole pages in a range. */
  noteFilled(offset: number, length: number): void {
    if (this.#changes.length === 0) return
    for (const { index, from, until } of chunkRanges(offset, length)) {
      const versions = this.#filled.get(index) ?? new Float64Array(PAGES_COUNT)
      versions.fill(this.#known?.version ?? 0, Math.ceil(from / PAGE_BYTES), Math.floor(until / PAGE_BYTES))
      this.#filled.set(index, versions)
    }
  }

  noteWritten(offset: number, length: number): void {
    for (const [index, page] of pagesIn(offset, length)) {
      const pages = this.#written.get(index) ?? new Map<number, number>()
      pages.set(page, this.#filled.get(index)?.[page] ?? 0)
      this.#written.set(index, pages)
    }
  }

  /** Reports whether a range has unsaved pages that a save may yet correct. */
  needsMerge(offset: number, length: number): boolean {
    if (!this.hasUnsaved || this.#changes.length === 0) return false
    return [...pagesIn(offset, length)].some(([index, page]) => this.#written.get(index)?.has(page))
  }

  forgetUnsaved(): void {
    this.#written.clear()
  }

  /** Forgets the changes that were known when the kernel dropped its pages. Those pages must have been saved. */
  forgetChanges(droppedMs: number): void {
    this.#changes = this.#changes.filter(({ seenMs }) => seenMs >= droppedMs)
    if (this.#changes.length === 0) this.#filled.clear()
  }

  /**
   * Returns a chunk that is about to be saved, with the other clients' bytes put back, or undefined if it has them all.
   * Throws `ESTALE` if both sides have changed a byte, unless `mayOverwrite`.
   */
  async merge(
    [index, object]: Piece,
    saved: Version,
    keptBytes: number,
    mayOverwrite: boolean,
  ): Promise<Uint8Array | undefined> {
    const pages = this.#written.get(index)
    const outdated = pages && (await this.#outdatedBytes(index, pages))
    if (!outdated) return undefined
    const merged = new Uint8Array(await this.#load(addressOf(object)))
    const current = await this.#load(await saved.locate(index, 'forever'))
    const start = index * OBJECT_BYTES_MAX
    let isChanged = false
    for (let at = 0; at < Math.min(merged.length, keptBytes - start); at++) {
      const theirs = current[at] ?? 0
      if (outdated[at] === -1 || merged[at] === theirs) continue
      if (merged[at] === outdated[at]) {
        merged[at] = theirs
        isChanged = true
      } else if (!mayOverwrite)
        throw new FuseError('ESTALE', `another client changed byte ${start + at} while a mapping here changed it too`)
    }
    return isChanged ? merged : undefined
  }

  /** Returns the kernel's old value for each byte that others have changed, and -1 for the rest of a chunk. */
  async #outdatedBytes(index: number, pages: ReadonlyMap<number, number>): Promise<Int16Array | undefined> {
    let outdated: Int16Array | undefined
    for (const { before, after } of this.#changes.toReversed()) {
      const older = [...pages].filter(([, version]) => version < after.version)
      if (older.length === 0) break
      const [from, to] = await Promise.all([before.locate(index, 'forever'), after.locate(index, 'forever')])
      if (from?.hash === to?.hash && from?.bytes === to?.bytes) continue
      const [old, changed] = await Promise.all([this.#load(from), this.#load(to)])
      outdated ??= new Int16Array(OBJECT_BYTES_MAX).fill(-1)
      for (const [page] of older)
        for (let at = page * PAGE_BYTES; at < (page + 1) * PAGE_BYTES; at++)
          if ((old[at] ?? 0) !== (changed[at] ?? 0)) outdated[at] = old[at] ?? 0
    }
    return outdated
  }

  async #load(address: ChunkAddress | undefined): Promise<Uint8Array> {
    return address ? this.#chunks.get(address, 'forever') : new Uint8Array()
  }
}

function* pagesIn(offset: number, length: number): Generator<readonly [chunk: number, page: number]> {
  for (let page = Math.floor(offset / PAGE_BYTES); page * PAGE_BYTES < offset + length; page++)
    yield [Math.floor(page / PAGES_COUNT), page % PAGES_COUNT]
}
