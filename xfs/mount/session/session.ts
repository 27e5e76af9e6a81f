import { randomInt } from 'node:crypto'
import { IN_USE_MS } from '../../../overlay/index.ts'
import {
  AMPLE_BYTES,
  FILE_TYPE,
  ROOT,
  SNAPSHOTS_NAME,
  TREE_IDS_COUNT,
  type Aspect,
  type MountChange,
  type MountedVolume,
  type ReplyOf,
  type Stat,
} from '../../protocol/index.ts'
import { errnoOf, FuseError } from '../fuse/index.ts'
import { ChangeQueue } from './change-queue.ts'
import type { DaemonLink, Patience } from './daemon-link.ts'
import { Delegation } from './delegation.ts'
import { InodeCache, type Inode, type Name, type Sighting } from './inode-cache.ts'
import { PathChecks } from './path-checks.ts'
import { ReadLease } from './read-lease.ts'
import { Recovery, type RecoveryOptions } from './recovery.ts'
import { Space } from './space.ts'
import { WriteBehind } from './write-behind.ts'

/** How old the attributes and names that programs see may be. */
const ATTRIBUTES_MS = 1_000
const SPACE_MS = 1_000
/** Snapshots reuse the volume's inode numbers, so each gets its own range of ids. */
const TREES_COUNT_MAX = 8_000
/** The first id beyond those of all trees. */
export const FIRST_ALIAS = TREES_COUNT_MAX * TREE_IDS_COUNT
const SNAPSHOTS = `/${SNAPSHOTS_NAME}`

export type View = ReplyOf<'mount-view'> & { readonly seen: Sighting }

export interface SessionOptions extends RecoveryOptions {
  /** Commit every change before its system call returns, also in new directories. */
  readonly isSyncClose: boolean
}

/** A mount's view of one volume's catalog, and its way of changing it. */
export class Session {
  readonly link: DaemonLink
  readonly cache = new InodeCache()
  readonly paths = new PathChecks(this.cache)
  readonly queue: ChangeQueue
  readonly writeBehind: WriteBehind
  readonly recovery: Recovery
  readonly log: (message: string) => void
  readonly space: Space
  readonly delegation: Delegation
  readonly readLease: ReadLease
  readonly #sender: { readonly volume: string; readonly mount: number }
  /** The path of the tree for each range of ids. */
  readonly #trees = ['/', SNAPSHOTS]
  #volume: MountedVolume
  /** Identifies the last route that was found to be right, with the volume's serial number at that time. */
  #checkedRoute: string | undefined
  #describedMs = performance.now()
  #describing: Promise<void> | undefined

  constructor(link: DaemonLink, volume: MountedVolume, options: SessionOptions) {
    const { path, isSyncClose, log } = options
    this.log = log
    this.recovery = new Recovery(options)
    this.link = link
    this.#volume = volume
    this.#sender = { volume: volume.id, mount: randomInt(2 ** 47) }
    this.queue = new ChangeQueue(link, this.cache, this.#sender)
    this.space = new Space(this.queue, () => this.#volume)
    this.writeBehind = new WriteBehind({ link, queue: this.queue, cache: this.cache, log })
    this.readLease = new ReadLease(this.queue, (at, after) =>
      this.#ask({ at, path: '' }, { type: 'list', after, hasContents: true }, 'brief'),
    )
    const mayDefer = async (): Promise<boolean> => {
      if (isSyncClose) return false
      const { consistency, freeBytes, hasOwnerQuota, isOffline } = await this.describe()
      return consistency === 'close-to-open' && freeBytes >= AMPLE_BYTES && !hasOwnerQuota && !isOffline
    }
    this.delegation = new Delegation(this.queue, this.writeBehind, mayDefer, async () => {
      const { journals } = this.#volume
      if (journals)
        await this.writeBehind.open(journals.directory, { ...this.#sender, member: journals.member, root: path })
    })
  }

  get volume(): MountedVolume {
    return this.#volume
  }

  get consistency(): MountedVolume['consistency'] {
    return this.#volume.consistency
  }

  get isStale(): boolean {
    return this.#volume.isStale === true
  }

  /** Returns the volume's policy and space. In an outage it returns the last known values, so that `df` works. */
  async describe(): Promise<MountedVolume> {
    if (performance.now() - this.#describedMs > SPACE_MS) await this.refresh()
    return this.#volume
  }

  /** Shows the daemon now and then that an idle mount still uses the volume, which decides who votes. */
  tick(): void {
    if (performance.now() - this.#describedMs > IN_USE_MS / 2) void this.refresh()
  }

  /** Fetches the volume's policy and space, unless the daemon takes too long. */
  refresh(): Promise<void> {
    const fetch = async (): Promise<void> => {
      this.#volume = await this.link.call<MountedVolume>({ type: 'describe' }, 'brief').catch(() => this.#volume)
      this.#describedMs = performance.now()
      this.#describing = undefined
    }
    return (this.#describing ??= fetch())
  }

  /** Returns for how much longer an inode's cached attributes may be used. */
  validMs({ id, seen, unconfirmedCount }: Inode): number {
    if (this.consistency === 'strict') return 0
    if (unconfirmedCount > 0 || this.delegation.covers(id) || this.cache.isCurrent(seen)) return ATTRIBUTES_MS
    return Math.max(0, Math.floor(seen.askedMs + ATTRIBUTES_MS - performance.now()))
  }

  /** Returns an inode with attributes that are recent enough. */
  async inode(id: number, patience?: Patience): Promise<Inode> {
    const known = this.cache.get(id)
    if (known && (known.stat.linksCount === 0 || this.validMs(known) > 0)) return known
    try {
      return (await this.view(id, { type: 'stat' }, patience)).inode
    } catch (thrown) {
      // A file that was deleted elsewhere stays readable where it is open.
      if (known && known.pinsCount > 0 && errnoOf(thrown) === 'ESTALE') return known
      throw thrown
    }
  }

  /** Asks the catalog about an inode, and updates its attributes. */
  async view(id: number, aspect: Aspect, patience?: Patience): Promise<View & { readonly inode: Inode }> {
    const view = await this.#query({ at: id, path: '' }, aspect, patience)
    if (!view.stat) throw new FuseError('ESTALE')
    return { ...view, inode: this.cache.update(id, view.stat, view.seen) }
  }

  /**
   * Fetches a file's latest version. The kernel may have reached it through a cached name that now leads elsewhere.
   * `ESTALE` then makes it look up the path again, but only once.
   */
  async revalidate(
    inode: Inode,
    access: Readonly<Record<'isRead' | 'isWrite' | 'keepsContents', boolean>>,
  ): Promise<View> {
    const name = isInSnapshot(inode.id) ? undefined : inode.name
    try {
      return await this.view(inode.id, { type: 'open', ...access, ...(name && { name }) })
    } catch (thrown) {
      if (errnoOf(thrown) === 'ESTALE') inode.name = undefined
      throw thrown
    }
  }

  async lookup(name: Name, isFollowed = false): Promise<Inode | undefined> {
    const names = this.delegation.namesIn(name.at)
    if (names) {
      const id = names.get(name.path)
      return id === undefined ? undefined : this.inode(id)
    }
    if (name.at === ROOT && name.path === SNAPSHOTS_NAME) return this.inode(TREE_IDS_COUNT + ROOT)
    const cached = this.cache.revalidate(name)
    // An `open` does not say which links led to it, so they are checked on the way.
    if (cached && this.validMs(cached) > 0 && (cached.stat.mode & FILE_TYPE.mask) !== FILE_TYPE.link) return cached
    const { stat, seen } = await this.#query(name, { type: 'stat', isFollowed })
    if (!stat) this.cache.noteMissing(name)
    return stat && this.found(name, stat, seen)
  }

  /** Returns the name by which the kernel may have reached an inode, if another client can have changed that name. */
  doubtfulNameOf(id: number): Name | undefined {
    if (this.consistency === 'strict' || isInSnapshot(id) || this.delegation.covers(id)) return undefined
    const inode = this.cache.get(id)
    // A link has just been looked up.
    if (!inode || (inode.stat.mode & FILE_TYPE.mask) === FILE_TYPE.link) return undefined
    return this.paths.routeTo(id) && inode.name
  }

  /** Asks whether a name still leads to an inode, and makes the inode suspect if not. It also checks the route. */
  async verifyName(name: Name, id: number): Promise<boolean> {
    const view = await this.#query(name, { type: 'stat' }).catch((thrown: unknown) => {
      // The directory is gone or closed. The kernel's second walk finds out whether that matters.
      if (errnoOf(thrown) === 'ESTALE' || errnoOf(thrown) === 'EACCES') return undefined
      throw thrown
    })
    const [inode, isRight] = [this.cache.get(id), view?.stat?.inode === id]
    if (view?.stat && isRight) this.cache.update(id, view.stat, view.seen)
    else if (inode) inode.movedMs = performance.now()
    return isRight
  }

  idOf({ at, path }: Name, { inode }: Stat): number {
    return at === TREE_IDS_COUNT + ROOT ? this.#rootOf(`${SNAPSHOTS}/${path}`) : idBeside(at, inode)
  }

  /** Caches a directory entry from a reply. */
  found(name: Name, stat: Stat, seen: Sighting): Inode {
    const inode = this.cache.update(this.idOf(name, stat), stat, seen)
    this.cache.setName(name, inode, seen)
    return inode
  }

  /** Commits a change after all deferred ones, and waits for it. */
  commit(change: MountChange): Promise<number> {
    return this.writeBehind.followWith(() => this.queue.run(change))
  }

  /** Waits until the catalog has the queued changes to an inode. */
  async confirm(id: number, patience?: Patience): Promise<void> {
    if (!this.cache.get(id)?.unconfirmedCount) return
    const settled = Promise.all([this.writeBehind.settled(), this.queue.settled()])
    await (patience === 'forever' ? settled : this.link.wait(settled))
  }

  /** Answers from what is known under the read lease, or else from the catalog. */
  async #query(place: Name, aspect: Aspect, patience?: Patience): Promise<View> {
    await this.confirm(place.at, patience)
    const mayLease = this.consistency !== 'strict' && !this.isStale && !isInSnapshot(place.at)
    if (!mayLease) return this.#ask(place, aspect, patience)
    const [askedMs, leased] = [performance.now(), this.readLease.use()]
    const known = leased?.answer(place, aspect)
    // A query can see this mount's own change before the reply to that change arrives.
    const isOvertaken = known?.stat && (this.cache.get(known.stat.inode)?.stat.version ?? 0) > known.stat.version
    if (known && !isOvertaken) return { ...known, seen: { serial: known.serial, askedMs } }
    leased?.prefetch(place, aspect)
    const wanted = leased && aspect.type === 'list' ? { ...aspect, hasContents: true } : aspect
    const view = await this.#ask(place, wanted, patience)
    if (aspect.type === 'list') leased?.addPage(place.at, aspect.after, view)
    this.readLease.noteWait(askedMs)
    return view
  }

  async #ask({ at, path }: Name, aspect: Aspect, patience?: Patience): Promise<View> {
    const tree = this.#trees[Math.floor(at / TREE_IDS_COUNT)]
    if (tree === undefined) throw new FuseError('ESTALE')
    const askedMs = performance.now()
    const place = this.cache.keyed({ at: at % TREE_IDS_COUNT, path }, at)
    const directory = this.#directoryOf(at)
    const route = directory && this.paths.routeTo(directory.id)
    const query = { type: 'mount-view', ...this.#sender, tree, place, aspect, ...(route && { route }) } as const
    try {
      const view = await this.link.call<ReplyOf<'mount-view'>>(query, patience)
      const key = route && `${view.serial} ${directory.id} ${route.at}/${route.path}`
      if (route && key !== this.#checkedRoute) {
        if (view.routeEnd === directory.id) this.#checkedRoute = key
        else directory.movedMs = performance.now()
      }
      const seen = { serial: view.serial, askedMs }
      this.cache.saw(seen)
      return { ...view, seen }
    } catch (thrown) {
      this.cache.saw()
      throw thrown
    }
  }

  /** Returns a directory itself, or the one in which a file was found. Nothing moves in a snapshot. */
  #directoryOf(id: number): Inode | undefined {
    if (isInSnapshot(id)) return undefined
    return this.cache.lineageOf(id).find(({ stat }) => (stat.mode & FILE_TYPE.mask) === FILE_TYPE.directory)
  }

  #rootOf(tree: string): number {
    if (!this.#trees.includes(tree)) {
      if (this.#trees.length >= TREES_COUNT_MAX) throw new FuseError('EOVERFLOW')
      this.#trees.push(tree)
    }
    return this.#trees.indexOf(tree) * TREE_IDS_COUNT + ROOT
  }
}

/** Returns the id of an inode in the same tree as another id. */
export function idBeside(id: number, inode: number): number {
  return id - (id % TREE_IDS_COUNT) + inode
}

export function isInSnapshot(id: number): boolean {
  return id >= TREE_IDS_COUNT
}

/** Returns the place of an inode, or of a name in it, for a change. Throws `EROFS` in a snapshot. */
export function writable(at: number, path = ''): Name {
  if (isInSnapshot(at)) throw new FuseError('EROFS')
  return { at, path }
}
