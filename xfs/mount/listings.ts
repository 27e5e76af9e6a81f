import { FILE_TYPE } from '../protocol/index.ts'
import { directoryEntry, FuseError, type Attributes, type BodyOf } from './fuse/index.ts'
import { idBeside, type Inode, type Session, type View } from './session/index.ts'

/** The offset of the first entry after `.` and `..`. */
const FIRST_OFFSET = 2
/** How long the page that `open` has fetched serves the first read. */
const OPENED_MS = 100

type Page = NonNullable<View['page']> & Pick<View, 'seen'> & { readonly offset: number }

/** Open directories. Each holds one page of entries, and seeking back past it reads the directory again. */
export class Listings {
  readonly #session: Session
  readonly #attributesOf: (inode: Inode) => Attributes
  readonly #open = new Map<number, { readonly id: number; page?: Page; openedMs: number }>()
  #lastHandle = 0

  constructor(session: Session, attributesOf: (inode: Inode) => Attributes) {
    this.#session = session
    this.#attributesOf = attributesOf
  }

  /** Fetches the first page at once: only here does `ESTALE` make the kernel look up a replaced directory again. */
  async open(id: number, checkPath: () => void): Promise<number> {
    const isKnown = this.#session.delegation.covers(id)
    const listing = { id, ...(!isKnown && { page: await this.#fetch(id) }), openedMs: performance.now() }
    checkPath()
    this.#open.set(++this.#lastHandle, listing)
    return this.#lastHandle
  }

  isOpen(id: number): boolean {
    return [...this.#open.values()].some((listing) => listing.id === id)
  }

  close(handle: number): void {
    this.#open.delete(handle)
  }

  async read({ handle, offset, size }: BodyOf<'readdir'>, isPlus: boolean): Promise<Uint8Array> {
    const session = this.#session
    const listing = this.#open.get(handle)
    if (!listing) throw new FuseError('EBADF')
    const { id } = listing
    let { page } = listing
    const isJustOpened = performance.now() - listing.openedMs < OPENED_MS
    listing.openedMs = -Infinity
    if (
      !page ||
      Math.max(offset, FIRST_OFFSET) < page.offset ||
      (offset === 0 && !this.#isCurrent(id, page, isJustOpened))
    )
      page = await this.#fetch(id)
    while (!page.isWhole && offset >= page.offset + page.entries.length) page = await this.#fetch(id, page)
    listing.page = page
    // The kernel caches the names that come with attributes, so they must not predate a change by this mount.
    const isFresh = this.#isUnchanged(id, page)
    const parts: Uint8Array[] = []
    for (let [at, leftBytes] = [offset, size]; at < page.offset + page.entries.length; at++) {
      const { name = '.'.repeat(at + 1), stat } = page.entries[at - page.offset] ?? {}
      const place = { at: id, path: name }
      const node = stat ? session.idOf(place, stat) : at === 0 ? id : idBeside(id, page.parent)
      const attributes = stat && isFresh ? this.#attributesOf(session.found(place, stat, page.seen)) : undefined
      const part = directoryEntry(
        { name, node: attributes?.number ?? node, mode: stat?.mode ?? FILE_TYPE.directory, nextOffset: at + 1 },
        isPlus,
        attributes,
      )
      if ((leftBytes -= part.length) < 0) break
      parts.push(part)
    }
    return Buffer.concat(parts)
  }

  #isCurrent(id: number, page: Page, isJustOpened: boolean): boolean {
    return (isJustOpened || this.#session.cache.isCurrent(page.seen)) && this.#isUnchanged(id, page)
  }

  #isUnchanged(id: number, { seen }: Page): boolean {
    const directory = this.#session.cache.get(id)
    return directory?.unconfirmedCount === 0 && directory.seen.serial === seen.serial
  }

  async #fetch(id: number, previous?: Page): Promise<Page> {
    const { page, seen } = await this.#session.view(id, { type: 'list', after: previous?.entries.at(-1)?.name ?? '' })
    if (!page) throw new FuseError('ENOTDIR')
    return { ...page, seen, offset: previous ? previous.offset + previous.entries.length : FIRST_OFFSET }
  }
}
