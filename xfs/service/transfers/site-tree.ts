import { asRoostError } from '../../../overlay/index.ts'
import { displayName, staysReadable, temporaryBeside, type Tree, type TreeEntry } from '../../copy/index.ts'
import { below, safeName, type DirectoryModel } from '../../protocol/index.ts'
import type { FileMetadata } from '../trees/index.ts'
import type { Site, SiteEntry } from './sites/index.ts'

/** A size, time or mode that a site has not reported. As a mode, it has every permission. */
export const UNKNOWN = -1

type Located = Pick<TreeEntry, 'path' | 'type'>

/** Presents a site as one side of a `TreeCopy`. */
export class SiteTree implements Tree {
  readonly isUnsorted = true
  readonly describe = displayName
  readonly temporaryFor = temporaryBeside
  readonly site: Site
  readonly volume: string | undefined
  readonly isLocal: boolean
  readonly #signal: AbortSignal

  constructor(site: Site, signal: AbortSignal) {
    this.site = site
    this.volume = site.volume
    this.isLocal = site.isLocal === true
    this.#signal = signal
  }

  async find(path: string, options?: { readonly isLink: boolean }): Promise<TreeEntry | undefined> {
    const found = path.isWellFormed() ? await this.site.lookup(path, options) : undefined
    return found && this.withTarget(toTreeEntry(path, found))
  }

  async *list({ path }: TreeEntry): AsyncGenerator<TreeEntry, void, void> {
    for await (const entry of this.site.list(path)) {
      this.#signal.throwIfAborted()
      yield toTreeEntry(below(path, safeName(entry.name)), entry)
    }
  }

  /** Adds the target of a link, which listings leave out. */
  async withTarget(entry: TreeEntry): Promise<TreeEntry> {
    return entry.type === 'link' ? { ...entry, target: entry.target ?? (await this.site.readLink(entry.path)) } : entry
  }

  async makeDirectory(path: string, mode: number, like?: DirectoryModel): Promise<TreeEntry> {
    await this.site.makeDirectory(path, mode, like)
    return createdEntry(path, 'directory')
  }

  async makeLink(path: string, target: string): Promise<TreeEntry> {
    await this.site.makeLink(path, target)
    return createdEntry(path, 'link')
  }

  makeHardLink(existing: string, path: string): Promise<void> {
    if (!this.site.makeHardLink) throw new Error('the site has no hard links')
    return this.site.makeHardLink(existing, path)
  }

  rename(from: string, to: string): Promise<void> {
    return this.site.rename(from, to)
  }

  remove({ path, type }: Located): Promise<void> {
    return this.site.remove(path, type)
  }

  async setMetadata({ path, type }: Located, metadata: FileMetadata): Promise<void> {
    // A web server has no metadata to copy.
    if (metadata.modifiedMs === UNKNOWN) return
    await this.site.setMetadata?.(path, { type, ...metadata }).catch(async (thrown: unknown) => {
      // An existing entry may belong to someone else, and then keeps its mode.
      if (metadata.extended || !['EPERM', 'EACCES'].includes(asRoostError(thrown).code)) throw thrown
      const kept = this.volume === undefined ? undefined : await this.site.lookup(path)
      if (kept && staysReadable(kept, metadata)) throw thrown
    })
  }

  /** Leaves the special bits out of a new entry. The site decides which of them `setMetadata` adds. */
  modeFor({ mode }: Pick<TreeEntry, 'mode'>, existing?: TreeEntry): number {
    return existing ? mode : mode & 0o777
  }

  hasTime(entry: TreeEntry, modifiedMs: number): boolean {
    return entry.modifiedMs === modifiedMs
  }

  /** Writing in place keeps a file's owner, ACL and attributes, and lets a sealed volume reject the change. */
  async canOverwrite({ type, linksCount }: TreeEntry): Promise<boolean> {
    return type === 'file' && (linksCount === 1 || (await this.site.isSealed?.()) === true)
  }
}

/** Describes a new entry without asking the site. Its metadata is unknown, so the copy sets all of it. */
export function createdEntry(path: string, type: TreeEntry['type']): TreeEntry {
  return toTreeEntry(path, { type, mode: UNKNOWN })
}

function toTreeEntry(path: string, entry: SiteEntry & { readonly name?: string }): TreeEntry {
  const { name = '', type, mode, modifiedMs = UNKNOWN, inode = path, version = 0, linksCount = 1 } = entry
  const { owner, group, members, defaults } = entry
  return {
    path,
    name,
    type,
    mode,
    modifiedMs,
    inode,
    version,
    linksCount,
    sizeBytes: UNKNOWN,
    owner,
    group,
    members,
    defaults,
  }
}
