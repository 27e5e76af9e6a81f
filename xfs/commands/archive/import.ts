import { posix } from 'node:path'
import { pipe } from 'it-pipe'
import { collect } from '../../../lib/common/streams/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { asRoostError, EXIT, resolveMemberId, RoostError } from '../../../overlay/index.ts'
import {
  adaptedTo,
  displayName,
  expectedMode,
  Failures,
  findJournals,
  initialMode,
  inPlaceOf,
  metadataChanges,
  moveJournalAside,
  overwriteFile,
  replaceEntry,
  requireUtf8,
  unlock,
  type Described,
  type TreeEntry,
} from '../../copy/index.ts'
import { below, modelOf, namesOf, runConcurrently, TARGET_CHARS_MAX, withoutSlash } from '../../protocol/index.ts'
import { volumeOrPath } from '../grid-path.ts'
import { openLocalFile, openStandardInput, READ_BYTES, STDIN } from '../local-file.ts'
import { REPEAT_WITH_ARCHIVE, Tally } from '../tally.ts'
import { UPLOAD_CONCURRENCY, VolumeTree } from '../trees/index.ts'
import { decompress } from './compression.ts'
import { groupIn, metadataOf, systemAttributesOf } from './pax-metadata.ts'
import { readTar, type TarEntry } from './tar-reader.ts'

/** The number of directories whose metadata is held back while they may still get entries. */
const DIRECTORIES_COUNT_MAX = 50_000
/** The number of user names and of attribute names that are remembered. */
const NAMES_COUNT_MAX = 1_000

type Member = Extract<TarEntry, { readonly body: unknown }>
type Task = () => Promise<void>

export interface ImportOptions {
  /** Restores permissions even if that widens access to existing entries. */
  readonly archive?: true
}

/** Implements `roost fs import`. */
export async function importArchive(
  context: CommandContext,
  file: string,
  target: string,
  options: ImportOptions = {},
): Promise<void> {
  const { volume, path } = volumeOrPath(target)
  const tree = new VolumeTree(context, volume)
  const found = await tree.find(withoutSlash(path))
  if (found && found.type !== 'directory') throw new RoostError('ENOTDIR', `destination ${target} is not a directory`)
  const source = file === STDIN ? openStandardInput() : await openLocalFile(file)
  try {
    const entries = pipe(source, decompress, (bytes) => readTar(bytes, file === STDIN ? 'standard input' : file))
    await new Import(context, tree, withoutSlash(path), options).run(entries)
  } finally {
    source.destroy()
  }
}

/** Unpacks an archive. Nothing is written outside the top directory, or through a link below it. */
class Import {
  readonly #context: CommandContext
  readonly #tree: VolumeTree
  readonly #top: string
  readonly #widens: boolean
  readonly #tally: Tally
  readonly #failures: Failures
  /** The paths that are known to be real directories, parents first, with the metadata that they get in the end. */
  readonly #directories = new Map<string, Described | undefined>()
  /** The writes in progress, by path. An archive may have the same path twice. */
  readonly #writing = new Map<string, Promise<unknown>>()
  /** The SQLite journals beside the files that were replaced. */
  readonly #journals = new Set<string>()
  /** The lowest version of an imported file. A journal with a lower one is not the archive's. */
  #firstVersion = Infinity
  readonly #memberIds = new Map<string, string | undefined>()
  readonly #ignoredAttributes = new Set<string>()

  constructor(context: CommandContext, tree: VolumeTree, top: string, { archive }: ImportOptions) {
    this.#context = context
    this.#tree = tree
    this.#top = top
    this.#widens = archive === true
    this.#tally = new Tally(context.output)
    this.#failures = new Failures(this.#tally)
  }

  async run(entries: AsyncIterable<TarEntry>): Promise<void> {
    await runConcurrently(this.#tasks(entries), UPLOAD_CONCURRENCY).catch(async (thrown: unknown) => {
      if (asRoostError(thrown).code === 'ARCHIVE_INVALID') await this.#finishDirectories()
      throw thrown
    })
    await this.#moveStaleJournals()
    await this.#finishDirectories()
    if (this.#ignoredAttributes.size > 0)
      this.#tally.warn(`ignored attributes outside the user namespace: ${[...this.#ignoredAttributes].join(', ')}`)
    this.#tally.end(REPEAT_WITH_ARCHIVE)
    this.#failures.requireNone()
  }

  async #moveStaleJournals(): Promise<void> {
    for (const path of this.#journals) {
      const { version = Infinity } = (await this.#tree.find(path, { isLink: true })) ?? {}
      if (version < this.#firstVersion)
        await moveJournalAside(this.#tree, path, { tally: this.#tally, failures: this.#failures })
    }
  }

  async *#tasks(entries: AsyncIterable<TarEntry>): AsyncGenerator<Task, void, void> {
    for await (const entry of entries) {
      // A stand-in for the top directory would limit the permissions that the archive has for it.
      const isBelowTop = entry.type !== 'global' && (entry.type !== 'directory' || partsOf(entry.path).length > 0)
      if (isBelowTop && !this.#directories.has(this.#top)) {
        if (!(await this.#tree.find(this.#top))) await this.#tree.makeDirectory(this.#top, 0o755)
        this.#directories.set(this.#top, undefined)
      }
      const fail = (thrown: unknown): undefined =>
        void this.#failures.add('path' in entry ? displayName(entry.path) : '', thrown)
      if (entry.type === 'global') await this.#createGroup(entry.records).catch(fail)
      else if (entry.type === 'special') this.#tally.skip(displayName(entry.path))
      else {
        const task = await this.#prepare(entry).catch(fail)
        if (task) yield () => task().catch(fail)
      }
    }
  }

  /** Does the part of an entry that must happen in order, and returns the rest. */
  async #prepare(member: Member): Promise<Task | undefined> {
    requireUtf8(member)
    const path = await this.#resolve(member.path)
    if (this.#directories.size > DIRECTORIES_COUNT_MAX) await this.#finishDirectories(path)
    if (member.type !== 'directory' && path === this.#top)
      throw unsafe(member.path, 'only a directory can have this name')
    if (member.type === 'hard-link') return void (await this.#link(await this.#resolve(member.target ?? ''), path))
    const source: Described = { ...member, type: member.type, ...(await this.#metadataOf(member)) }
    if (member.type === 'directory') return void (await this.#openDirectory(path, source))
    await this.#vacate(path)
    if (member.sizeBytes > READ_BYTES) return void (await this.#writeLarge(path, source, member.body))
    const bytes = await collect(this.#tally.counting(member.body))
    return () => {
      const writing = this.#write(path, source, bytes).finally(() => this.#writing.delete(path))
      this.#writing.set(
        path,
        writing.catch(() => {}),
      )
      return writing
    }
  }

  /** Returns the place of a name from the archive, once its parents are real directories and no write to it is pending. */
  async #resolve(name: string): Promise<string> {
    const names = partsOf(name)
    if (names.includes('..')) throw unsafe(name, 'the path contains ".."')
    let path = this.#top
    for (const part of names) {
      if (!this.#directories.has(path)) {
        const found = (await this.#tree.find(path, { isLink: true })) ?? (await this.#tree.makeDirectory(path, 0o755))
        if (found.type !== 'directory')
          throw unsafe(name, `${this.#tree.describe(path)} is a ${found.type}, not a directory`)
        this.#directories.set(path, undefined)
      }
      path = below(path, part)
      await this.#writing.get(path)
    }
    return path
  }

  async #openDirectory(
    path: string,
    { type, mode, modifiedMs, owner, group, attributes, members, defaults }: Described,
  ): Promise<void> {
    const source = { type, mode, modifiedMs, owner, group, attributes, members, defaults, sizeBytes: 0 }
    const existing = await this.#tree.find(path, { isLink: path !== this.#top })
    if (existing?.type === 'directory') await unlock(this.#tree, existing)
    else {
      if (existing) await this.#tree.remove(existing)
      const { volume } = this.#tree
      // A directory that was exported from a volume inherits nothing.
      const like =
        owner === undefined ? modelOf({ members, defaults }, volume) : (modelOf(source, volume) ?? { volume })
      await this.#tree.makeDirectory(path, initialMode(this.#tree, source), like)
    }
    this.#directories.set(path, this.#limited(source, existing))
  }

  /** Returns the source with permissions that do not widen access to `existing`. */
  #limited(source: Described, existing: TreeEntry | undefined): Described {
    if (!isUpdate(source, existing) || this.#widens) return source
    const isExported = source.owner !== undefined
    const wanted = isExported || source.members ? adaptedTo(source, existing) : source
    const mode = expectedMode(this.#tree, wanted, existing, {
      isExtended: true,
      kind: isExported ? 'restore' : 'update',
    })
    if ((source.mode & ~mode & 0o077) !== 0 && existing.path !== '/') this.#tally.keptStricter()
    return { ...inPlaceOf(source, existing), mode }
  }

  /** Forgets a directory that a file or link is about to replace, after the writes into it. */
  async #vacate(path: string): Promise<void> {
    if (!this.#directories.has(path)) return
    await Promise.all(this.#writing.values())
    await this.#tree.remove({ path, type: 'directory' })
    this.#directories.delete(path)
  }

  async #link(first: string, path: string): Promise<void> {
    await this.#vacate(path)
    const existing = await this.#tree.find(path, { isLink: true })
    if (!existing) await this.#tree.makeHardLink(first, path)
    else await this.#replaceByLink(existing, await this.#tree.require(first, { isLink: true }))
    this.#tally.file()
  }

  async #replaceByLink(existing: TreeEntry, first: TreeEntry): Promise<void> {
    if (existing.inode === first.inode) return
    // The link replaces a file that may be closed to more members than the first name is.
    await this.#setMetadata(this.#limited(first, existing), first)
    await replaceEntry(this.#tree, existing, (at) => this.#tree.makeHardLink(first.path, at))
  }

  async #writeLarge(path: string, source: Described, body: AsyncIterable<Buffer>): Promise<void> {
    await this.#write(path, source, this.#tally.counting(body)).catch((thrown: unknown) => {
      // A body that fails breaks its request.
      const { cause } = asRoostError(thrown)
      throw cause instanceof RoostError ? cause : thrown
    })
  }

  async #write(path: string, source: Described, bytes: Parameters<VolumeTree['write']>[1]): Promise<void> {
    const { type, target = '' } = source
    if (type === 'link' && (target === '' || target.length > TARGET_CHARS_MAX))
      throw unsafe(path, 'the link has no valid target')
    const existing = await this.#tree.find(path, { isLink: true })
    const limited = this.#limited(source, existing)
    const create = async (at: string): Promise<void> => {
      // Until it is known whether its directory has the same group and ACL, the file is private.
      const mode = !existing && hasOwnSharing(source) ? 0o600 : initialMode(this.#tree, limited)
      const copy = await (type === 'link'
        ? this.#tree.makeLink(at, target)
        : this.#tree.write(at, bytes, { ...source, mode }).then((entry) => this.#tally.written(entry)))
      if (type === 'file') this.#firstVersion = Math.min(this.#firstVersion, copy.version ?? 0)
      // With -a, an existing directory gets the archive's group and ACL once it is filled.
      const place = (this.#widens && this.#directories.get(posix.dirname(path))) || copy
      const sharing = place === copy ? copy : { group: place.group, members: (place.defaults ?? place).members }
      const adapted = type === 'file' && hasOwnSharing(limited) ? adaptedTo(limited, sharing) : limited
      if (adapted.mode !== limited.mode) this.#tally.keptStricter()
      await this.#setMetadata(adapted, copy)
    }
    if (!existing) await create(path)
    else if (type === 'file' && (await this.#tree.canOverwrite(existing)))
      await overwriteFile(this.#tree, existing, create)
    else await replaceEntry(this.#tree, existing, create)
    if (existing && type === 'file') for (const one of await findJournals(this.#tree, path)) this.#journals.add(one)
    this.#tally.file()
  }

  async #setMetadata(source: Described, copy: TreeEntry): Promise<void> {
    const isExtended = (source.owner ?? source.attributes ?? source.members ?? source.defaults) !== undefined
    // An entry that was exported from a volume has all its permissions. Any other keeps those that it has inherited.
    const { owner, group, members, defaults } = copy
    const inherited = source.owner === undefined && {
      owner,
      group,
      members: source.members ?? members,
      defaults: source.defaults ?? defaults,
    }
    const kind = hasOwnSharing(source) || this.#widens || source.type === 'link' ? undefined : 'update'
    const changes = metadataChanges(this.#tree, { ...source, ...inherited }, copy, { isExtended, kind })
    if (changes) await this.#tree.setMetadata(copy, changes)
  }

  /** Sets the metadata of the directories, children first, except those above `current`. */
  async #finishDirectories(current = ''): Promise<void> {
    await Promise.all(this.#writing.values())
    for (const [path, source] of [...this.#directories].reverse()) {
      if (current.startsWith(below(path, ''))) continue
      this.#directories.delete(path)
      if (source)
        await this.#tree
          .require(path)
          .then((copy) => this.#setMetadata(source, copy))
          .catch((thrown: unknown) => this.#failures.add(path, thrown))
    }
  }

  #metadataOf({ path, records }: Member): ReturnType<typeof metadataOf> {
    for (const name of systemAttributesOf(records))
      if (this.#ignoredAttributes.size < NAMES_COUNT_MAX) this.#ignoredAttributes.add(name.slice(0, 255))
    const hint = 'the file was imported without it; see `roost fs acl` and `roost fs attr`'
    return metadataOf(records, {
      resolve: (user) => this.#memberId(user),
      drop: (what) =>
        this.#failures.add(path, new RoostError('TRANSFER_FAILED', `${path}: cannot keep ${what}`, { hint })),
    })
  }

  async #memberId(user: string): Promise<string | undefined> {
    if (this.#memberIds.has(user)) return this.#memberIds.get(user)
    const id = await resolveMemberId(this.#context, user.slice(0, 255).toWellFormed()).catch((thrown: unknown) => {
      if (asRoostError(thrown).exitCode === EXIT.unreachable) throw thrown
      return undefined
    })
    if (this.#memberIds.size < NAMES_COUNT_MAX) this.#memberIds.set(user, id)
    return id
  }

  /** Creates a group that the archive describes. An existing group keeps its members. */
  async #createGroup(records: ReadonlyMap<string, Buffer>): Promise<void> {
    const { grid, volume } = this.#tree
    const group = groupIn(records)
    if (!group) return
    if ((await grid.get<{ groups: string[] }>(`/volumes/${volume}/groups`)).groups.includes(group.name)) {
      const { members } = await grid.get<{ members: string[] }>(`/volumes/${volume}/groups/${group.name}`)
      if (members.some((member) => !group.members.includes(member)))
        this.#tally.warn(
          `group ${group.name} has members in volume ${volume} that it lacks in the archive; they get its rights too`,
        )
      return
    }
    // A group ends with its last member, but its entries keep the name.
    if (!this.#widens)
      for await (const { found } of grid.search({ volume, path: '/' }, `group == "${group.name}"`))
        if (found.length > 0)
          return this.#tally.warn(
            `left group ${group.name} empty, because entries in volume ${volume} have it; to restore its members, run this again with -a`,
          )
    await grid
      .send(volume, 'PATCH', `/volumes/${volume}/groups/${group.name}`, { given: group.members })
      .catch((cause: unknown) => {
        if (asRoostError(cause).code !== 'EPERM') throw cause
        throw new RoostError('EPERM', `only the owner of volume ${volume} can create group ${group.name}`, {
          hint: 'its files were imported without a group',
        })
      })
  }
}

function unsafe(name: string, reason: string): RoostError {
  return new RoostError('EINVAL', `${name}: ${reason}`, { hint: 'list the archive with `tar tvf`' })
}

function partsOf(name: string): string[] {
  return namesOf(name).filter((part) => part !== '.')
}

/** Reports whether an entry's group bits are meant for a known group or ACL, or for nobody. */
function hasOwnSharing({ owner, members }: Described): boolean {
  return owner !== undefined || members !== undefined
}

function isUpdate({ type }: Described, existing: TreeEntry | undefined): existing is TreeEntry {
  return type !== 'link' && existing?.type === type
}
