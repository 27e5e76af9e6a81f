import { randomUUID } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readFile, rm, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { TaskHost } from '../../lib/common/index.ts'
import { StateFile } from '../../lib/common/disk/index.ts'
import { diskFault, RoostError, shape, type PeerId } from '../../overlay/index.ts'
import type { StoreOptions } from '../protocol/index.ts'
import { nodeDisk, type Disk } from './disk.ts'
import type { FileStore } from './file-store.ts'
import { Layout } from './layout.ts'
import { openStore, maintainStore } from './open-store.ts'
import { storeError } from './store-error.ts'

const markerShape = shape.record({ id: shape.text(64), node: shape.text(64) })

export interface StoreDiskOptions extends StoreOptions, TaskHost {
  readonly node: PeerId
  /** Whether this is the store inside the data directory, which is created on demand and belongs to its node. */
  readonly isDefault: boolean
  /** Whether it is no longer configured, so that its objects have to move to other disks. */
  readonly isLeaving: boolean
}

/**
 * One directory of a node's store. A marker file identifies it, because the empty mount point of a missing disk would
 * otherwise pass for a new store.
 */
export class StoreDisk {
  readonly options: StoreDiskOptions
  /** The id that the marker must have. Undefined until the directory is first used. */
  id: string | undefined
  /** Undefined while the disk is out of use. */
  store: FileStore | undefined
  /** Why the disk is out of use or, if `store` is set, takes no writes. */
  problem: RoostError | undefined
  fileSystem = { device: 0, totalBytes: 0 }
  /** Set after an I/O error, to make the next check try a write. */
  isSuspect = false
  readonly #marker: StateFile<shape.ShapeOf<typeof markerShape>>

  constructor(options: StoreDiskOptions, id: string | undefined) {
    this.options = options
    this.id = id
    this.#marker = new StateFile({
      path: join(this.path, 'disk.json'),
      version: 1,
      parse: (value) => markerShape(value, 'marker'),
      onDamage: { type: 'discard' },
    })
  }

  get path(): string {
    return this.options.directory
  }

  /** Opens the disk if it has appeared and `mayOpen` agrees, and closes it if it has gone or failed. Never rejects. */
  async check(mayOpen: () => Promise<boolean>): Promise<void> {
    try {
      this.id ??= await this.#identify()
      await this.#requireMarker()
      if (!this.store && !(await mayOpen())) return
      this.store ??= await this.#open()
      this.problem = this.isSuspect ? await this.#tryWrite() : undefined
      this.isSuspect = this.problem !== undefined
    } catch (thrown) {
      this.problem = storeError(thrown, `cannot use the store in ${this.path}`)
      await this.close().catch(() => {})
    }
  }

  /** Reports whether two paths lead to one directory. A copy has the same marker too, but is a disk of its own. */
  async isSameAs(other: StoreDisk): Promise<boolean> {
    if (this.id !== other.id) return false
    const [mine, theirs] = await Promise.all([stat(this.path, { bigint: true }), stat(other.path, { bigint: true })])
    if (mine.dev === theirs.dev && mine.ino === theirs.ino) return true
    // FUSE and network mounts show a directory under other numbers.
    const name = `probe-${randomUUID()}`
    await writeFile(join(this.path, name), '')
    const isShared = existsSync(join(other.path, name))
    await rm(join(this.path, name))
    return isShared
  }

  async close(): Promise<void> {
    const { store } = this
    this.store = undefined
    await store?.close()
  }

  /** Returns the id of a directory that is not on record, and marks it if necessary. Keeps any objects in it. */
  async #identify(): Promise<string> {
    const { node, isDefault } = this.options
    if (!isDefault && !existsSync(this.path))
      throw new RoostError('STORE_FAILED', `the store directory ${this.path} does not exist`, {
        hint: "mount its disk and create it for the daemon's user, or correct plugins.xfs.disks",
      })
    const found = this.#marker.read()
    // This node would delete the other one's objects as garbage.
    if (found && found.node !== node && !isDefault)
      throw new RoostError('STORE_FAILED', `the store in ${this.path} belongs to node ${found.node}`, {
        hint: `choose another directory; if that node and its data are no longer needed, delete ${this.#marker.path}`,
      })
    if (found) return found.id
    const id = randomUUID()
    await this.#marker.write({ id, node })
    return id
  }

  async #requireMarker(): Promise<void> {
    // `StateFile` reads synchronously, which would let a slow disk stall the daemon.
    const text = await readFile(this.#marker.path, 'utf8').catch((thrown: NodeJS.ErrnoException) => {
      if (thrown.code === 'ENOENT') return ''
      throw thrown
    })
    if (text.includes(`"${this.id}"`)) return
    throw new RoostError(
      'STORE_FAILED',
      `the disk of the store in ${this.path} is ${text ? 'not the one that was there before' : 'missing'}`,
      {
        hint: `mount it; if it is lost or was replaced, run \`roost fs disks --replaced ${this.path}\` on that machine`,
      },
    )
  }

  async #open(): Promise<FileStore> {
    const [{ dev }, { totalBytes }] = await Promise.all([stat(this.path), nodeDisk.statfs(this.path)])
    this.fileSystem = { device: dev, totalBytes }
    // The disk can be unmounted between two checks. Nothing may then be created, and no pack may count as lost.
    const guarded: Disk = {
      ...nodeDisk,
      makeDirectory: (path) => this.#requireMarker().then(() => nodeDisk.makeDirectory(path)),
      read: async (...request) => (await nodeDisk.read(...request)) ?? this.#requireMarker().then(() => undefined),
    }
    const store = await openStore(this.options, guarded)
    maintainStore(store, this.options, this.path)
    return store
  }

  /** Returns the problem of a disk that has become read-only, and throws that of a disk that has failed. */
  async #tryWrite(): Promise<RoostError | undefined> {
    const path = join(new Layout(this.path).incoming, 'probe')
    try {
      await nodeDisk.remove(path)
      await nodeDisk.write(path, [Uint8Array.of(0)])
      await nodeDisk.remove(path)
    } catch (thrown) {
      const { code } = diskFault(thrown)
      if (code === 'DIRECTORY_UNWRITABLE') return storeError(thrown, `cannot write to the store in ${this.path}`)
      if (code !== 'DISK_FULL') throw thrown
    }
    return undefined
  }
}
