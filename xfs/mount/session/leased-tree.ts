import { placesOf, type Aspect, type MountChange, type ReplyOf } from '../../protocol/index.ts'
import type { Name } from './inode-cache.ts'

/** The number of entries and changes at which the cache starts again. They take up to about 50 MB. */
const ENTRIES_COUNT_MAX = 50_000
/** The age at which it starts again, because repair moves chunks to other stores even during a lease. */
const AGE_MS_MAX = 60_000

type Reply = ReplyOf<'mount-view'>
export type FetchPage = (directory: number, after: string) => Promise<Reply>

interface Entry {
  readonly view: Reply & Required<Pick<Reply, 'stat'>>
  next?: Entry
}

/** The entries of a directory from the first name up to `after`. */
interface Directory {
  readonly entries: Map<string, Entry>
  after: string
  state: 'partial' | 'whole' | 'unreadable'
  loading?: Promise<void> | undefined
}

/** The listings that were fetched during one read lease. They stay true, except for what this mount changes itself. */
export class LeasedTree {
  readonly #fetchPage: FetchPage
  readonly #directories = new Map<number, Directory>()
  readonly #inodes = new Map<number, Entry>()
  /** The inodes that this mount has changed, with their new attributes unless they are gone. */
  readonly #changedInodes = new Map<number, Reply | undefined>()
  /** The names that this mount has changed, with the inode if it has created one there. */
  readonly #changedNames = new Map<string, number | undefined>()
  readonly #sinceMs = performance.now()
  #entriesCount = 0

  constructor(fetchPage: FetchPage) {
    this.#fetchPage = fetchPage
  }

  get isSpent(): boolean {
    const count = this.#entriesCount + this.#directories.size + this.#changedInodes.size + this.#changedNames.size
    return count > ENTRIES_COUNT_MAX || performance.now() - this.#sinceMs > AGE_MS_MAX
  }

  /** Returns what the catalog would answer, if that is known. */
  answer(place: Name, aspect: Aspect): Reply | undefined {
    if (aspect.type === 'stat' && !aspect.isFollowed)
      return place.path === '' ? this.#viewOf(place.at) : this.#lookup(place)
    if (aspect.type !== 'open' || aspect.isWrite || aspect.name?.at === undefined) return undefined
    const view = this.#lookup({ at: aspect.name.at, path: aspect.name.path })
    // A listing has the contents only of files that the member may read.
    return view?.stat?.inode === place.at && view.contents ? view : undefined
  }

  /** Starts fetching the next page of the directory in which a request was not answered. */
  prefetch(place: Name, aspect: Aspect): void {
    const { at, path = '' } = (aspect.type === 'open' && !aspect.isWrite ? aspect.name : place) ?? {}
    if (at === undefined || path === '') return
    const directory = this.#directoryOf(at)
    if (directory.state !== 'partial' || directory.entries.has(path)) return
    const { after } = directory
    directory.loading ??= this.#fetchPage(at, after)
      .then((reply) => this.addPage(at, after, reply))
      .catch(() => void (directory.state = 'unreadable'))
      .finally(() => (directory.loading = undefined))
  }

  /** Keeps a page that was requested during this lease, if it continues what is known. */
  addPage(at: number, after: string, { type, serial, page }: Reply): void {
    const directory = this.#directoryOf(at)
    if (directory.state !== 'partial' || directory.after !== after) return
    if (!page?.isSearchable) return void (directory.state = 'unreadable')
    for (const { name, ...parts } of page.entries) {
      const [entry, previous] = [{ view: { type, serial, ...parts } }, directory.entries.get(directory.after)]
      if (previous) previous.next = entry
      directory.entries.set(name, entry)
      directory.after = name
      this.#inodes.set(parts.stat.inode, entry)
    }
    this.#entriesCount += page.entries.length
    if (page.isWhole) directory.state = 'whole'
  }

  /** Returns the entries that follow an inode in its directory. */
  following(inode: number, countMax: number): Reply[] {
    const views: Reply[] = []
    for (let entry = this.#inodes.get(inode)?.next; entry && views.length < countMax; entry = entry.next)
      views.push(entry.view)
    return views
  }

  noteChanges(changes: readonly MountChange[], { serial, stats, outcomes }: ReplyOf<'mount-outcomes'>): void {
    for (const [index, change] of changes.entries()) {
      const inode = outcomes[index]
      if (typeof inode !== 'number') continue
      for (const { at, path } of placesOf(change))
        this.#changedNames.set(`${at}/${path}`, change.type === 'create' ? inode : undefined)
      if (change.type === 'remove' || change.type === 'rename') this.#changedInodes.set(inode, undefined)
    }
    for (const stat of stats) this.#changedInodes.set(stat.inode, { type: 'mount-view', serial, stat })
  }

  #lookup({ at, path }: Name): Reply | undefined {
    const [directory, name] = [this.#directories.get(at), `${at}/${path}`]
    if (this.#changedNames.has(name)) return this.#viewOf(this.#changedNames.get(name) ?? 0)
    const entry = directory?.entries.get(path)
    if (entry) return this.#viewOf(entry.view.stat.inode)
    return directory?.state === 'whole' ? { type: 'mount-view', serial: 0 } : undefined
  }

  #viewOf(inode: number): Reply | undefined {
    return this.#changedInodes.has(inode) ? this.#changedInodes.get(inode) : this.#inodes.get(inode)?.view
  }

  #directoryOf(at: number): Directory {
    const directory = this.#directories.get(at) ?? { entries: new Map(), after: '', state: 'partial' }
    this.#directories.set(at, directory)
    return directory
  }
}
