import { RoostError } from '../../overlay/index.ts'
import { below, safeName } from './catalog/index.ts'

export interface DestinationEntry {
  readonly type: 'file' | 'directory' | 'link' | 'special'
  /** The number of hard links. Set by destinations that overwrite files in place. */
  readonly linksCount?: number
}

/** The file system operations that `TreeWriter` needs. */
export interface Destination {
  /** Returns undefined if the path does not exist. With `isLink`, does not follow a final symbolic link. */
  lookup(path: string, options?: { readonly isLink: boolean }): Promise<DestinationEntry | undefined>
  list(path: string): AsyncIterable<DestinationEntry & { readonly name: string }>
  makeDirectory(path: string, mode: number): Promise<void>
  /** Returns the target of a symbolic link, or undefined if the target is not valid UTF-8. */
  readLink(path: string): Promise<string | undefined>
  makeLink(path: string, target: string): Promise<void>
  /** Renames an entry, replacing anything at `to` except a directory. */
  rename(from: string, to: string): Promise<void>
  /** Removes a file, a link or an empty directory. */
  remove(path: string, type: DestinationEntry['type']): Promise<void>
  /** Reports whether the destination is a volume whose files are immutable. */
  isSealed?(): Promise<boolean>
}

export interface TreeWriterOptions {
  /** The path that the user gave as the destination. A link at this path is followed rather than replaced. */
  readonly namedPath: string | undefined
  /** Allows a file or link to replace a directory that is not empty. */
  readonly isForced: boolean
  /** Returns a unique string for the name of a temporary file. */
  newId(): string
}

/**
 * Creates the entries of a copied tree by rsync's rules: each entry replaces whatever has its name, and nothing is
 * written through a symbolic or hard link. A replacement file is written under a temporary name first, so a failed
 * write leaves the old entry in place. Callers must create a directory before its contents.
 */
export class TreeWriter {
  readonly #destination: Destination
  readonly #options: TreeWriterOptions
  /** Directories created by this copy. They started empty, which saves one lookup for each entry in them. */
  readonly #created = new Set<string>()

  constructor(destination: Destination, options: TreeWriterOptions) {
    this.#destination = destination
    this.#options = options
  }

  /** Creates a directory with the source's mode plus full access for the owner. Returns false if it exists. */
  async writeDirectory(path: string, sourceMode: number): Promise<boolean> {
    const isNamed = path === this.#options.namedPath
    const existing = await (isNamed ? this.#destination.lookup(path) : this.#findExisting(path))
    if (existing?.type === 'directory') return false
    if (existing && !isNamed) await this.#destination.remove(path, existing.type)
    await this.#destination.makeDirectory(path, copiedDirectoryMode(sourceMode))
    this.#created.add(path)
    return true
  }

  /** Creates or replaces a file. `write` must write the contents atomically to the path that it is given. */
  async writeFile(path: string, write: (path: string) => Promise<unknown>): Promise<void> {
    const existing = await this.#findExisting(path)
    if (!existing || (await this.#isWrittenInPlace(existing))) await write(path)
    else await this.#replace(path, existing, write)
  }

  async writeLink(path: string, target: string): Promise<void> {
    const existing = await this.#findExisting(path)
    if (!existing) return this.#destination.makeLink(path, target)
    if (existing.type === 'link' && (await this.#destination.readLink(path)) === target) return
    await this.#replace(path, existing, (temporary) => this.#destination.makeLink(temporary, target))
  }

  /** Creates a further name for a file that this copy has written. */
  async writeHardLink(path: string, link: (path: string) => Promise<void>): Promise<void> {
    const existing = await this.#findExisting(path)
    await (existing ? this.#replace(path, existing, link) : link(path))
  }

  /** Returns the entry that a write to `path` has to replace, if any. */
  async #findExisting(path: string): Promise<DestinationEntry | undefined> {
    if (path === this.#options.namedPath || this.#created.has(parentOf(path))) return undefined
    return this.#destination.lookup(path, { isLink: true })
  }

  /** Writing in place keeps a file's owner, ACL and attributes, and lets a sealed volume reject the change. */
  async #isWrittenInPlace({ type, linksCount = 1 }: DestinationEntry): Promise<boolean> {
    return type === 'file' && (linksCount === 1 || (await this.#destination.isSealed?.()) === true)
  }

  async #replace(path: string, { type }: DestinationEntry, write: (path: string) => Promise<unknown>): Promise<void> {
    const { isForced, newId } = this.#options
    if (type === 'directory' && !isForced) await this.#requireEmpty(path)
    const temporary = below(parentOf(path), `.roost-${newId()}.part`)
    await write(temporary)
    try {
      if (type === 'directory') await (isForced ? this.#removeTree(path, type) : this.#destination.remove(path, type))
      await this.#destination.rename(temporary, path)
    } catch (thrown) {
      await this.#destination.remove(temporary, 'file').catch(() => {})
      throw thrown
    }
  }

  async #requireEmpty(directory: string): Promise<void> {
    for await (const { name } of this.#destination.list(directory))
      throw new RoostError('ENOTEMPTY', `cannot replace directory ${directory}: it still contains ${name}`, {
        hint: 'move the directory away, or use --force to delete it with its contents',
      })
  }

  async #removeTree(path: string, type: DestinationEntry['type']): Promise<void> {
    if (type === 'directory')
      for await (const child of this.#destination.list(path))
        await this.#removeTree(below(path, safeName(child.name)), child.type)
    await this.#destination.remove(path, type)
  }
}

/** Returns the mode for the copy of a directory. The owner needs full access in order to fill it. */
function copiedDirectoryMode(sourceMode: number): number {
  return (sourceMode & 0o777) | 0o700
}

/**
 * Returns the mode that an entry of a volume gets from a source that brings no ACL. If the entry has one, the copy may
 * close access, but otherwise leaves it to the ACL, whose mask the group bits are.
 */
export function copiedMode(sourceMode: number, copy?: { readonly mode: number; readonly members?: unknown }): number {
  if (!copy?.members) return sourceMode
  return (sourceMode & ~0o077) | (copy.mode & ((sourceMode & 0o070 ? 0o070 : 0) | (sourceMode & 0o007)))
}

function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/')) || '/'
}
