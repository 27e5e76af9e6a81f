import type { Host } from '../../overlay/contract/index.ts'
import { Abort, asRoostError, isEphemeral, RoostError } from '../../overlay/index.ts'
import {
  BLOCK_BYTES,
  lacksServer,
  reachesNoOther,
  majorityOf,
  OBJECT_BYTES_MAX,
  SMALL_OBJECT_BYTES_MAX,
  VolumeSession,
  withoutStrayMask,
  type Entry,
  type FileReader,
  type FileWriter,
  type Member,
  type OpenFile,
  type Stores,
  type Volume,
  type VolumeInfo,
  type Volumes,
  type WriteOptions,
} from '../protocol/index.ts'
import type {
  FileChange,
  FileEntries,
  FileEntry,
  FileNames,
  FileChunks,
  FoundFiles,
  NameChange,
  NewVolume,
  StoreList,
  VolumeHealth,
  VolumeList,
  VolumeReport,
  Writable,
  WritableQuery,
} from './schemas.ts'

/** The default number of replicas, if there are enough stores. */
const COPIES_COUNT = 3
/** Matches the error codes of POSIX, of the policy and of a missing encryption key. */
const WRITE_REFUSAL = /^(E[A-Z]+|DENIED|KEY_REQUIRED)$/

export interface FilesDependencies {
  readonly host: Pick<Host, 'runtime' | 'grid' | 'nodes'>
  readonly volumes: Volumes
  readonly stores: Stores
  readonly reader: FileReader
  readonly writer: FileWriter
}

/** Implements the volume and file operations behind the routes. */
export class Files {
  readonly #dependencies: FilesDependencies

  constructor(dependencies: FilesDependencies) {
    this.#dependencies = dependencies
  }

  async make({ name, copiesCount, quorumCount, keyId, ...rest }: NewVolume, member: Member): Promise<VolumeReport> {
    await this.#dependencies.volumes.requireNotLeaderless(name)
    if (rest.where) await this.#dependencies.stores.requireMatches(rest.where, copiesCount ?? 1)
    const stores = this.#dependencies.stores.matching(rest.where)
    // The cached list can be arbitrarily old.
    if (copiesCount === undefined) await stores.renew()
    const storesCount = (await stores.offers()).length
    const copies = copiesCount ?? Math.max(1, Math.min(COPIES_COUNT, storesCount))
    const quorum = quorumCount ?? majorityOf(copies)
    if (quorum > copies)
      throw new RoostError('USAGE', `write quorum ${quorum} exceeds the number of copies (${copies})`)
    const key = keyId === undefined ? {} : { keyId: Buffer.from(keyId, 'hex') }
    const wanted = copiesCount ?? COPIES_COUNT
    const goal = { copiesCount: wanted, quorumCount: quorumCount ?? majorityOf(wanted) }
    const policy = {
      copiesCount: copies,
      quorumCount: quorum,
      isQuorumAuto: quorumCount === undefined,
      goal,
      ...rest,
      ...key,
    }
    const report = toVolumeReport(name, await this.#dependencies.volumes.make(name, member, policy))
    const suggestsOffline = rest.allowsOffline === undefined && lacksServer(this.#dependencies.host)
    const isNameUnchecked = reachesNoOther(this.#dependencies.host)
    return {
      ...report,
      ...(!rest.isShared && { isPrivate: true }),
      ...(suggestsOffline && { suggestsOffline }),
      ...(isNameUnchecked && { isNameUnchecked }),
    }
  }

  async volumes(options?: { readonly isStale: boolean }): Promise<VolumeList> {
    const [{ volumes, buckets, unreachable, isIncomplete }, { nodes }] = await Promise.all([
      this.#dependencies.volumes.probeAll(options),
      this.#dependencies.host.grid.census(),
    ])
    const downNodes = nodes.flatMap((node) => (node.state === 'alive' || isEphemeral(node) ? [] : node.name)).sort()
    return {
      volumes,
      ...(buckets && { buckets }),
      ...(unreachable.length > 0 && { unreachable }),
      ...(downNodes.length > 0 && { downNodes }),
      ...(isIncomplete && { isIncomplete }),
    }
  }

  async volume(name: string, onOffline?: () => void): Promise<VolumeReport> {
    const reader = { id: this.#dependencies.host.runtime.self, ...(onOffline && { onOffline }) }
    return toVolumeReport(name, await this.#of(name).catalogFor(reader).info())
  }

  async health(name: string): Promise<VolumeHealth> {
    const { health } = await this.#of(name).query('health', { type: 'health' })
    return health ? { ...health, byCopies: [...health.byCopies] } : {}
  }

  async stores(): Promise<StoreList> {
    const { stores } = this.#dependencies
    const [fullStores] = await Promise.all([stores.full(), stores.renew()])
    return { stores: [...(await stores.offers())], ...(fullStores.length > 0 && { fullStores: [...fullStores] }) }
  }

  async lookup(
    name: string,
    path: string,
    { member, isLink }: { member: Member; isLink: boolean },
  ): Promise<FileEntry> {
    return toFileEntry((await this.#use(name, member).query('entry', { type: 'look', place: { path }, isLink })).entry)
  }

  async list(name: string, path: string, { member, after }: { member: Member; after: string }): Promise<FileEntries> {
    const { entries, isWhole } = await this.#use(name, member).query('entries', {
      type: 'list',
      place: { path },
      after,
    })
    return {
      entries: entries.map(({ name: entryName, entry }) => ({ name: entryName, ...toFileEntry(entry) })),
      isWhole,
    }
  }

  async names(name: string, path: string, { member, after }: { member: Member; after: string }): Promise<FileNames> {
    const { names, isWhole } = await this.#use(name, member).query('names', { type: 'names', place: { path }, after })
    return { names: [...names], isWhole }
  }

  async find(
    name: string,
    { path, where, after = '' }: { readonly path: string; readonly where: string; readonly after?: string | undefined },
    member: Member,
  ): Promise<FoundFiles> {
    const {
      type: _type,
      found,
      ...rest
    } = await this.#use(name, member).query('found', {
      type: 'find',
      place: { path },
      where,
      after,
    })
    return { found: found.map(({ path: below, entry }) => ({ path: below, ...toFileEntry(entry) })), ...rest }
  }

  /** Returns the stores of each chunk of a file. */
  async where(name: string, path: string, member: Member): Promise<FileChunks> {
    const volume = this.#use(name, member)
    const { entry, map, ...first } = await volume.query('file', { type: 'open', place: { path } })
    const pieces: FileChunks['pieces'] = []
    for (let block = 0; block * BLOCK_BYTES < entry.sizeBytes; block++) {
      const { stores, extents } =
        block === 0 || map === undefined ? first : await volume.query('block', { type: 'block', ...map, block })
      for (const [at, { hash, bytes, stores: places }] of extents.entries()) {
        const from = block * BLOCK_BYTES + at * OBJECT_BYTES_MAX
        pieces.push({
          from,
          hash,
          bytes,
          stores: this.#dependencies.reader.nearestFirst(places.map((place) => stores[place]!)),
        })
      }
    }
    return { pieces }
  }

  /** Applies a metadata change. Returns the updated entry, or undefined after a removal. */
  async change(name: string, change: FileChange, member: Member): Promise<FileEntry | undefined> {
    const volume = this.#use(name, member)
    if (change.type === 'remove') return void (await volume.execute('done', commandOf(change)))
    const { entry } = await volume.execute('entry', await completed(volume, commandOf(change)))
    return toFileEntry(entry)
  }

  /** Removes a name. With `ifVersion`, the file that it leads to must have that version. */
  async remove(
    name: string,
    path: string,
    { member, isDirectory, ifVersion }: { member: Member; isDirectory: boolean; ifVersion: number | undefined },
  ): Promise<void> {
    const kind =
      ifVersion === undefined ? ({ type: 'remove' } as const) : ({ type: 'remove-version', ifVersion } as const)
    await this.#use(name, member).execute('done', { ...kind, place: { path }, isDirectory })
  }

  async batch(name: string, changes: readonly NameChange[], member: Member): Promise<void> {
    await this.#use(name, member).execute('done', { type: 'batch', changes: changes.map(commandOf) } as Command)
  }

  open(name: string, path: string, member: Member): Promise<OpenFile> {
    return this.#dependencies.reader.open(this.#use(name, member), path)
  }

  /** Reads several small files. Returns undefined for each that must be read by itself. */
  async readSmall(
    name: string,
    files: readonly { readonly path: string; readonly version: number }[],
    member: Member,
  ): Promise<(Uint8Array | undefined)[]> {
    try {
      return await this.#dependencies.reader.readSmall(this.#use(name, member), files, new Abort())
    } catch (thrown) {
      if (asRoostError(thrown).code === 'GROUP_UNREACHABLE') return files.map(() => undefined)
      // Very long paths do not fit in one query.
      return Promise.all(files.map((file) => this.#readIfSmall(name, file, member).catch(() => undefined)))
    }
  }

  async #readIfSmall(
    name: string,
    { path, version }: { readonly path: string; readonly version: number },
    member: Member,
  ): Promise<Uint8Array | undefined> {
    const { entry, chunk } = await this.open(name, path, member)
    return entry.version === version && entry.sizeBytes <= SMALL_OBJECT_BYTES_MAX ? chunk(0, new Abort()) : undefined
  }

  /** Fetches one chunk from a specific store. */
  chunk(
    name: string,
    { store, hash }: { readonly store: string; readonly hash: string },
    { member, signal }: { readonly member: Member; readonly signal: AbortSignal },
  ): Promise<Uint8Array> {
    return this.#dependencies.reader
      .get(this.#use(name, member), { hash, stores: [store] }, signal)
      .catch((cause: unknown) => {
        if (!asRoostError(cause).data?.['isDamaged']) throw cause
        throw new RoostError('STORES_UNREACHABLE', `store ${store} has no good copy of object ${hash}`, { cause })
      })
  }

  /** Returns why a write would be refused. A refusal is an answer here, so the audit log does not record it. */
  writable(name: string, file: WritableQuery, member: Member): Promise<Writable> {
    return refusalOf(this.#dependencies.writer.check(this.#use(name, member), file))
  }

  /** Returns why an upload would not fit. */
  room(name: string, growth: Parameters<FileWriter['checkRoom']>[1], member: Member): Promise<Writable> {
    return refusalOf(this.#dependencies.writer.checkRoom(this.#use(name, member), growth))
  }

  async write(
    name: string,
    path: string,
    body: AsyncIterable<Uint8Array>,
    { member, ...options }: WriteOptions & { readonly member: Member },
  ): Promise<FileEntry> {
    const volume = this.#use(name, member)
    return toWrittenEntry(await this.#dependencies.writer.write(volume, path, body, options), volume)
  }

  /** Calls the member's `onOffline` if the volume is offline, for a request whose work is done in the background. */
  async reportOffline(name: string, member: Member): Promise<void> {
    if (this.#of(name).allowsOffline) await this.#use(name, member).known()
  }

  /** Returns direct access to a volume's catalog for a member. */
  session(name: string, member: Member): VolumeSession {
    return this.#use(name, member)
  }

  #use(name: string, member: Member): VolumeSession {
    return new VolumeSession(this.#of(name), member, this.#dependencies.host)
  }

  #of(name: string): Volume {
    return this.#dependencies.volumes.of(name)
  }
}

async function refusalOf(checking: Promise<void>): Promise<Writable> {
  try {
    await checking
    return {}
  } catch (thrown) {
    const { code, message, hint } = asRoostError(thrown)
    if (!WRITE_REFUSAL.test(code)) throw thrown
    return { refusal: { code, message, hint } }
  }
}

type Command = Parameters<VolumeSession['execute']>[1]

/**
 * Converts an API change to a catalog command. The cast is safe because JSON omits fields rather than setting them to
 * undefined.
 */
function commandOf(change: FileChange): Command {
  if (change.type === 'set-attributes') {
    const given = Object.entries(change.given ?? {}).map(([name, value]) => [name, Buffer.from(value)] as const)
    return {
      type: change.type,
      place: { path: change.path },
      given: Object.fromEntries(given),
      gone: change.gone ?? [],
    }
  }
  if ('from' in change) return { type: change.type, from: { path: change.from }, to: { path: change.to } }
  const { path, ...rest } = change
  const mode = rest.type === 'make-directory' && { mode: 0o755 }
  return { ...mode, ...rest, place: { path } } as Command
}

/** Adds what a command that removes ACL entries needs so that it widens no mode. */
async function completed(volume: VolumeSession, command: Command): Promise<Command> {
  if (command.type !== 'set-access' || command.changes.every(({ rights }) => rights !== undefined)) return command
  const { entry } = await volume.query('entry', { type: 'look', place: command.place, isLink: false })
  return { ...command, changes: withoutStrayMask(entry, command.changes) }
}

/** Converts a catalog entry to its API form. */
export function toFileEntry({ attributes = {}, contentsMs: _contentsMs, ...entry }: Entry): FileEntry {
  const texts = Object.entries(attributes).map(([name, bytes]) => [name, Buffer.from(bytes).toString()] as const)
  return texts.length === 0 ? entry : { ...entry, attributes: Object.fromEntries(texts) }
}

/** Converts the entry of a file that a session has just written to its API form. */
export function toWrittenEntry(entry: Entry, { hasSingleCopy }: VolumeSession): FileEntry {
  return { ...toFileEntry(entry), ...(hasSingleCopy && { hasSingleCopy }) }
}

/** Converts a catalog's volume information to its API form. */
export function toVolumeReport(
  name: string,
  { type: _type, epoch: _epoch, fence: _fence, goal, keyId, ...info }: VolumeInfo,
): VolumeReport {
  const isGrowing = goal !== undefined && goal.copiesCount > info.copiesCount
  return {
    name,
    ...info,
    ...(isGrowing && { wantedCopiesCount: goal.copiesCount }),
    ...(keyId && { keyId: Buffer.from(keyId).toString('hex') }),
  }
}
