import { asRoostError, RoostError } from '../../overlay/index.ts'
import {
  rankStores,
  type GetOptions,
  type ObjectName,
  type ObjectStore,
  type StorePutOptions,
  type StoreUsage,
  type VolumeId,
} from '../protocol/index.ts'
import type { StoreDisk } from './store-disk.ts'

/**
 * Presents a node's disks as one store. Each object goes to one disk, chosen in proportion to free space. It can end up
 * on several, for example if it was repaired while its disk was missing.
 */
export class CombinedStore implements ObjectStore {
  readonly #disks: () => readonly StoreDisk[]
  readonly #limitBytes: () => number

  /** `disks` returns the leaving ones first, so that a lookup cannot miss an object that is being moved. */
  constructor(disks: () => readonly StoreDisk[], limitBytes: () => number) {
    this.#disks = disks
    this.#limitBytes = limitBytes
  }

  get usage(): StoreUsage {
    const usages = this.#stores.map(({ usage }) => usage)
    const usedBytes = sum(usages.map((usage) => usage.usedBytes))
    // Directories on one file system share its free space.
    const free = new Map(
      this.#writable.map(({ fileSystem, store }) => [fileSystem.device, store?.usage.freeBytes ?? 0]),
    )
    const freeBytes = Math.max(0, Math.min(sum([...free.values()]), this.#limitBytes() - usedBytes))
    return { usedBytes, freeBytes, objectsCount: sum(usages.map((usage) => usage.objectsCount)) }
  }

  get deficitBytes(): number {
    return Math.min(...this.#writable.map(({ store }) => store?.deficitBytes ?? Infinity))
  }

  async put(name: ObjectName, bytes: Uint8Array, options: StorePutOptions = {}): Promise<void> {
    let failure: unknown
    for (const disk of await this.#rank(name, options))
      try {
        if (disk.store) return await disk.store.put(name, bytes, options)
      } catch (thrown) {
        noteFailure(disk, thrown)
        failure = thrown
      }
    throw (
      failure ??
      this.#disks().find(({ problem }) => problem)?.problem ??
      new RoostError('STORE_FAILED', 'the store is closed')
    )
  }

  async get(name: ObjectName, options?: GetOptions): Promise<Uint8Array> {
    const failures: RoostError[] = []
    for (const disk of this.#disks())
      try {
        if (disk.store) return await disk.store.get(name, options)
        // The object may be on this disk, and come back with it.
        if (disk.problem && disk.id) failures.push(disk.problem)
      } catch (thrown) {
        const isUnreadable = noteFailure(disk, thrown)
        if (isUnreadable) disk.options.onDamaged?.(name)
        failures.push(asRoostError(thrown))
      }
    throw (
      failures.find(({ code, data }) => code !== 'OBJECT_NOT_FOUND' || data?.['isPackMissing']) ??
      new RoostError('OBJECT_NOT_FOUND', `object ${name.hash} not found in this store`)
    )
  }

  async has(name: ObjectName): Promise<boolean> {
    return (await findHolder(this.#disks(), name)) !== undefined
  }

  async delete(name: ObjectName): Promise<void> {
    await this.deleteOlder(name, { beforeMs: Infinity })
  }

  async deleteOlder(name: ObjectName, options: { readonly beforeMs: number }): Promise<boolean> {
    return (await Promise.all(this.#stores.map((store) => store.deleteOlder(name, options)))).every(Boolean)
  }

  async compact(): Promise<void> {
    for (const { store } of this.#writable) await store?.compact()
  }

  async volumes(): Promise<readonly VolumeId[]> {
    return [...new Set((await Promise.all(this.#stores.map((store) => store.volumes()))).flat())]
  }

  async *names(volume: VolumeId, after?: string): AsyncIterable<ObjectName> {
    const lists = this.#stores.map((store) => store.names(volume, after)[Symbol.asyncIterator]())
    const advance = async (list: AsyncIterator<ObjectName, undefined>): Promise<string | undefined> =>
      (await list.next()).value?.hash
    try {
      for (const heads = await Promise.all(lists.map(advance)); ;) {
        const [hash] = heads.toSorted()
        if (hash === undefined) return
        yield { volume, hash }
        for (const [at, list] of lists.entries()) if (heads[at] === hash) heads[at] = await advance(list)
      }
    } finally {
      for (const list of lists) await list.return?.()
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.#disks().map((disk) => disk.close()))
  }

  get #stores(): ObjectStore[] {
    return this.#disks().flatMap(({ store }) => store ?? [])
  }

  get #writable(): StoreDisk[] {
    return this.#disks().filter(({ store, problem, options }) => store && !problem && !options.isLeaving)
  }

  /** Orders the disks for a put. One that has the object already, or its base, comes first. */
  async #rank(name: ObjectName, { base }: StorePutOptions): Promise<readonly StoreDisk[]> {
    const disks = this.#writable
    if (disks.length < 2) return disks
    const holder =
      (await findHolder(disks, name)) ?? (base ? await findHolder(disks, { ...name, hash: base }) : undefined)
    const offers = disks.map(({ path, store }) => ({ id: path, freeBytes: store?.usage.freeBytes ?? 0 }))
    const order = [holder?.path, ...rankStores(name.hash, offers)]
    return disks.sort((one, other) => order.indexOf(one.path) - order.indexOf(other.path))
  }
}

async function findHolder(disks: readonly StoreDisk[], name: ObjectName): Promise<StoreDisk | undefined> {
  for (const disk of disks)
    try {
      if (await disk.store?.has(name)) return disk
    } catch (thrown) {
      noteFailure(disk, thrown)
    }
  return undefined
}

/** Marks a disk as suspect if an error is its fault, and returns whether it is. */
function noteFailure(disk: StoreDisk, thrown: unknown): boolean {
  const isFault = ['STORE_FAILED', 'DIRECTORY_UNWRITABLE'].includes(asRoostError(thrown).code)
  disk.isSuspect ||= isFault
  return isFault
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
