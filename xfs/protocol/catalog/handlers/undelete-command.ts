import { RoostError } from '../../../../overlay/index.ts'
import type { EntryName } from '../entry-names.ts'
import { canonicalPath, isAtOrBelow, maySee } from '../history/index.ts'
import type { CatalogReply } from '../messages.ts'
import { namesOf, utf8Bytes } from '../path.ts'
import { posixError } from '../posix.ts'
import type { Trashed } from '../rows.ts'
import { ROOT } from '../tree.ts'
import { lookUp } from './history-queries.ts'
import type { CatalogState, CommandOf } from './state.ts'
import { addLink, createInode, renameEntry } from './tree-commands.ts'

/** How much of a name is kept when its entry is moved aside. The suffix then still fits. */
const STEM_BYTES_MAX = 220

/** Deletes entries of the trash for their owner or the volume's. */
export function purgeTrash(
  { tree, trash }: CatalogState,
  { ids, place }: CommandOf<'purge-trash'>,
  by: number,
): CatalogReply {
  const outcomes = ids.map((id) => {
    const trashed = trash.get(id)
    if (!trashed || !isAtOrBelow(trashed.path, place.path)) return { code: 'ENOENT' }
    if (!tree.actsAs(trashed.inode.owner, by)) return { code: 'EPERM' }
    trash.delete(id, trashed)
    return {}
  })
  return { type: 'undeleted', outcomes }
}

export function undelete(state: CatalogState, command: CommandOf<'undelete'>, by: number): CatalogReply {
  const restoration = new Restoration(state, command, by)
  const outcomes = command.ids.map((id) => {
    try {
      return restoration.restore(id)
    } catch (thrown) {
      if (thrown instanceof RoostError) return { code: thrown.code }
      throw thrown
    }
  })
  return { type: 'undeleted', outcomes }
}

/**
 * Applies one `undelete`. An entry that returns to its own path leaves the trash and keeps its owner. At another path it
 * is a copy: the member must be allowed to read it, and the trash keeps the original for its owner.
 */
class Restoration {
  readonly #state: CatalogState
  readonly #command: CommandOf<'undelete'>
  readonly #by: number
  readonly #depth: number
  readonly #top: readonly string[]
  /** The new inode of each restored `inode/version`, so that hard links stay linked. */
  readonly #restored = new Map<string, number>()

  constructor(state: CatalogState, command: CommandOf<'undelete'>, by: number) {
    const { place, to } = command
    this.#state = state
    this.#command = command
    this.#by = by
    this.#depth = namesOf(place.path).length
    this.#top = namesOf(to ? canonicalPath(state.tree, to.path, by, { isLink: true }) : place.path)
  }

  restore(id: number): { aside?: string; isNarrowed?: boolean } {
    const { tree, trash, access, retention, atMs } = this.#state
    const [{ place, to, movesAside }, by] = [this.#command, this.#by]
    const trashed = trash.get(id)
    if (!trashed || !isAtOrBelow(trashed.path, place.path) || lookUp(tree, trashed, by, this.#depth) === 'hidden')
      throw posixError('ENOENT', place.path)
    const { path, inode } = trashed
    const undeletion = access.undelete(trashed, by, to !== undefined)
    if (to && !tree.grants('read', inode, by)) throw posixError('EACCES', path)
    if (this.#otherLinkOf(trashed) === undefined) retention.quota.require(inode.sizeBytes, { by, atMs, path })
    const parents = [...this.#top, ...namesOf(path).slice(this.#depth)]
    const name = parents.pop() ?? '.'
    const directory = this.#makeParents(parents, undeletion.isGuarded)
    const mode = undeletion.modeAt(directory, trash.get(id) ?? trashed)
    const current = tree.find({ at: directory, path: name }, by, { isLink: true }).inode
    if (current !== undefined && inode.type === 'directory' && tree.inode(current).type === 'directory') return {}
    if (current !== undefined && !movesAside) throw posixError('EEXIST', path)
    tree.require('write', directory, by, path)
    const outcome = current === undefined ? {} : { aside: this.#moveAside({ directory, name }) }
    const number = this.#attach(id, { ...trashed, inode: { ...inode, mode } }, { directory, name })
    return mode !== inode.mode && tree.inode(number).mode === mode ? { ...outcome, isNarrowed: true } : outcome
  }

  /** Returns the directory with these names. Missing ones come from the trash if possible. Follows no links. */
  #makeParents(names: readonly string[], isGuarded: boolean): number {
    const [{ tree, trash }, by] = [this.#state, this.#by]
    let [directory, path] = [ROOT, '']
    for (const name of names) {
      path += `/${name}`
      const resolved = tree.find({ at: directory, path: name }, by, { isLink: true })
      if (resolved.inode !== undefined) {
        directory = resolved.inode
        continue
      }
      tree.requireFree(resolved, by)
      const saved = this.#command.to
        ? undefined
        : [...trash.at(path)].find(
            ({ trashed }) => trashed.inode.type === 'directory' && maySee(tree, trashed, by, Infinity),
          )
      // A new directory must not expose a file that the old one protected.
      const made = { type: 'directory', mode: isGuarded ? 0o700 : 0o755, owner: by, linksCount: 2 } as const
      directory = saved
        ? this.#attach(saved.id, saved.trashed, { directory, name })
        : createInode(this.#state, directory, name, made, this.#command.atMs)
    }
    return directory
  }

  #moveAside({ directory: at, name }: EntryName): string {
    const characters = Array.from(name)
    while (utf8Bytes(characters.join('')) > STEM_BYTES_MAX) characters.pop()
    const stem = `${characters.join('')}.replaced`
    let aside = stem
    for (let count = 2; this.#state.tree.entry(at, aside) !== undefined; count++) aside = `${stem}-${count}`
    const { by, atMs } = this.#command
    const rename = { type: 'rename', by, atMs, from: { at, path: name }, to: { at, path: aside } } as const
    renameEntry(this.#state, rename, this.#by, this.#state.atMs)
    return aside
  }

  #attach(id: number, trashed: Trashed, entry: EntryName): number {
    const linked = this.#otherLinkOf(trashed)
    if (linked !== undefined) addLink(this.#state, entry, linked, this.#command.atMs)
    const number = linked ?? this.#create(trashed, entry)
    this.#restored.set(`${trashed.number}/${trashed.inode.version}`, number)
    if (this.#command.to) return number
    const { tree, trash } = this.#state
    const wasLatest = !tree.has(trashed.number) && trash.newestOf(trashed.number) === trash.get(id)
    trash.delete(id, trashed)
    if (wasLatest) trash.redirect(trashed, number)
    return number
  }

  #create({ inode }: Trashed, { directory, name }: EntryName): number {
    const [state, by, { to, atMs }] = [this.#state, this.#by, this.#command]
    const number = createInode(state, directory, name, inode, atMs)
    const serial = state.nextSerial(0)
    if (inode.map !== undefined) state.maps.copyWithArchive(inode.map, serial)
    // This also undoes what the inode has inherited from its directory.
    state.tree.setInode(number, {
      ...inode,
      ...(inode.type === 'directory' ? { linksCount: 2, parent: directory } : { linksCount: 1, version: serial }),
      ...(inode.map !== undefined && { map: serial }),
      ...(to && inode.owner !== by && !state.tree.ownsVolume(by) && { owner: by, mode: inode.mode & 0o1777 }),
    })
    state.tree.renew(number, atMs)
    state.retention.quota.use(inode.sizeBytes, by)
    if (inode.type === 'file') state.changes.recordInode('write', number, atMs)
    return number
  }

  /** Returns the inode of another hard link to the same contents, if one exists. */
  #otherLinkOf({ number, inode }: Trashed): number | undefined {
    const { tree } = this.#state
    if (inode.type === 'directory') return undefined
    const live = !this.#command.to && tree.has(number) ? tree.inode(number) : undefined
    return live?.version === inode.version && live.linksCount > 0
      ? number
      : this.#restored.get(`${number}/${inode.version}`)
  }
}
