import { join } from 'node:path'
import { Batches, KeyedMutex, RoostError } from '../../overlay/index.ts'
import {
  checkObjectName,
  STORED_BYTES_MAX,
  type GetOptions,
  type ObjectName,
  type ObjectStore,
  type StoreOptions,
  type StorePutOptions,
  type StoreUsage,
  type VolumeId,
} from '../protocol/index.ts'
import type { Disk } from './disk.ts'
import type { Layout, PackId } from './layout.ts'
import { CRC_BYTES_MIN, objectCrc, objectHash } from './object-hash.ts'
import type { Change, ObjectIndex } from './object-index.ts'
import { PACKED_COUNT_MAX, type NewObject } from './pack.ts'
import { Packer } from './packer.ts'
import type { Packs } from './packs.ts'
import type { Space } from './space.ts'
import { storeError } from './store-error.ts'

/** The limit on data queued for the disk. Further writes fail with `BUSY`. */
const WAITING_BYTES_MAX = 67_108_864
/** An upper bound on the size of an object's entry in a pack header. */
const LISTED_BYTES = 256
/** How long the disk's free space is cached. */
const FREE_SPACE_MS = 1_000

export interface FileStoreDependencies {
  readonly disk: Disk
  readonly layout: Layout
  readonly index: ObjectIndex
  readonly packs: Packs
  readonly space: Space
  /** Returns the Unix time. */
  readonly nowMs: () => number
  /** Returns when an object that has just been verified is next due for verification. */
  readonly dueMs: () => number
}

/** An object store that keeps its objects in pack files. */
export class FileStore implements ObjectStore {
  /** Aborted when the store is closed. */
  readonly closing = new AbortController()
  readonly #dependencies: FileStoreDependencies
  readonly #onDamaged: StoreOptions['onDamaged']
  readonly #packer: Packer
  readonly #mutex = new KeyedMutex()
  /** Objects that are put again share a sync of the index, as new ones share a pack. */
  readonly #repeatedPuts = new Batches<Change, void>({
    run: (changes) => this.#dependencies.packs.change(changes, { sync: true }).then(() => []),
    concurrency: 1,
    countMax: PACKED_COUNT_MAX,
  })
  #waitingBytes = 0
  #refreshedMs = -Infinity
  /**
   * The time of the latest repeated put that a full disk kept out of the index. It counts for every object. It need
   * not survive a restart, which also restarts the timers of garbage collection.
   */
  #unrecordedPutMs = -Infinity

  constructor(dependencies: FileStoreDependencies, { onDamaged }: Pick<StoreOptions, 'onDamaged'>) {
    this.#dependencies = dependencies
    this.#onDamaged = onDamaged
    this.#packer = new Packer(dependencies.packs)
  }

  get usedBytes(): number {
    return this.#dependencies.space.usedBytes
  }

  get deficitBytes(): number {
    return this.#dependencies.space.deficitBytes
  }

  get usage(): StoreUsage {
    const { space, index } = this.#dependencies
    // Refresh for the next caller. A store that reports itself as full gets no writes, so nothing else would refresh
    // it.
    this.#refreshFreeSpace().catch(() => {})
    return { usedBytes: space.usedBytes, freeBytes: space.freeBytes, objectsCount: index.objectsCount }
  }

  async put(name: ObjectName, bytes: Uint8Array, { isHashed, base }: StorePutOptions = {}): Promise<void> {
    checkObjectName(name)
    if (bytes.length > STORED_BYTES_MAX)
      throw new RoostError(
        'MESSAGE_TOO_LARGE',
        `object of ${bytes.length} bytes exceeds the limit of ${STORED_BYTES_MAX}`,
      )
    if (!isHashed && objectHash(bytes) !== name.hash)
      throw new RoostError('OBJECT_CORRUPT', `the data does not match the hash of object ${name.hash}`)
    if (this.#waitingBytes + bytes.length > WAITING_BYTES_MAX)
      throw new RoostError('BUSY', 'the write queue of this store is full')
    this.#waitingBytes += bytes.length
    try {
      await this.#withLock(name, () => this.#store({ name, bytes }, base))
    } catch (thrown) {
      throw storeError(thrown, `cannot store object ${name.hash}`)
    } finally {
      this.#waitingBytes -= bytes.length
    }
  }

  async get(name: ObjectName, { allocate, isUnchecked, isQuick }: GetOptions = {}): Promise<Uint8Array> {
    const { index, packs } = this.#dependencies
    try {
      const entry = await index.get(checkObjectName(name))
      const bytes = entry && (await packs.read(entry, allocate))
      if (bytes && isUnchecked) return bytes
      if (bytes && isQuick && bytes.length >= CRC_BYTES_MIN && (await index.crcOf(name)) === objectCrc(bytes))
        return bytes
      // After a mismatch, check again under the object's mutex, to rule out a concurrent write, move or delete.
      return ifIntact(name, bytes) ?? (await this.#withLock(name, () => this.#readVerified(name)))
    } catch (thrown) {
      throw storeError(thrown, `cannot read object ${name.hash}`)
    }
  }

  async has(name: ObjectName): Promise<boolean> {
    try {
      return (await this.#dependencies.index.get(checkObjectName(name))) !== undefined
    } catch (thrown) {
      throw storeError(thrown, `cannot look up object ${name.hash}`)
    }
  }

  async delete(name: ObjectName): Promise<void> {
    await this.deleteOlder(name, { beforeMs: Infinity })
  }

  async deleteOlder(name: ObjectName, { beforeMs }: { readonly beforeMs: number }): Promise<boolean> {
    const { index, packs } = this.#dependencies
    checkObjectName(name)
    try {
      return await this.#withLock(name, async () => {
        const entry = await index.get(name)
        if (entry !== undefined && Math.max(entry.putMs, this.#unrecordedPutMs) >= beforeMs) return false
        if (entry !== undefined) await packs.change([[name, undefined]])
        return true
      })
    } catch (thrown) {
      throw storeError(thrown, `cannot delete object ${name.hash}`)
    }
  }

  async *names(volume: VolumeId, after?: string): AsyncIterable<ObjectName> {
    const behind = after === undefined ? undefined : { volume, hash: after }
    for await (const [name] of this.#dependencies.index.objects(volume, behind)) yield name
  }

  async volumes(): Promise<readonly VolumeId[]> {
    return this.#dependencies.index.volumes()
  }

  /** Returns one page of the objects that are due for verification, starting after `after`. */
  due(after?: ObjectName): Promise<readonly { readonly name: ObjectName; readonly bytesCount: number }[]> {
    return this.#dependencies.index.due(this.#dependencies.nowMs(), after)
  }

  /** Verifies an object's hash, and reports it to `onDamaged` if it is corrupt or unreadable. */
  async verify(name: ObjectName): Promise<void> {
    try {
      await this.#withLock(name, async () => {
        await this.#readVerified(name)
        await this.#renew(name, {})
      })
    } catch (thrown) {
      if (!isGone(thrown)) this.#onDamaged?.(name)
    }
  }

  /** Rewrites the live objects of packs that are more than half empty. */
  async compact(): Promise<void> {
    const { index, packs } = this.#dependencies
    try {
      const sparse: PackId[] = []
      for await (const [pack, { fileBytes, liveBytes, liveCount }] of index.packs())
        if (liveBytes + liveCount * LISTED_BYTES < fileBytes / 2) sparse.push(pack)
      for (const pack of sparse) {
        const locations = (await packs.list(pack)) ?? []
        await Promise.all(locations.map(({ name }) => this.#withLock(name, () => this.#move(name, pack))))
      }
    } catch (thrown) {
      throw storeError(thrown, 'cannot compact packs')
    }
  }

  async close(): Promise<void> {
    this.closing.abort()
    await this.#mutex.idle()
    await this.#dependencies.index.close()
  }

  #withLock<Result>(name: ObjectName, action: () => Promise<Result>): Promise<Result> {
    return this.#mutex.run(`${name.volume}/${name.hash}`, action)
  }

  async #store(object: NewObject, base: string | undefined): Promise<void> {
    const { name, bytes } = object
    if (await this.#refreshIfStored(name)) return
    await this.#refreshFreeSpace()
    if (base === undefined) return this.#withSpace(bytes.length, () => this.#packer.add(object))
    const isShared = await this.#append({ ...name, hash: base }, object)
    // In a pack of its own, it can be the base of the next append.
    if (!isShared) await this.#withSpace(bytes.length, () => this.#dependencies.packs.add([object]))
  }

  /** Stores only the bytes that an object adds to its base, and returns whether that was possible. */
  async #append(base: ObjectName, object: NewObject): Promise<boolean> {
    const { index, packs } = this.#dependencies
    // Locking the longer object first rules out a deadlock.
    if (((await index.get(base))?.bytesCount ?? Infinity) >= object.bytes.length) return false
    return this.#withLock(base, async () => {
      const entry = await index.get(base)
      if (!entry || !(await packs.canAppend(entry, object.bytes))) return false
      await this.#withSpace(object.bytes.length - entry.bytesCount, () => packs.append(entry, object))
      return true
    })
  }

  async #withSpace(bytesCount: number, write: () => Promise<void>): Promise<void> {
    const { space } = this.#dependencies
    // Include the header entry. The object counts twice while its pack is written, so usage is never underestimated.
    const neededBytes = bytesCount + LISTED_BYTES
    space.take(neededBytes)
    try {
      await write()
    } finally {
      space.release(neededBytes)
    }
  }

  /**
   * Reports whether an intact copy is already stored, and if so refreshes its put time. Verifies it, since the put may
   * be a repair.
   */
  async #refreshIfStored(name: ObjectName): Promise<boolean> {
    if (!(await this.has(name))) return false
    try {
      await this.#readVerified(name)
    } catch {
      // This includes an unreadable sector, which a new pack avoids.
      return false
    }
    await this.#renew(name, { putMs: this.#dependencies.nowMs() })
    return true
  }

  /** Records that an object is intact. A full disk does not make this fail, or the copy would count as lost. */
  async #renew(name: ObjectName, { putMs }: { readonly putMs?: number }): Promise<void> {
    const { index, packs, nowMs, dueMs } = this.#dependencies
    const entry = (await index.get(name))!
    const renewed = { ...entry, putMs: putMs ?? entry.putMs, verifiedMs: nowMs(), dueMs: dueMs() }
    try {
      await (putMs === undefined ? packs.change([[name, renewed]]) : this.#repeatedPuts.add([name, renewed]))
    } catch (thrown) {
      if (storeError(thrown, 'cannot update the index').code !== 'DISK_FULL') throw thrown
      this.#unrecordedPutMs = putMs ?? this.#unrecordedPutMs
    }
  }

  /**
   * Returns an object's verified data. If it is corrupt or missing, removes it from the index, reports it and throws.
   */
  async #readVerified(name: ObjectName): Promise<Uint8Array> {
    const { index, packs } = this.#dependencies
    const entry = await index.get(name)
    const bytes = entry && (await packs.read(entry))
    const intact = ifIntact(name, bytes)
    if (intact !== undefined) return intact
    // Objects that share bytes fail together, and one copy of those is enough.
    const isShared = entry && packs.appends.has(entry.pack) && (await index.pack(entry.pack))?.liveCount !== 1
    if (bytes !== undefined && !isShared) await this.#quarantine(name, bytes)
    if (entry !== undefined) {
      await packs.change([[name, undefined]])
      this.#onDamaged?.(name)
    }
    throw bytes === undefined
      ? new RoostError('OBJECT_NOT_FOUND', `object ${name.hash} not found in this store`, {
          data: { isPackMissing: entry !== undefined },
        })
      : new RoostError('OBJECT_CORRUPT', `object ${name.hash} is corrupt on disk and has been quarantined`)
  }

  /**
   * Quarantines corrupt data instead of deleting it, in case the fault is in this machine's memory rather than its
   * disk.
   */
  async #quarantine({ volume, hash }: ObjectName, bytes: Uint8Array): Promise<void> {
    const { disk, layout, space, nowMs } = this.#dependencies
    const path = join(layout.damaged, `${nowMs()}.${volume}.${hash}`)
    space.add(bytes.length)
    try {
      await disk.write(path, [bytes])
    } catch (thrown) {
      await disk.remove(path)
      space.release(bytes.length)
      throw thrown
    }
  }

  async #move(name: ObjectName, from: PackId): Promise<void> {
    const entry = await this.#dependencies.index.get(name)
    if (entry?.pack !== from) return
    try {
      await this.#packer.add({ name, bytes: await this.#readVerified(name) })
    } catch (thrown) {
      if (!isGone(thrown)) throw thrown
    }
  }

  async #refreshFreeSpace(): Promise<void> {
    const { disk, layout, space, nowMs } = this.#dependencies
    if (Math.abs(nowMs() - this.#refreshedMs) < FREE_SPACE_MS) return
    this.#refreshedMs = nowMs()
    space.updateDisk(await disk.statfs(layout.root))
  }
}

/** Returns the data if it matches the object's hash. */
function ifIntact(name: ObjectName, bytes: Uint8Array | undefined): Uint8Array | undefined {
  return bytes !== undefined && objectHash(bytes) === name.hash ? bytes : undefined
}

/** Reports whether an error means that the object is lost and no longer in the index. */
function isGone(thrown: unknown): boolean {
  return thrown instanceof RoostError && (thrown.code === 'OBJECT_CORRUPT' || thrown.code === 'OBJECT_NOT_FOUND')
}
