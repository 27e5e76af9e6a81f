import { FILE_TYPE, type MountPlace, type Stat } from '../../protocol/index.ts'
import { RecentMap } from './recent-map.ts'

/** The number of cached inodes, and of cached names. Together they take up to about 50 MB. */
const CACHED_COUNT_MAX = 100_000
/** How long a reply that shows an unchanged volume vouches for the whole cache. */
const UNCHANGED_MS = 20
/**
 * A scan, such as `git status`, asks in a row for `countMin` names that have been idle for `idleMs`. A reply then
 * vouches for such names for `unchangedMs`. Otherwise a round trip longer than `UNCHANGED_MS` would be paid for each.
 */
const SCAN = { countMin: 16, idleMs: 500, unchangedMs: 250 } as const
const DEPTH_MAX = 256

export interface Name {
  readonly at: number
  readonly path: string
}

/** The volume's serial number in a reply, and when the request was sent. */
export interface Sighting {
  readonly serial: number
  readonly askedMs: number
}

export interface Inode {
  /** The number that the kernel sees, unless the file has an alias. Outside snapshots it is the catalog's. */
  readonly id: number
  stat: Stat
  seen: Sighting
  updatedMs: number
  /** The number of queued changes that the catalog's replies may not reflect yet. */
  unconfirmedCount: number
  pinsCount: number
  /** The name by which it was last found. */
  name: Name | undefined
  /** When the kernel was last given that name, and when a name that it had was last found to be wrong. */
  namedMs: number
  movedMs: number
  /** The last name that the kernel was allowed to cache. It differs from `name` if the file has since got another. */
  cached?: { readonly name: Name; readonly sinceMs: number } | undefined
  /** The version of the contents in the kernel's page cache. */
  pagesVersion: number | undefined
  target: string | undefined
}

/** What a mount knows about inodes and names. Everything that is not pinned can be fetched again. */
export class InodeCache {
  /** Called before an inode gets the attributes of contents that have replaced its own. */
  onReplacing: ((inode: Inode) => void) | undefined
  readonly #inodes = new RecentMap<number, Inode>(CACHED_COUNT_MAX)
  readonly #pinned = new Map<number, Inode>()
  readonly #names = new RecentMap<string, { readonly id: number; readonly seen: Sighting; usedMs: number }>(
    CACHED_COUNT_MAX,
  )
  #latest: Sighting = { serial: -1, askedMs: -Infinity }
  /** The earliest serial number at which all inodes and names were as in the latest reply. */
  #unchangedSince = 0
  /** The value before that, if a single command separates the two. That command may yet prove to be inert. */
  #earlierUnchangedSince: number | undefined
  #scan = { count: 0, lastMs: -Infinity }

  get(id: number): Inode | undefined {
    return this.#pinned.get(id) ?? this.#inodes.get(id)
  }

  /** Records attributes from the catalog, unless a later reply has overtaken them or local changes are ahead. */
  update(id: number, stat: Stat, seen: Sighting): Inode {
    const known = this.get(id)
    const updatedMs = performance.now()
    if (!known) {
      const inode: Inode = {
        id,
        stat,
        seen,
        updatedMs,
        unconfirmedCount: 0,
        pinsCount: 0,
        name: undefined,
        namedMs: -Infinity,
        movedMs: -Infinity,
        pagesVersion: undefined,
        target: undefined,
      }
      this.#inodes.set(id, inode)
      return inode
    }
    // A rebuilt catalog can go back to a lower serial number.
    const isNewer = seen.serial >= known.seen.serial || seen.askedMs > known.updatedMs
    if (!isNewer || known.unconfirmedCount > 0) return known
    if (stat.generation !== known.stat.generation) this.onReplacing?.(known)
    return Object.assign(known, { stat, seen, updatedMs })
  }

  /** Adds the key that the catalog requires for another member's file. */
  keyed(place: MountPlace, id = place.at ?? 0): MountPlace {
    const key = this.get(id)?.stat.key
    return key === undefined ? place : { ...place, key }
  }

  pin(inode: Inode): void {
    if (inode.pinsCount++ === 0) this.#pinned.set(inode.id, inode)
  }

  unpin(inode: Inode): void {
    if (--inode.pinsCount > 0) return
    this.#pinned.delete(inode.id)
    this.#inodes.set(inode.id, inode)
  }

  /** Keeps the local attributes of inodes until `release`, because the catalog has yet to get a change to them. */
  hold(inodes: readonly Inode[]): void {
    for (const inode of inodes) {
      inode.unconfirmedCount++
      this.pin(inode)
    }
  }

  release(inodes: readonly Inode[]): void {
    for (const inode of inodes) {
      inode.unconfirmedCount--
      this.unpin(inode)
    }
  }

  /** Notes a reply. Without one, stops trusting the cache until the next. `isInert` marks a batch that changed no inode. */
  saw(seen?: Sighting, isInert = false): void {
    if (seen && seen.serial > this.#latest.serial) {
      this.#earlierUnchangedSince = seen.serial === this.#latest.serial + 1 ? this.#unchangedSince : undefined
      this.#unchangedSince = seen.serial
    }
    // A query's reply can show the batch's serial number before the batch's own reply arrives.
    if (isInert && seen?.serial === this.#unchangedSince)
      this.#unchangedSince = this.#earlierUnchangedSince ?? seen.serial
    if (seen && seen.serial >= this.#latest.serial) this.#latest = seen
    else this.#latest = { ...this.#latest, askedMs: -Infinity }
  }

  /** Reports whether the volume has just been found unchanged since a reply. */
  isCurrent({ serial }: Sighting): boolean {
    return serial >= this.#unchangedSince && performance.now() - this.#latest.askedMs < UNCHANGED_MS
  }

  /** Returns the inode with this name, if a recent reply shows that neither has changed. */
  revalidate({ at, path }: Name): Inode | undefined {
    const entry = this.#names.get(`${at}/${path}`)
    const inode = entry && this.get(entry.id)
    if (!inode || entry.seen.serial < this.#unchangedSince) return undefined
    const [nowMs, { askedMs }] = [performance.now(), this.#latest]
    // The kernel asks again for a name that it has just got if it needs a fresh answer, as for `O_EXCL`.
    const isIdle = nowMs - entry.usedMs > SCAN.idleMs
    if (isIdle)
      this.#scan = { count: nowMs - this.#scan.lastMs < SCAN.unchangedMs ? this.#scan.count + 1 : 1, lastMs: nowMs }
    entry.usedMs = nowMs
    if (nowMs - askedMs >= (isIdle && this.#scan.count > SCAN.countMin ? SCAN.unchangedMs : UNCHANGED_MS))
      return undefined
    if (inode.seen.serial >= this.#unchangedSince && inode.seen.askedMs < askedMs)
      inode.seen = { ...inode.seen, askedMs }
    return inode
  }

  named({ at, path }: Name): { readonly id: number; readonly seen: Sighting } | undefined {
    return this.#names.get(`${at}/${path}`)
  }

  setName(name: Name, inode: Inode, seen: Sighting = inode.seen): void {
    this.noteNamed(name, inode)
    this.#names.set(`${name.at}/${name.path}`, { id: inode.id, seen, usedMs: performance.now() })
  }

  /** Notes that the kernel is given a name for an inode. */
  noteNamed(name: Name, inode: Inode, isCached = !hasSeveralNames(inode.stat)): void {
    inode.name = name
    inode.namedMs = performance.now()
    if (!isCached) return
    if (inode.cached && !isSameName(inode.cached.name, name)) inode.movedMs = inode.namedMs
    inode.cached = { name, sinceMs: inode.namedMs }
  }

  deleteName(name: Name): void {
    const inode = this.get(this.named(name)?.id ?? 0)
    if (inode && isSameName(name, inode.name)) inode.name = undefined
    if (inode && isSameName(name, inode.cached?.name)) inode.cached = undefined
    this.noteMissing(name)
  }

  /** Forgets a name. Its inode keeps it, so that an `open` that is already on its way is still checked. */
  noteMissing({ at, path }: Name): void {
    this.#names.delete(`${at}/${path}`)
  }

  /** Returns an inode and the directories above it, as far as they are known. */
  lineageOf(id: number): Inode[] {
    const lineage: Inode[] = []
    for (let inode = this.get(id); inode && lineage.length < DEPTH_MAX; inode = inode.name && this.get(inode.name.at))
      lineage.push(inode)
    return lineage
  }

  /** Returns as much of an inode's path as is known, for messages. */
  pathOf({ id, name }: Inode): string {
    const names: string[] = []
    for (let next = name; next && names.length < DEPTH_MAX; next = this.get(next.at)?.name) names.unshift(next.path)
    return names.join('/') || `inode ${id}`
  }
}

/** The kernel may not cache the names of such a file, because a request does not say which of them was used. */
export function hasSeveralNames({ mode, linksCount }: Stat): boolean {
  return linksCount > 1 && (mode & FILE_TYPE.mask) !== FILE_TYPE.directory
}

export function isSameName(one: Name, other: Name | undefined): boolean {
  return one.at === other?.at && one.path === other.path
}
