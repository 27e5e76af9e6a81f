import { asRoostError, RoostError } from '../../../../overlay/index.ts'
import { groupRights, type DirectoryModel, type Member, type VolumeSession } from '../../../protocol/index.ts'
import type { Files } from '../../files.ts'
import { readMetadata, writeMetadata, type FileMetadata } from '../../trees/index.ts'
import type { OpenedFile, Site, SiteEntry, SiteMetadata, WriteOptions } from './site.ts'

/** How a group differs from the one with the same name in the source's volume. */
interface GroupDifference {
  readonly hasMore: boolean
  readonly hasFewer: boolean
}

/** A volume, accessed on behalf of one member. */
export class VolumeSite implements Site {
  /** The number of files written concurrently. Each uses a few MiB of memory and makes its own catalog requests. */
  readonly concurrency = 8
  readonly #files: Files
  readonly volume: string
  readonly #member: Member
  readonly #groups = new Map<string, Promise<GroupDifference>>()

  constructor(files: Files, volume: string, member: Member) {
    this.#files = files
    this.volume = volume
    this.#member = member
  }

  async lookup(path: string, { isLink = false } = {}): Promise<SiteEntry | undefined> {
    try {
      return await this.#files.lookup(this.volume, path, { member: this.#member, isLink })
    } catch (thrown) {
      if (asRoostError(thrown).code === 'ENOENT') return undefined
      throw thrown
    }
  }

  async *list(path: string): AsyncGenerator<SiteEntry & { readonly name: string }, void, void> {
    for (let after: string | undefined = ''; after !== undefined;) {
      const { entries, isWhole } = await this.#files.list(this.volume, path, { member: this.#member, after })
      yield* entries
      after = isWhole ? undefined : entries.at(-1)!.name
    }
  }

  async open(path: string, signal: AbortSignal): Promise<OpenedFile> {
    const { entry, read } = await this.#files.open(this.volume, path, this.#member)
    return { sizeBytes: entry.sizeBytes, bytes: read(0, entry.sizeBytes, signal) }
  }

  async write(
    path: string,
    bytes: AsyncIterable<Uint8Array>,
    { mode, sizeBytes, signal, onSingleCopy }: WriteOptions,
  ): Promise<void> {
    const entry = await this.#files.write(this.volume, path, bytes, {
      member: this.#member,
      mode,
      expectedBytes: sizeBytes,
      signal,
    })
    if (entry.hasSingleCopy) onSingleCopy?.()
  }

  async makeDirectory(path: string, mode: number, like?: DirectoryModel): Promise<void> {
    await this.#files.change(this.volume, { type: 'make-directory', path, mode, ...(like && { like }) }, this.#member)
  }

  async readLink(path: string): Promise<string> {
    return (await this.#files.lookup(this.volume, path, { member: this.#member, isLink: true })).target!
  }

  async makeLink(path: string, target: string): Promise<void> {
    try {
      await this.#files.change(this.volume, { type: 'make-link', path, target }, this.#member)
    } catch (thrown) {
      if (asRoostError(thrown).code !== 'EEXIST') throw thrown
      const there = await this.#files.lookup(this.volume, path, { member: this.#member, isLink: true })
      if (there.target !== target)
        throw new RoostError('EEXIST', `${this.volume}:${path} already exists and is not a link to ${target}`)
    }
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#files.change(this.volume, { type: 'rename', from, to }, this.#member)
  }

  async makeHardLink(from: string, to: string): Promise<void> {
    await this.#files.change(this.volume, { type: 'link', from, to }, this.#member)
  }

  async setMetadata(path: string, { type, ...metadata }: SiteMetadata): Promise<void> {
    await writeMetadata(this.#session, { path, isLink: type === 'link' }, metadata)
  }

  /**
   * Reads an entry's owner, group, attributes and ACLs from another volume, and creates its group here if necessary.
   * Throws `EPERM` if the group has other members here, who would gain rights. A file that is copied alone gets the
   * group of its new directory instead.
   */
  async adoptMetadata(
    from: VolumeSite,
    path: string,
    { isLink, isAlone }: { readonly isLink: boolean; readonly isAlone: boolean },
  ): Promise<FileMetadata['extended']> {
    const { mode = 0, extended } = await readMetadata(from.#session, { path, isLink })
    const name = extended?.group
    if (name === undefined || isLink || isAlone) return extended
    if (!this.#groups.has(name)) this.#groups.set(name, this.#copyGroup(from, name))
    const { hasMore, hasFewer } = await this.#groups.get(name)!
    const [ofGroup, ofOthers] = [groupRights({ mode, members: extended?.members ?? {} }) & (mode >> 3), mode & 7]
    if ((hasMore && ofGroup & ~ofOthers) || (hasFewer && ofOthers & ~ofGroup))
      throw new RoostError(
        'EPERM',
        `group ${name} has other members in volume ${this.volume}, who would gain access to ${from.volume}:${path}`,
        { hint: 'compare the groups with `roost fs group`, or choose another group first with `roost fs chgrp`' },
      )
    return extended
  }

  async #copyGroup(from: VolumeSite, name: string): Promise<GroupDifference> {
    const [here, there] = await Promise.all([this.#membersOf(name), from.#membersOf(name)])
    if (here.length === 0) {
      if (there.length > 0) await this.#createGroup(name, there)
      return { hasMore: false, hasFewer: false }
    }
    // The volumes' owners and the member who copies have access anyway.
    const owners = await Promise.all([this, from].map(async (site) => (await site.#session.known()).owner))
    const exceeds = (one: readonly string[], other: readonly string[]): boolean =>
      one.some((member) => !other.includes(member) && !owners.includes(member) && member !== this.#member.id)
    return { hasMore: exceeds(here, there), hasFewer: exceeds(there, here) }
  }

  async #membersOf(name: string): Promise<readonly string[]> {
    const { names } = await this.#session.query('groups', { type: 'groups' })
    return names.includes(name) ? (await this.#session.query('group', { type: 'group', name })).members : []
  }

  async #createGroup(name: string, members: readonly string[]): Promise<void> {
    // A group ends with its last member, but its entries keep the name.
    for (let after: string | undefined = ''; after !== undefined;) {
      const page = await this.#files.find(this.volume, { path: '/', where: `group == "${name}"`, after }, this.#member)
      if (page.found.length > 0)
        throw new RoostError(
          'EPERM',
          `group ${name} is empty in volume ${this.volume}, and its entries would open to new members`,
          {
            hint: 'add the members with `roost fs group`, or choose another group first with `roost fs chgrp`',
          },
        )
      after = page.next
    }
    await this.#session
      .execute('done', { type: 'set-group', name, given: members, gone: [] })
      .catch((cause: unknown) => {
        if (asRoostError(cause).code !== 'EPERM') throw cause
        throw new RoostError('EPERM', `volume ${this.volume} has no group ${name}, and only its owner can create one`, {
          hint: 'ask the owner to run `roost fs group`, or copy without groups with `roost fs cp -r`',
        })
      })
  }

  get #session(): VolumeSession {
    return this.#files.session(this.volume, this.#member)
  }

  async isSealed(): Promise<boolean> {
    return (await this.#files.volume(this.volume)).consistency === 'sealed'
  }

  async remove(path: string, type: SiteEntry['type'], ifVersion?: number): Promise<void> {
    if (ifVersion !== undefined)
      try {
        const condition = { ifVersion, ifClosed: true }
        await this.#session.execute('done', {
          type: 'remove-version',
          place: { path },
          isDirectory: false,
          ...condition,
        })
        return
      } catch (thrown) {
        // A branch takes no conditions, but its merge keeps a file that others have changed.
        if (asRoostError(thrown).code !== 'VOLUME_OFFLINE') throw thrown
      }
    await this.#files.change(this.volume, { type: 'remove', path, isDirectory: type === 'directory' }, this.#member)
  }

  /** Does nothing: the chunks of an unfinished write are garbage-collected. */
  async discard(): Promise<void> {}

  close(): void {}
}
