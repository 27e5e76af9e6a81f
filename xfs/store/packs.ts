import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import type { Allocate } from '../protocol/index.ts'
import { AppendLogs } from './append-logs.ts'
import type { Disk } from './disk.ts'
import type { Layout, PackId } from './layout.ts'
import { CRC_BYTES_MIN, objectCrc } from './object-hash.ts'
import type { Change, ObjectEntry, ObjectIndex } from './object-index.ts'
import { LIST_BYTES_MAX, packObjects, readList, type NewObject, type ObjectLocation } from './pack.ts'
import type { Space } from './space.ts'

/** The maximum number of packs in one directory. */
const DIRECTORY_COUNT_MAX = 4_096

export interface PacksDependencies {
  readonly disk: Disk
  readonly layout: Layout
  readonly index: ObjectIndex
  readonly space: Space
  /** Builds the index entry for a newly stored object. */
  readonly entryOf: (pack: PackId, location: ObjectLocation) => ObjectEntry
}

/** Manages a store's pack files, and keeps the index and the space accounting in step with them. */
export class Packs {
  readonly appends: AppendLogs
  readonly #dependencies: PacksDependencies
  /** The directory for new packs, and the number of packs in it. */
  #directory: { readonly name: string; readonly made: Promise<void>; count: number } | undefined

  constructor(dependencies: PacksDependencies) {
    this.#dependencies = dependencies
    this.appends = new AppendLogs(dependencies)
  }

  /**
   * Writes a pack: syncs the data, renames the file, syncs the directory, and then updates the index. A crash at any
   * step leaves either a complete pack or a temporary file that is ignored.
   */
  async add(objects: readonly NewObject[]): Promise<void> {
    const { disk, layout, space, entryOf } = this.#dependencies
    const { parts, locations } = packObjects(objects)
    const fileBytes = parts.reduce((sum, { length }) => sum + length, 0)
    const crcs = objects.map(({ bytes }) => bytes.length >= CRC_BYTES_MIN && { crc: objectCrc(bytes) })
    const pack = await this.#nextId()
    const incoming = join(layout.incoming, pack.replace('/', '-'))
    space.add(fileBytes)
    try {
      await disk.write(incoming, parts)
      await disk.rename(incoming, layout.pack(pack))
      await disk.sync(layout.directoryOf(pack))
      const changes = locations.map((location, at): Change => [
        location.name,
        { ...entryOf(pack, location), ...crcs[at] },
      ])
      await this.change(changes, { added: { pack, fileBytes } })
    } catch (thrown) {
      const removed = await Promise.allSettled([disk.remove(incoming), disk.remove(layout.pack(pack))])
      // A file that could not be removed still takes up space.
      if (removed.every(({ status }) => status === 'fulfilled')) space.release(fileBytes)
      throw thrown
    }
  }

  /** Reports whether `bytes` extend an object that makes up all the data of its pack. */
  async canAppend(base: ObjectEntry, bytes: Uint8Array): Promise<boolean> {
    const { disk, layout } = this.#dependencies
    if (!this.appends.has(base.pack) && (await this.list(base.pack))?.length !== 1) return false
    // The extra byte reveals an earlier append, even one that failed.
    const data = await disk.read(layout.pack(base.pack), base.from, Buffer.allocUnsafe(base.bytesCount + 1))
    return data !== undefined && Buffer.compare(data, bytes.subarray(0, base.bytesCount)) === 0
  }

  /** Stores an object by appending to the pack of its base, which must stay locked. Changes no existing byte. */
  async append({ pack, from, bytesCount }: ObjectEntry, { name, bytes }: NewObject): Promise<void> {
    const { disk, layout, space, entryOf } = this.#dependencies
    const fileBytes = from + bytes.length
    await this.appends.add(pack, bytes.length)
    space.resize(from + bytesCount, fileBytes)
    await disk.append(layout.pack(pack), bytes.subarray(bytesCount))
    const entry = { ...entryOf(pack, { name, from, bytesCount: bytes.length }), crc: objectCrc(bytes) }
    await this.change([[name, entry]], { added: { pack, fileBytes, hasGrown: true } })
  }

  /** Updates the index and deletes packs that have become empty. Recovery finds any that could not be deleted. */
  async change(changes: readonly Change[], options: Parameters<ObjectIndex['change']>[1] = {}): Promise<void> {
    const { disk, layout, index, space } = this.#dependencies
    const empty = await index.change(changes, options)
    for (const [pack, { fileBytes }] of empty)
      await disk
        .remove(layout.pack(pack))
        .then(() => space.release(fileBytes))
        .then(() => this.appends.remove(pack))
        .catch(() => {})
  }

  /** Reads an object without verifying it. Returns undefined if its pack is missing. */
  async read(
    { pack, from, bytesCount }: Pick<ObjectEntry, 'pack' | 'from' | 'bytesCount'>,
    allocate: Allocate = Buffer.allocUnsafeSlow,
  ): Promise<Uint8Array | undefined> {
    const { disk, layout } = this.#dependencies
    return disk.read(layout.pack(pack), from, allocate(bytesCount))
  }

  /** Lists the objects written to a pack. Returns undefined if the header is malformed. */
  async list(pack: PackId): Promise<readonly ObjectLocation[] | undefined> {
    const { disk, layout } = this.#dependencies
    const beginning = await disk.read(layout.pack(pack), 0, Buffer.alloc(LIST_BYTES_MAX))
    let listed: ObjectLocation[]
    try {
      listed = readList(beginning!)
    } catch {
      return undefined
    }
    return listed[0] && this.appends.has(pack) ? [...listed, ...(await this.appends.list(pack, listed[0]))] : listed
  }

  async #nextId(): Promise<PackId> {
    if (this.#directory === undefined || this.#directory.count === DIRECTORY_COUNT_MAX) {
      const name = randomBytes(6).toString('hex')
      this.#directory = { name, made: this.#makeDirectory(name), count: 0 }
    }
    const directory = this.#directory
    const id = `${directory.name}/${directory.count++}`
    try {
      await directory.made
    } catch (thrown) {
      if (this.#directory === directory) this.#directory = undefined
      throw thrown
    }
    return id
  }

  async #makeDirectory(name: string): Promise<void> {
    const { disk, layout } = this.#dependencies
    await disk.makeDirectory(join(layout.packs, name))
    await disk.sync(layout.packs)
  }
}
