import { equals } from 'uint8arrays/equals'
import { asRoostError, RoostError, withRetries, type AbortSignalLike } from '../../../overlay/index.ts'
import {
  below,
  posixError,
  type Entry,
  type EntryAccess,
  type EntryName,
  type MergeAction,
  type Place,
} from '../catalog/index.ts'
import { abandon, type FileReader, type FileWriter, type VolumeSession } from '../data/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'
import { splitPath, type BranchEntry, type MergeConflict } from './branch.ts'
import { accessOf, hasSameMetadata, metadataChanges, privateAccess, type MetadataChanges } from './metadata.ts'

/** The volume to merge into. Files keep their owners only if the session's member owns the volume. */
export interface MergeTarget {
  readonly volume: VolumeSession
  readonly reader: Pick<FileReader, 'open'>
  readonly writer: Pick<FileWriter, 'upload'>
  readonly signal: AbortSignalLike
}

export interface LiveDirectory {
  readonly path: string
  readonly inode: number
}

/** A change to a path, on condition that it still has the entry `live`. */
export interface PlannedStep {
  readonly path: string
  readonly live: Entry | undefined
  readonly from?: Place
  readonly action: MergeAction
}

type ActionOf<Type extends MergeAction['type']> = Extract<MergeAction, { readonly type: Type }>

/** Reads and changes the live side of a merge. */
export class LiveVolume {
  readonly #target: MergeTarget
  /** The uploads that no commit has used yet. A retry uses them again. */
  readonly #uploads = new Map<BranchEntry, number>()

  constructor(target: MergeTarget) {
    this.#target = target
  }

  /** Returns the entry at a path, without following a final link. */
  look(path: string): Promise<Entry | undefined> {
    return this.#look({ path }, ['ENOENT'])
  }

  /** Like `look`, for a place whose directory may be gone or closed. */
  lookAt(place: Place): Promise<Entry | undefined> {
    return this.#look(place, ['ENOENT', 'ESTALE', 'ENOTDIR', 'ELOOP', 'EACCES'])
  }

  /** Returns the live entry with the inode of one in the base, whatever its name is now. */
  async lookFor({ inode, type }: Entry): Promise<Entry | undefined> {
    const live = await this.lookAt({ at: inode, path: '' })
    return live?.type === type ? live : undefined
  }

  /** Says whether an entry of the base still exists, and where, if the member could find it. */
  locate(
    { inode }: Entry,
    knownPath: string,
  ): Promise<{ readonly exists: boolean; readonly path?: string | undefined }> {
    return this.#target.volume.query('location', { type: 'locate', inode, knownPath })
  }

  /** Throws `ESTALE` unless a path has a directory. */
  async directoryAt(path: string): Promise<LiveDirectory> {
    const entry = await this.look(path)
    if (entry?.type !== 'directory') throw posixError('ESTALE', path)
    return { path, inode: entry.inode }
  }

  /** Returns the entries of a directory by name. Those of files lack their attributes. */
  async list(path: string): Promise<Map<string, Entry>> {
    const entries = new Map<string, Entry>()
    for (let after = ''; ;) {
      const page = await this.#target.volume.query('entries', { type: 'list', place: { path }, after })
      for (const { name, entry } of page.entries) {
        const whole = entry.type === 'file' ? entry : await this.look(below(path, name))
        if (whole) entries.set(name, whole)
        after = name
      }
      if (page.isWhole) return entries
    }
  }

  /** Returns the name of a directory, if the member may list its parent. */
  async nameOf(directory: number): Promise<EntryName | undefined> {
    const place = { at: directory, path: '..' }
    const parent = await this.lookAt(place)
    if (!parent) return undefined
    for (let after = ''; ;) {
      const page = await this.#target.volume
        .query('entries', { type: 'list', place, after })
        .catch((thrown: unknown) => {
          if (asRoostError(thrown).code !== 'EACCES') throw thrown
        })
      const found = page?.entries.find(({ entry }) => entry.inode === directory)
      if (found) return { directory: parent.inode, name: found.name }
      if (!page || page.isWhole) return undefined
      after = page.entries.at(-1)!.name
    }
  }

  /** Gives an entry the metadata that only the branch has changed, whatever its name is now. Returns whether it did. */
  async update(base: Entry, now: Entry): Promise<boolean> {
    if (hasSameMetadata(base, now)) return false
    const live = await this.lookFor(base)
    const changes = live ? metadataChanges(base, now, live) : {}
    if (!live || Object.keys(changes).length === 0) return false
    await this.set(live, changes)
    return true
  }

  /** Changes the metadata of an entry, whatever its name is now, on condition that it is still as it was seen. */
  async set(live: Entry, changes: MetadataChanges): Promise<void> {
    const step = {
      place: { at: live.inode, path: '' },
      seen: seenOf(live),
      action: { type: 'set', ...changes },
    } as const
    await this.#target.volume.execute('done', { type: 'merge', directory: live.inode, changes: [step] })
  }

  async #look(place: Place, absent: readonly string[]): Promise<Entry | undefined> {
    const { volume, signal } = this.#target
    if (signal.aborted) throw new RoostError('CANCELLED', 'the merge was cancelled')
    try {
      return (await volume.query('entry', { type: 'look', place, isLink: true })).entry
    } catch (thrown) {
      if (absent.includes(asRoostError(thrown).code)) return undefined
      throw thrown
    }
  }

  /** Compares a live file or link with the branch's. Throws `ESTALE` if the path has changed since it was looked up. */
  async hasContents(path: string, live: Entry | undefined, now: BranchEntry | undefined): Promise<boolean> {
    if (!live || !now) return !live && !now
    if (live.type !== now.type || live.target !== now.target || live.sizeBytes !== now.sizeBytes) return false
    if (!now.contents) return true
    const { reader, volume, signal } = this.#target
    const file = await reader.open(volume, path)
    if (file.entry.inode !== live.inode || file.entry.version !== live.version)
      throw new RoostError('ESTALE', `${path}: the file keeps changing`)
    for (let number = 0; number * OBJECT_BYTES_MAX < now.sizeBytes; number++) {
      if (now.contents.tagOf?.(number) === (await file.tagOf(number))) continue
      if (!equals(await file.chunk(number, signal), await now.contents.chunk(number))) return false
    }
    return true
  }

  /** Uploads what is needed to create a branch's entry, and returns the action that does so. */
  async creation(path: string, now: BranchEntry, access: EntryAccess = now): Promise<ActionOf<'create'>> {
    if (now.isWithheld) throw posixError('EACCES', path, 'it would be a copy of something that you may not read')
    const { type: kind, target, unix, attributes, modifiedMs } = now
    return {
      type: 'create',
      kind,
      modifiedMs,
      access: await this.assignable(access),
      ...(await this.upload(path, now)),
      ...(target && { target }),
      ...(unix && { unix }),
      ...(attributes && { attributes }),
    }
  }

  async upload(path: string, now: BranchEntry): Promise<Pick<ActionOf<'write'>, 'map' | 'sizeBytes' | 'note'>> {
    const { sizeBytes, note } = now
    if (sizeBytes === 0) return { sizeBytes, ...(note && { note }) }
    const map = this.#uploads.get(now) ?? (await this.#stage(path, now))
    this.#uploads.set(now, map)
    return { sizeBytes, map, ...(note && { note }) }
  }

  /** Applies steps within one directory, either all or none. */
  async commit(directory: LiveDirectory, steps: readonly PlannedStep[]): Promise<void> {
    const changes = steps.map(({ path, live, from, action }) => ({
      place: { path },
      ...(from && { from }),
      action,
      ...(live && { seen: seenOf(live) }),
    }))
    await this.#target.volume.execute('done', { type: 'merge', directory: directory.inode, changes })
    for (const [entry, map] of this.#uploads)
      if (steps.some(({ action }) => 'map' in action && action.map === map)) this.#uploads.delete(entry)
  }

  abandonUploads(): void {
    for (const map of this.#uploads.values()) abandon(this.#target.volume, map)
    this.#uploads.clear()
  }

  async #stage(path: string, now: BranchEntry): Promise<number> {
    const { volume, writer, signal } = this.#target
    const options = { path, expectedBytes: now.sizeBytes, isResumable: true, signal }
    const { sizeBytes: _sizeBytes, ...rest } = await writer.upload(volume, chunksOf(now), options)
    return (await volume.execute('staged', { type: 'stage', ...rest })).map
  }

  /** Reports whether nobody but the merging member can use an entry. */
  isPrivate({ owner, mode }: Entry): boolean {
    return owner === this.#target.volume.memberId && (mode & 0o077) === 0
  }

  /** Only the volume's owner can create entries for others. Any other member gets them, and may not be in their group. */
  async assignable(access: EntryAccess): Promise<EntryAccess> {
    const { volume } = this.#target
    const owner = volume.memberId
    if (access.owner === owner || (await volume.known()).owner === owner) return accessOf(access)
    return accessOf(access).group
      ? privateAccess({ ...access, owner })
      : { ...accessOf(access), owner, mode: access.mode & 0o1777 }
  }
}

/** Adds a conflict to the volume's list, unless someone has already removed or closed what it is about. */
export async function recordConflict(
  volume: VolumeSession,
  machine: string,
  { kind, path, savedAs }: MergeConflict,
): Promise<void> {
  const copy = savedAs && { copy: splitPath(savedAs)[1] }
  await volume
    .execute('done', { type: 'add-conflict', kind, machine, place: { path }, ...copy })
    .catch((thrown: unknown) => {
      if (!/^(E[A-Z]+|DENIED)$/.test(asRoostError(thrown).code)) throw thrown
    })
}

function seenOf({ inode, version, changedMs }: Entry): Pick<Entry, 'inode' | 'version' | 'changedMs'> {
  return { inode, version, changedMs }
}

async function* chunksOf({ contents, sizeBytes }: BranchEntry): AsyncGenerator<Uint8Array> {
  if (contents) for (let number = 0; number * OBJECT_BYTES_MAX < sizeBytes; number++) yield contents.chunk(number)
}

/** How often a step is tried while other writers keep changing what it has compared. */
const ATTEMPTS_COUNT_MAX = 4

/** Runs a step that compares and then commits, and repeats it if another writer came in between. */
export function retryIfRaced<Result>(step: (isLast: boolean) => Promise<Result>): Promise<Result> {
  return withRetries(step, {
    attemptsCountMax: ATTEMPTS_COUNT_MAX,
    isRetryable: (thrown) => ['ESTALE', 'EAGAIN'].includes(asRoostError(thrown).code),
  })
}
