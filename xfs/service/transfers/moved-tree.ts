import { asRoostError, RoostError, shellWord } from '../../../overlay/index.ts'
import type { TreeEntry } from '../../copy/index.ts'
import { SiteTree } from './site-tree.ts'
import type { Site, SiteEntry } from './sites/index.ts'

/** The source of a move. It removes an entry only if that is still as it was before it was copied. */
export class MovedTree extends SiteTree {
  /** The entries that are being copied, by path. */
  readonly #before = new Map<string, SiteEntry | undefined>()
  /** The files with several names, by inode. Only the first name is read, and the others become links to its copy. */
  readonly #linked = new Map<TreeEntry['inode'], SiteEntry | undefined>()

  /** The command that moves what is left. Repeating the first one would move it into its own copy. */
  readonly #rest: string

  constructor(site: Site, signal: AbortSignal, ends: readonly [from: string, to: string]) {
    super(site, signal)
    this.#rest = `\`roost fs mv -T ${ends.map(shellWord).join(' ')}\``
  }

  /** Records the state of a file or link. Call it before reading that. */
  async remember({ path, inode, linksCount }: TreeEntry): Promise<void> {
    const found = await this.site.lookup(path, { isLink: true })
    if (linksCount > 1 && !this.#linked.has(inode)) this.#linked.set(inode, found)
    this.#before.set(path, this.#linked.get(inode) ?? found)
  }

  /** Throws `ESTALE` if the entry has changed, or `EBUSY` if it is in a volume and open for writing. */
  override async remove({ path, type }: Pick<TreeEntry, 'path' | 'type'>): Promise<void> {
    if (type === 'directory') return this.site.remove(path, type)
    const before = this.#before.get(path)
    this.#before.delete(path)
    const changed = (cause?: unknown): RoostError =>
      new RoostError('ESTALE', `${this.describe(path)} changed while it was copied, so it was not removed`, {
        cause,
        hint: `its copy may be out of date; once nothing writes to it, run ${this.#rest}`,
      })
    if (stampOf(before) !== stampOf(await this.site.lookup(path, { isLink: true }))) throw changed()
    await this.site.remove(path, type, type === 'file' ? before?.version : undefined).catch((cause: unknown) => {
      const { code, message } = asRoostError(cause)
      if (code === 'ESTALE') throw changed(cause)
      if (code !== 'EBUSY') throw cause
      throw new RoostError(code, `${message}, so it was copied but not removed`, {
        cause,
        hint: `once it is closed and not pinned, run ${this.#rest}`,
      })
    })
  }
}

function stampOf(entry: SiteEntry | undefined): string {
  return JSON.stringify([entry?.type, entry?.inode, entry?.version, entry?.sizeBytes, entry?.modifiedMs])
}
