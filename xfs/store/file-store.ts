import { join } from 'node:path'
import { KeyedMutex, RoostError } from '../../overlay/index.ts'
import {
  checkObjectName,
  STORED_BYTES_MAX,
  type GetOptions,
  type ObjectName,
  type ObjectStore,
  type StoreOptions,
  type StoreUsage,
  type VolumeId,
} from '../protocol/index.ts'
import type { Disk } from './disk.ts'
import type { Layout, PackId } from './layout.ts'
import { objectHash } from './object-hash.ts'
import type { ObjectIndex } from './object-index.ts'
import { Packer } from './packer.ts'
import type { Packs } from './packs.ts'
import type { Space } from './space.ts'
import { storeError } from './store-error.ts'

/** What may wait for the disk; more is refused with `BUSY`. */
const WAITING_BYTES_MAX = 67_108_864
/** What an object takes in the list of its pack, at most. */
const LISTED_BYTES = 256
/** How long the space left on the disk is believed. */
const ROOM_MS = 1_000

export interface FileStoreDependencies {
  readonly disk: Disk
  readonly layout: Layout
  readonly index: ObjectIndex
  readonly packs: Packs
  readonly space: Space
  /** Unix time. */
  readonly nowMs: () => number
  /** When an object that is right now is to be looked at again. */
  readonly dueMs: () => number
}

/** Objects in packs, by their names. */
export class FileStore implements ObjectStore {
  /** Aborted when the store is closed. */
  readonly closing = new AbortController()
  readonly #dependencies: FileStoreDependencies
  readonly #onDamaged: StoreOptions['onDamaged']
  readonly #packer: Packer
  readonly #mutex = new KeyedMutex()
  #waitingBytes = 0
  #lookedMs = -Infinity

  constructor(dependencies: FileStoreDependencies, { onDamaged }: Pick<StoreOptions, 'onDamaged'>) {
    this.#dependencies = dependencies
    this.#onDamaged = onDamaged
    this.#packer = new Packer(dependencies.packs)
  }

  get usage(): StoreUsage {
    const { space, index } = this.#dependencies
    // For who asks next. Nothing is put at a store that has said that it is full, so it would never learn better.
    this.#lookAtDisk().catch(() => {})
    return { usedBytes: space.usedBytes, freeBytes: space.freeBytes, objectsCount: index.objectsCount }
  }

  async put(name: ObjectName, bytes: Uint8Array): Promise<void> {
    checkObjectName(name)
    if (bytes.length > STORED_BYTES_MAX)
      throw new RoostError('MESSAGE_TOO_LARGE', `an object has at most ${STORED_BYTES_MAX} bytes, not ${bytes.length}`)
    if (objectHash(bytes) !== name.hash)
      throw new RoostError('OBJECT_CORRUPT', `these are not the bytes of the object ${name.hash}`)
    if (this.#waitingBytes + bytes.length > WAITING_BYTES_MAX)
      throw new RoostError('BUSY', 'too much waits for the disk of this store')
    this.#waitingBytes += bytes.length
    try {
      await this.#inTurn(name, () => this.#keep(name, bytes))
    } catch (thrown) {
      throw storeError(thrown, `the object ${name.hash} could not be kept`)
    } finally {
      this.#waitingBytes -= bytes.length
    }
  }

  async get(name: ObjectName, { makeRoom, isUnchecked }: GetOptions = {}): Promise<Uint8Array> {
    const { index, packs } = this.#dependencies
    try {
      const entry = await index.get(checkObjectName(name))
      const bytes = entry && (await packs.read(entry, makeRoom))
      if (bytes && isUnchecked) return bytes
      // What is not right is looked at again when nobody writes, moves or deletes it.
      return soundOf(name, bytes) ?? (await this.#inTurn(name, () => this.#examine(name)))
    } catch (thrown) {
      throw storeError(thrown, `the object ${name.hash} could not be read`)
    }
  }

  async has(name: ObjectName): Promise<boolean> {
    try {
      return (await this.#dependencies.index.get(checkObjectName(name))) !== undefined
    } catch (thrown) {
      throw storeError(thrown, `the object ${name.hash} could not be looked up`)
    }
  }

  async delete(name: ObjectName): Promise<void> {
    await this.deleteOlder(name, { beforeMs: Infinity })
  }

  async deleteOlder(name: ObjectName, { beforeMs }: { readonly beforeMs: number }): Promise<boolean> {
    const { index, packs } = this.#dependencies
    checkObjectName(name)
    try {
      return await this.#inTurn(name, async () => {
        const entry = await index.get(name)
        if (entry !== undefined && entry.putMs >= beforeMs) return false
        if (entry !== undefined) await packs.change([[name, undefined]])
        return true
      })
    } catch (thrown) {
      throw storeError(thrown, `the object ${name.hash} could not be deleted`)
    }
  }

  async *names(volume: VolumeId, after?: string): AsyncIterable<ObjectName> {
    const behind = after === undefined ? undefined : { volume, hash: after }
    for await (const [name] of this.#dependencies.index.objects(volume, behind)) yield name
  }

  async volumes(): Promise<readonly VolumeId[]> {
    return this.#dependencies.index.volumes()
  }

  /** Objects whose bytes are to be looked at again, from behind `after`; some of them. */
  due(after?: ObjectName): Promise<readonly { readonly name: ObjectName; readonly bytesCount: number }[]> {
    return this.#dependencies.index.due(this.#dependencies.nowMs(), after)
  }

  /** Looks at the bytes of an object. What is damaged is told, and what cannot be read now. */
  async verify(name: ObjectName): Promise<void> {
    try {
      await this.#inTurn(name, async () => {
        await this.#examine(name)
        await this.#renew(name, {})
      })
    } catch (thrown) {
      if (!isGone(thrown)) this.#onDamaged?.(name)
    }
  }

  /** Packs anew what is left in packs that are more than half empty. */
  async compact(): Promise<void> {
    const { index, packs } = this.#dependencies
    try {
      const sparse: PackId[] = []
      for await (const [pack, { fileBytes, liveBytes, liveCount }] of index.packs())
        if (liveBytes + liveCount * LISTED_BYTES < fileBytes / 2) sparse.push(pack)
      for (const pack of sparse) {
        const places = (await packs.list(pack)) ?? []
        await Promise.all(places.map(({ name }) => this.#inTurn(name, () => this.#move(name, pack))))
      }
    } catch (thrown) {
      throw storeError(thrown, 'what is left in packs could not be packed anew')
    }
  }

  async close(): Promise<void> {
    this.closing.abort()
    await this.#mutex.idle()
    await this.#dependencies.index.close()
  }

  #inTurn<Result>(name: ObjectName, action: () => Promise<Result>): Promise<Result> {
    return this.#mutex.run(`${name.volume}/${name.hash}`, action)
  }

  async #keep(name: ObjectName, bytes: Uint8Array): Promise<void> {
    const { space } = this.#dependencies
    if (await this.#isKept(name)) return
    await this.#lookAtDisk()
    // With its part of the list of its pack. Until that is written it is counted twice, and never too little.
    const neededBytes = bytes.length + LISTED_BYTES
    space.take(neededBytes)
    try {
      await this.#packer.add({ name, bytes })
    } finally {
      space.giveBack(neededBytes)
    }
  }

  /** Whether it is on the disk already, and right: who puts it again may know of damage. It is as young as a new one then. */
  async #isKept(name: ObjectName): Promise<boolean> {
    if (!(await this.has(name))) return false
    try {
      await this.#examine(name)
    } catch (thrown) {
      if (isGone(thrown)) return false
      throw thrown
    }
    await this.#renew(name, { putMs: this.#dependencies.nowMs() })
    return true
  }

  async #renew(name: ObjectName, { putMs }: { readonly putMs?: number }): Promise<void> {
    const { index, packs, nowMs, dueMs } = this.#dependencies
    const entry = (await index.get(name))!
    const renewed = { ...entry, putMs: putMs ?? entry.putMs, verifiedMs: nowMs(), dueMs: dueMs() }
    await packs.change([[name, renewed]], { sync: putMs !== undefined })
  }

  /** Its bytes, if they are right. Otherwise it is forgotten, and told. */
  async #examine(name: ObjectName): Promise<Uint8Array> {
    const { index, packs } = this.#dependencies
    const entry = await index.get(name)
    const bytes = entry && (await packs.read(entry))
    const sound = soundOf(name, bytes)
    if (sound !== undefined) return sound
    if (bytes !== undefined) await this.#setAside(name, bytes)
    if (entry !== undefined) {
      await packs.change([[name, undefined]])
      this.#onDamaged?.(name)
    }
    throw bytes === undefined
      ? new RoostError('OBJECT_NOT_FOUND', `there is no object ${name.hash} here`)
      : new RoostError('OBJECT_CORRUPT', `the object ${name.hash} was damaged on the disk, and is set aside`)
  }

  /** Should it be this machine's memory that is wrong and not the disk, all is still there. */
  async #setAside({ volume, hash }: ObjectName, bytes: Uint8Array): Promise<void> {
    const { disk, layout, space, nowMs } = this.#dependencies
    const path = join(layout.damaged, `${nowMs()}.${volume}.${hash}`)
    space.add(bytes.length)
    try {
      await disk.write(path, [bytes])
    } catch (thrown) {
      await disk.remove(path)
      space.giveBack(bytes.length)
      throw thrown
    }
  }

  async #move(name: ObjectName, from: PackId): Promise<void> {
    const entry = await this.#dependencies.index.get(name)
    if (entry?.pack !== from) return
    try {
      await this.#packer.add({ name, bytes: await this.#examine(name) })
    } catch (thrown) {
      if (!isGone(thrown)) throw thrown
    }
  }

  async #lookAtDisk(): Promise<void> {
    const { disk, layout, space, nowMs } = this.#dependencies
    if (Math.abs(nowMs() - this.#lookedMs) < ROOM_MS) return
    this.#lookedMs = nowMs()
    space.look(await disk.room(layout.root))
  }
}

/** The bytes, if they are those of the name. */
function soundOf(name: ObjectName, bytes: Uint8Array | undefined): Uint8Array | undefined {
  return bytes !== undefined && objectHash(bytes) === name.hash ? bytes : undefined
}

/** Whether it is known to be lost here, and is forgotten. */
function isGone(thrown: unknown): boolean {
  return thrown instanceof RoostError && (thrown.code === 'OBJECT_CORRUPT' || thrown.code === 'OBJECT_NOT_FOUND')
}
