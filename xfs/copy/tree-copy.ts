import { RoostError } from '../../overlay/index.ts'
import { below, databaseOfJournal, HardLinks, modelOf, runConcurrently } from '../protocol/index.ts'
import type { CopyRules } from './copy-rules.ts'
import { Deletion } from './deletion.ts'
import { MountOverlap } from './mount-overlap.ts'
import {
  adaptedTo,
  expectedMode,
  hasSamePermissions,
  initialMode,
  inPlaceOf,
  metadataChanges,
  staysReadable,
  type MetadataRules,
} from './metadata.ts'
import { requireUtf8 } from './raw-names.ts'
import { isRefusedMetadata, overwriteFile, replaceEntry, unlock, type Create } from './replace.ts'
import { findJournals, moveJournalAside } from './stale-journals.ts'
import { pairByName, relativeBelow, type FileCopier, type Placement, type Tree, type TreeEntry } from './tree.ts'

interface Item extends Placement {
  readonly parent?: OpenDirectory
}

/** A directory that is being filled. Its mode and time are set once nothing in it is pending. */
interface OpenDirectory extends Item {
  /** Undefined if a dry run would have created the directory. */
  readonly copy: TreeEntry | undefined
  pendingCount: number
  /** Whether anything in it was not copied, so that a move must keep the source directory. */
  isIncomplete?: true
  /** Set before the first change in the directory. Resolves to whether its mode had to be widened. */
  changing?: Promise<boolean>
}

/** The first copy of a file with several names. `inode` is set if an existing file was kept. */
interface FirstCopy {
  readonly path: string
  readonly inode?: TreeEntry['inode']
}

type Task = () => Promise<void>

/**
 * Copies trees by rsync's rules. It walks the sorted listings of both sides together, so memory does not grow with the
 * size of a directory, and an unchanged file costs no request. An entry that fails is reported and skipped.
 */
export class TreeCopy {
  readonly #copier: FileCopier
  readonly #to: Tree
  readonly #rules: CopyRules
  readonly #deletion: Deletion
  readonly #overlap: MountOverlap
  readonly #topPaths = new Set<string>()
  readonly #hardLinks: HardLinks<Promise<FirstCopy | undefined>>
  /** The source inode that each destination file with several names stands for. */
  readonly #claims = new HardLinks<TreeEntry['inode']>()
  #hasExtraneous = false
  #hasUnlisted = false

  constructor(copier: FileCopier, rules: CopyRules) {
    this.#copier = copier
    this.#to = copier.to
    this.#rules = rules
    this.#deletion = new Deletion(copier, rules)
    this.#overlap = new MountOverlap(copier, rules)
    this.#hardLinks = new HardLinks((error) => rules.failures.add('', error))
  }

  /** Copies one entry and everything below it. Throws if that entry itself fails. */
  async run(top: Placement): Promise<void> {
    await this.#overlap.requireNone(top)
    // Sources with the same name overwrite each other, so an earlier copy may no longer be fit to link to.
    if (this.#topPaths.has(top.path) || top.path.endsWith('/.') || this.#topPaths.has(top.path.replace(/[^/]*$/, '.')))
      this.#hardLinks.clear()
    this.#topPaths.add(top.path)
    if (top.source.type !== 'directory') {
      if (await this.#copyEntry(top)) await this.#lookForJournals(top)
      return
    }
    await runConcurrently(this.#walk(top), this.#copier.concurrency)
    if (!this.#rules.deletes || !this.#hasExtraneous) return
    if (this.#hasUnlisted) return this.#rules.tally.warn('skipped --delete, because a directory could not be copied')
    const directory = await this.#to.find(top.path)
    if (directory) await this.#deletion.prune(top.source, directory, top.relative)
  }

  async *#walk(item: Item): AsyncGenerator<Task, void, void> {
    const { isExcluded, tally } = this.#rules
    const parent = await this.#open(await this.#inspect(item))
    const prefix = below(item.path, '')
    const isListed = this.#listsBoth(item)
    /** The copies whose names begin the current name. A database is among them when the walk reaches its journal. */
    let stems: { readonly name: string; readonly isWritten: Promise<boolean> }[] = []
    try {
      for await (const [source, existing] of this.#pairsIn(item)) {
        const name = (source ?? existing)?.name ?? ''
        const relative = relativeBelow(item.relative, name)
        stems = stems.filter((stem) => name.startsWith(stem.name))
        if (!source || isExcluded?.(relative, source.type === 'directory')) {
          if (existing && !isExcluded?.(relative, existing.type === 'directory')) {
            this.#hasExtraneous = true
            this.#rules.onExtraneous?.(existing)
            const database = stems.find((stem) => stem.name === databaseOfJournal(name))
            const movesAside = existing.type === 'file' && !this.#rules.deletes && !this.#rules.keepsJournals
            if (movesAside && (await database?.isWritten)) await moveJournalAside(this.#to, existing.path, this.#rules)
          }
          if (source) parent.isIncomplete = true
          continue
        }
        const child: Item = { source, existing, path: prefix + source.name, relative, parent }
        if (source.type === 'special') {
          parent.isIncomplete = true
          tally.skip(this.#copier.from.describe(source.path))
        } else if (this.#isPlainlyUnchanged(child)) tally.file()
        else if (source.type === 'directory')
          try {
            yield* this.#walk(child)
          } catch (thrown) {
            this.#fail(child, thrown)
          }
        else {
          parent.pendingCount++
          yield async () => {
            const isWritten = this.#copyEntry(child).catch((thrown: unknown) => {
              this.#fail(child, thrown)
              return false
            })
            stems.push({ name, isWritten })
            if ((await isWritten) && existing && !isListed) await this.#lookForJournals(child)
            await this.#release(parent)
          }
        }
      }
    } catch (thrown) {
      this.#hasUnlisted = true
      parent.isIncomplete = true
      this.#fail(item, thrown)
    }
    yield () => this.#release(parent)
  }

  /** Reports whether the walk lists the destination too, instead of looking up each name of the source. */
  #listsBoth({ existing }: Item): boolean {
    // Others may write to a drop box, but cannot list it.
    const isDropBox = !this.#rules.deletes && [0, 3].some((shift) => (((existing?.mode ?? 0) >> shift) & 7) === 3)
    return !isDropBox && !this.#copier.from.isUnsorted && !this.#to.isUnsorted
  }

  /** Moves aside the journals beside a written file that its source does not have, if no listing shows them. */
  async #lookForJournals(item: Item): Promise<void> {
    const { source, path, relative } = item
    const { isMove, keepsJournals, isExcluded } = this.#rules
    // A move may already have taken the source's own journal there.
    if (isMove || keepsJournals) return
    try {
      for (const journal of await findJournals(this.#to, path)) {
        const suffix = journal.slice(path.length)
        if (isExcluded?.(relative + suffix, false) || (await this.#copier.from.find(source.path + suffix))) continue
        await moveJournalAside(this.#to, journal, this.#rules)
      }
    } catch (thrown) {
      this.#fail(item, thrown)
    }
  }

  async *#pairsIn(item: Item): ReturnType<typeof pairByName> {
    const [{ from }, { source, existing }] = [this.#copier, item]
    if (existing?.type !== 'directory') return yield* pairByName(from.list(source), undefined)
    if (this.#listsBoth(item)) return yield* pairByName(from.list(source), this.#to.list(existing))
    for await (const entry of from.list(source))
      yield [entry, await this.#to.find(below(existing.path, entry.name), { isLink: true })]
  }

  async #inspect(item: Item): Promise<Item> {
    requireUtf8(item.source)
    if (!this.#copier.inspect) return item
    const source = await this.#copier.inspect(item.source)
    requireUtf8(source)
    return { ...item, source }
  }

  async #open(item: Item): Promise<OpenDirectory> {
    const { source, path, existing, parent, isNamed } = item
    const { isDryRun, isExtended = false, isMove, tally } = this.#rules
    const limited = this.#limited(item)
    let copy = existing?.type === 'directory' ? existing : undefined
    if (!copy) {
      const replaced = isNamed ? undefined : existing
      if (replaced) await this.#requireReplaceable(replaced)
      if (!isDryRun) {
        await this.#beginChange(parent)
        if (replaced) await this.#to.remove(replaced)
        copy = await this.#makeDirectory(source, path)
      }
      this.#rules.onChange?.(existing ? 'update' : 'create', item.relative, source)
    }
    if (parent) parent.pendingCount++
    const opened: OpenDirectory = { ...item, copy, pendingCount: 1 }
    if (isMove && isExtended && !hasSamePermissions(source, limited)) {
      opened.isIncomplete = true
      tally.warn(
        `${this.#to.describe(path)} is not opened to more members, so the emptied source stays; ` +
          '`roost fs cp -a` copies its permissions',
      )
    }
    return opened
  }

  /** Makes a directory. From one volume to another or within one, it has its source's group and ACLs. */
  async #makeDirectory(source: TreeEntry, path: string): Promise<TreeEntry> {
    const { isExtended, tally } = this.#rules
    // An extended copy has already created the group in the other volume.
    const volume = isExtended ? this.#to.volume : this.#copier.from.volume
    const like = volume === undefined ? undefined : (modelOf(source, volume) ?? (isExtended ? { volume } : undefined))
    const copy = await this.#to.makeDirectory(path, initialMode(this.#to, source), like)
    if (!isExtended && this.#to.volume !== undefined && like?.group && like.group !== copy.group) tally.lostGroup?.()
    return copy
  }

  #metadataRules(item: Item): MetadataRules {
    const { isExtended = false, isMove, isMirror, widens = isExtended } = this.#rules
    // A moved file takes the place of the old one, as after a rename. A directory keeps its other entries.
    const isRenamed = isExtended && isMove && item.existing?.type !== 'directory'
    if (this.#to.volume === undefined || item.source.type === 'link' || widens || isRenamed)
      return { isExtended, kind: undefined }
    return { isExtended, kind: isExtended ? 'restore' : isMirror ? 'mirror' : 'update' }
  }

  /** Returns the entry of a volume whose permissions limit those of the copy, if there is one. */
  #limitOf(item: Item): TreeEntry | undefined {
    return item.existing?.type === item.source.type && this.#metadataRules(item).kind ? item.existing : undefined
  }

  /** Returns the source as it will be in place of the existing entry. */
  #limited(item: Item): TreeEntry {
    const [{ source }, limit, rules] = [item, this.#limitOf(item), this.#metadataRules(item)]
    if (!limit) return source
    const wanted = rules.isExtended && this.#rules.isMove ? adaptedTo(source, limit) : source
    return { ...inPlaceOf(source, limit), mode: expectedMode(this.#to, wanted, limit, rules) }
  }

  async #beginChange(directory: OpenDirectory | undefined): Promise<void> {
    if (directory?.copy && this.#setsMetadataOf(directory))
      await (directory.changing ??= unlock(this.#to, directory.copy))
  }

  #setsMetadataOf({ parent, copy, existing }: OpenDirectory): boolean {
    return parent !== undefined || copy !== existing || this.#rules.isMirror === true
  }

  async #release(directory: OpenDirectory): Promise<void> {
    if (--directory.pendingCount > 0) return
    const { source, copy, existing, changing, parent } = directory
    const hadLeftovers = !this.#rules.isDryRun && this.#to.removeLeftovers?.(directory.path)
    if (copy && this.#setsMetadataOf(directory)) {
      // Changing a directory's entries has renewed its time.
      const current = changing || hadLeftovers ? { ...copy, modifiedMs: -1 } : copy
      try {
        await this.#setMetadata(directory, (await changing) ? { ...current, mode: copy.mode | 0o700 } : current)
        if (copy === existing && !this.#hasMetadata(directory, copy))
          this.#rules.onChange?.('metadata', directory.relative, source)
      } catch (thrown) {
        directory.isIncomplete = true
        this.#fail(directory, thrown)
      }
    }
    if (!directory.isIncomplete)
      await this.#removeIfMoved(source).catch((thrown: unknown) => this.#fail(directory, thrown))
    else if (parent) parent.isIncomplete = true
    if (parent) await this.#release(parent)
  }

  async #removeIfMoved(source: TreeEntry): Promise<void> {
    if (this.#rules.isMove && !this.#rules.isDryRun) await this.#copier.from.remove(source)
  }

  /** Recognises the common case of a repeated sync without starting a task. */
  #isPlainlyUnchanged(item: Item): boolean {
    const { source, existing } = item
    const { comparison, isMove } = this.#rules
    if (comparison !== 'time' || isMove || source.type !== 'file' || existing?.type !== 'file') return false
    if (existing.damagedAt !== undefined) return false
    const isSingle = source.linksCount === 1 && existing.linksCount === 1
    const isSame = isSingle && source.sizeBytes === existing.sizeBytes && this.#hasMetadata(item, existing)
    if (isSame) this.#reportStricter(item, existing)
    return isSame
  }

  /** Copies a file or a symbolic link. Returns whether that has put another file at the path. */
  async #copyEntry(listed: Item): Promise<boolean> {
    const item = await this.#inspect(listed)
    const { source, existing } = item
    const earlier = this.#hardLinks.take(source)
    const first = earlier && (await earlier)
    let isWritten = false
    if (!first) {
      const copying = this.#copyFirst(item)
      // If this name fails, the other names become files of their own.
      if (!earlier)
        this.#hardLinks.add(
          source,
          copying.catch(() => undefined),
        )
      isWritten = (await copying).inode === undefined
    } else if (first.path !== item.path && (!existing || existing.inode !== first.inode)) {
      const isKept = this.#rules.replaces === 'nothing' && existing && (await this.#hasContents(source, existing))
      if (!isKept) await this.#link(item, first)
      isWritten = !isKept
    }
    await this.#removeIfMoved(source)
    this.#rules.tally.file()
    return isWritten && source.type === 'file'
  }

  async #link(item: Item, first: FirstCopy): Promise<void> {
    // The link replaces a file that may be closed to more members than the first copy is.
    const copy = this.#limited(item).mode === item.source.mode ? undefined : await this.#to.find(first.path)
    if (copy) await this.#setMetadata({ ...item, source: this.#limited({ ...item, source: copy }) }, copy, 'restore')
    try {
      await this.#place(item, (path) => this.#to.makeHardLink(first.path, path))
    } catch (thrown) {
      // Some local file systems have no hard links.
      if (!isRefusedMetadata(thrown)) throw thrown
      await this.#copyFirst(item)
      this.#rules.tally.warn(`${this.#to.describe(item.path)} is a separate file, because it cannot be a hard link`)
    }
  }

  async #copyFirst(item: Item): Promise<FirstCopy> {
    const { source, existing, path } = item
    if (existing && this.#claim(item, existing) && (await this.#hasContents(source, existing))) {
      if (await this.#setMetadata(item, existing)) this.#rules.onChange?.('metadata', item.relative, source)
      return { path, inode: existing.inode }
    }
    const create: Create = async (at) => {
      const copy = await (source.type === 'link'
        ? this.#to.makeLink(at, source.target ?? '')
        : this.#copier.copy(source, at, initialMode(this.#to, this.#limited(item))))
      if (copy) await this.#setMetadata(item, copy)
    }
    await this.#place(item, create, { isWrite: source.type === 'file' })
    return { path }
  }

  /** Reports whether an existing file may serve as the copy. Two different sources cannot share one inode. */
  #claim(item: Item, existing: TreeEntry): boolean {
    const { source, isNamed } = item
    if (existing.linksCount === 1 || isNamed || this.#rules.replaces === 'nothing') return true
    if (existing.type === 'directory' || (source.linksCount === 1 && !this.#hasMetadata(item, existing))) return false
    const claimant = this.#claims.take(existing)
    if (claimant === undefined) this.#claims.add(existing, source.inode)
    return (claimant ?? source.inode) === source.inode
  }

  async #hasContents(source: TreeEntry, existing: TreeEntry): Promise<boolean> {
    const { comparison } = this.#rules
    if (source.type !== existing.type || existing.damagedAt !== undefined) return false
    if (source.type === 'link') return source.target === existing.target
    if (comparison === 'nothing' || source.sizeBytes !== existing.sizeBytes) return false
    if (comparison !== 'contents' && !this.#to.hasTime(existing, source.modifiedMs)) return false
    // A file that cannot be compared is copied, which reports any real problem.
    return comparison === 'time' || (this.#copier.hasSameContents?.(source, existing).catch(() => false) ?? false)
  }

  async #place(item: Item, create: Create, { isWrite = false } = {}): Promise<void> {
    const { existing, relative } = item
    const empty = async (): Promise<void> => {
      if (existing?.type !== 'directory' || this.#rules.replaces !== 'trees') return
      if (!(await this.#deletion.prune(undefined, existing, relative)))
        throw this.#notEmpty(existing, 'entries that are excluded or cannot be deleted')
    }
    if (existing) await this.#requireReplaceable(existing)
    if (this.#rules.isDryRun) await empty()
    else {
      await this.#beginChange(item.parent)
      if (!existing) await create(item.path)
      else if (isWrite && (item.isNamed || (await this.#to.canOverwrite(existing))))
        await overwriteFile(this.#to, existing, create)
      else await replaceEntry(this.#to, existing, create, empty)
    }
    this.#rules.onChange?.(existing ? 'update' : 'create', relative, item.source, existing)
  }

  async #requireReplaceable(existing: TreeEntry): Promise<void> {
    if (this.#rules.replaces === 'nothing')
      throw new RoostError('CONFLICT', `${this.#to.describe(existing.path)} already exists`, {
        hint: 'use --force to replace it',
      })
    if (existing.type === 'directory' && this.#rules.replaces === 'entries')
      for await (const { name } of this.#to.list(existing)) throw this.#notEmpty(existing, name)
  }

  #notEmpty({ path }: TreeEntry, contents: string): RoostError {
    const force = this.#rules.replaces === 'trees' ? '' : ', or use --force to delete it with its contents'
    return new RoostError(
      'ENOTEMPTY',
      `cannot replace directory ${this.#to.describe(path)}: it still contains ${contents}`,
      {
        hint: `move the directory away${force}`,
      },
    )
  }

  #hasMetadata(item: Item, copy: TreeEntry): boolean {
    return metadataChanges(this.#to, this.#limited(item), copy, this.#metadataRules(item)) === undefined
  }

  #reportStricter(item: Item, copy: TreeEntry): void {
    const rules = this.#metadataRules(item)
    // A root is usually stricter than its source, and the advice to widen it would share the whole volume.
    if (!rules.kind || copy.path === '/' || !(rules.isExtended || this.#limitOf(item))) return
    const limited = this.#limited(item)
    const isStricter = (item.source.mode & ~expectedMode(this.#to, limited, copy, rules) & 0o077) !== 0
    const hasOwnSharing = rules.isExtended && copy.type === 'directory' && !hasSamePermissions(item.source, limited)
    if (isStricter || hasOwnSharing) this.#rules.tally.keptStricter?.()
  }

  /** Gives a copy the metadata of its source. Returns false if it had it already. */
  async #setMetadata(item: Item, copy: TreeEntry, kind = this.#metadataRules(item).kind): Promise<boolean> {
    const { isExtended = false, isDryRun, isMirror, tally } = this.#rules
    const changes = metadataChanges(this.#to, this.#limited(item), copy, { isExtended, kind })
    this.#reportStricter(item, copy)
    if (changes && !isDryRun)
      await this.#to.setMetadata(copy, changes).catch((thrown: unknown) => {
        if (!isRefusedMetadata(thrown)) throw thrown
        const path = this.#to.describe(copy.path)
        if (this.#to.volume !== undefined && staysReadable(copy, changes))
          tally.warn(`other members can read ${path}, unlike its source: only its owner can change its mode`)
        else if (!isMirror) tally.warn(`could not set the mode and time of ${path}: permission denied`)
        if (isMirror) throw thrown
      })
    return changes !== undefined
  }

  #fail({ source, parent }: Item, thrown: unknown): void {
    if (parent) parent.isIncomplete = true
    this.#rules.failures.add(this.#copier.from.describe(source.path), thrown)
  }
}
