import type { CatalogCommand, CatalogQuery, CatalogReply, MountChange, MountPlace, Stat } from '../catalog/index.ts'
import { ALIASES_COUNT_MAX, type Alias, type Identity } from './branch-storage.ts'
import { isBranchInode } from './offline-branch.ts'

/**
 * Makes a branch's serial numbers negative for mounts. A mount trusts its cache while the highest number that it has
 * seen stays the same, so it must not see one that the grid never reaches.
 */
const SERIAL_OFFSET = Number.MAX_SAFE_INTEGER

/** What has become of a file in a branch. Without `actual`, no live file has its contents, and its handles are stale. */
export interface Successor {
  readonly shown: Identity
  readonly actual?: Identity
}

/**
 * A merge gives files new inode and version numbers, while the kernel still holds the old ones for open files and
 * working directories. Mounts on this node therefore go on seeing the old numbers, and this class translates them.
 * If an old number follows a file into its conflict copy, the live file that has this number is shown under another.
 */
export class InodeAliases {
  readonly #byShown = new Map<number, Alias>()
  readonly #byActual = new Map<number, Alias>()

  constructor(aliases: readonly Alias[] = []) {
    for (const alias of aliases) this.#add(alias)
  }

  get isEmpty(): boolean {
    return this.#byShown.size === 0
  }

  get all(): Alias[] {
    return [...this.#byShown.values()]
  }

  /**
   * Returns the aliases after a merge. In `moves`, `shown` is a file in the branch, which may have an alias itself.
   * No file has a number from `unusedInode` on.
   */
  after(moves: readonly Successor[], unusedInode: number): InodeAliases {
    const unused = (): Identity => ({ inode: unusedInode++, version: 0 })
    const added = moves.map(({ shown, actual }) => ({ shown: this.#shownIdentity(shown), actual: actual ?? unused() }))
    const next = new InodeAliases([...this.all, ...added])
    // Two live files must never be shown as one.
    for (const { inode } of next.all.map(({ shown }) => shown))
      if (!isBranchInode(inode) && next.#byShown.has(inode) && !next.#byActual.has(inode))
        next.#add({ shown: unused(), actual: { inode, version: 0 } })
    return next
  }

  toCatalog<Request extends CatalogCommand | CatalogQuery>(request: Request): Request {
    if (this.isEmpty) return request
    if (request.type === 'mount-batch') return { ...request, changes: request.changes.map((one) => this.#change(one)) }
    if (request.type !== 'mount-view') return request
    const { place, route, aspect } = request
    return {
      ...request,
      place: this.#place(place),
      ...(route && { route: this.#place(route) }),
      ...(aspect.type === 'open' && aspect.name && { aspect: { ...aspect, name: this.#place(aspect.name) } }),
    }
  }

  toMount<Reply extends CatalogReply>(
    request: CatalogCommand | CatalogQuery,
    reply: Reply,
    isFromBranch: boolean,
  ): Reply {
    if (reply.type !== 'mount-outcomes' && reply.type !== 'mount-view') return reply
    const serial = reply.serial - (isFromBranch ? SERIAL_OFFSET : 0)
    if (this.isEmpty) return { ...reply, serial }
    if (reply.type === 'mount-outcomes') {
      const outcomes = this.#outcomes(request.type === 'mount-batch' ? request.changes : [], reply.outcomes)
      return { ...reply, serial, outcomes, stats: reply.stats.map((one) => this.#stat(one)) }
    }
    const { stat, routeEnd, page } = reply
    const entries = page?.entries.map((entry) => ({ ...entry, stat: this.#stat(entry.stat) }))
    return {
      ...reply,
      serial,
      ...(stat && { stat: this.#stat(stat) }),
      ...(routeEnd && { routeEnd: this.#shown(routeEnd) }),
      ...(page && { page: { ...page, entries, parent: this.#shown(page.parent) } }),
    }
  }

  /** Translates the outcomes that are inodes. The others are versions and drafts. */
  #outcomes(changes: readonly MountChange[], outcomes: readonly (number | string)[]): (number | string)[] {
    return outcomes.map((outcome, at) => {
      const type = changes[at]?.type
      return typeof outcome === 'number' && (type === 'remove' || type === 'rename') ? this.#shown(outcome) : outcome
    })
  }

  #add(alias: Alias): void {
    this.#delete(this.#byShown.get(alias.shown.inode))
    this.#delete(this.#byActual.get(alias.actual.inode))
    if (this.#byShown.size >= ALIASES_COUNT_MAX) this.#evict(this.#byShown.values().next().value)
    this.#byShown.set(alias.shown.inode, alias)
    this.#byActual.set(alias.actual.inode, alias)
  }

  /** Gives a live file its own number back, and so takes that from any file that is shown under it. */
  #evict(alias: Alias | undefined): void {
    for (; alias; alias = this.#byShown.get(alias.actual.inode)) this.#delete(alias)
  }

  #delete(alias: Alias | undefined): void {
    if (!alias) return
    this.#byShown.delete(alias.shown.inode)
    this.#byActual.delete(alias.actual.inode)
  }

  #actual(inode: number): number {
    return this.#byShown.get(inode)?.actual.inode ?? inode
  }

  #shown(inode: number): number {
    return this.#byActual.get(inode)?.shown.inode ?? inode
  }

  #place(place: MountPlace): MountPlace {
    return place.at === undefined ? place : { ...place, at: this.#actual(place.at) }
  }

  #change(change: MountChange): MountChange {
    switch (change.type) {
      case 'amend': {
        const alias = this.#byShown.get(change.place.at ?? 0)
        const ifVersion = alias?.shown.version === change.ifVersion ? alias.actual.version : change.ifVersion
        return { ...change, place: this.#place(change.place), ifVersion }
      }
      case 'link':
        return { ...change, from: this.#place(change.from), to: this.#place(change.to) }
      case 'rename':
        return { ...change, from: this.#place(change.from), to: this.#place(change.to), ...this.#kept(change) }
      case 'remove':
        return { ...change, place: this.#place(change.place), ...this.#kept(change) }
      case 'writing':
        return { ...change, inodes: change.inodes.map((inode) => this.#actual(inode)) }
      case 'drop':
      case 'unlock':
      case 'renew-locks':
        return { ...change, inode: this.#actual(change.inode) }
      default:
        return 'place' in change ? { ...change, place: this.#place(change.place) } : change
    }
  }

  #kept({ keep }: { readonly keep?: number }): { readonly keep?: number } {
    return keep === undefined ? {} : { keep: this.#actual(keep) }
  }

  #stat(stat: Stat): Stat {
    const { generation: _generation, ...rest } = stat
    return this.#byActual.has(stat.inode) ? { ...rest, ...this.#shownIdentity(stat) } : stat
  }

  #shownIdentity(file: Identity): Identity {
    const { shown, actual } = this.#byActual.get(file.inode) ?? { shown: file, actual: file }
    const { generation } = file.generation === actual.generation ? shown : file
    const { version } = file.version === actual.version ? shown : file
    return { inode: shown.inode, version, ...(generation !== undefined && { generation }) }
  }
}
