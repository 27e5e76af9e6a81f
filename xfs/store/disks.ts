import { realpathSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { TaskHost } from '../../lib/common/index.ts'
import { StateFile } from '../../lib/common/disk/index.ts'
import { asRoostError, KeyedMutex, RoostError, shape, type Log, type PeerId } from '../../overlay/index.ts'
import type { ObjectName } from '../protocol/index.ts'
import { CombinedStore } from './combined-store.ts'
import { StoreDisk } from './store-disk.ts'

export const DISKS_COUNT_MAX = 64
/** The default directory. It is recorded by this relative name, so that the data directory can move. */
const DEFAULT_NAME = 'store'
/** How soon a disk that has gone or come back is noticed. */
const CHECK_MS = 5_000

const recordShape = shape.record({
  disks: shape.list(shape.record({ path: shape.text(4_096), id: shape.text(64) }), 4 * DISKS_COUNT_MAX),
})
type DiskRecord = shape.ShapeOf<typeof recordShape>

export interface DisksOptions {
  /** The plugin's data directory. */
  readonly dataDir: string
  readonly node: PeerId
  readonly log: Log
  readonly runtime: TaskHost['runtime']
  /** The directories for objects. Default: one inside the data directory. */
  readonly directories: readonly string[] | undefined
  /** Returns the limit on the size of all disks together. */
  readonly limitBytes: () => number
  readonly onDamaged: (name: ObjectName) => void
  /** Called when a disk is lost or replaced while the node runs. */
  readonly onLoss: () => void
}

/** Returns the record of a node's disks. It is in a subdirectory, which stays with the grid that the node leaves. */
function recordIn(dataDir: string): StateFile<DiskRecord> {
  return new StateFile({
    path: join(dataDir, 'disks', 'known.json'),
    version: 1,
    parse: (value) => recordShape(value, 'record'),
    onDamage: { type: 'refuse', remedy: "mount all of the store's disks, delete this file and restart the daemon" },
  })
}

/** Lists the directories outside the data directory in which a node stores objects. */
export function listExternalDisks(dataDir: string): string[] {
  return (recordIn(dataDir).read()?.disks ?? []).map(({ path }) => path).filter((path) => path !== DEFAULT_NAME)
}

/** Records a node's disks, notices when they go and return, and empties those that are no longer configured. */
export class Disks {
  readonly store: CombinedStore
  readonly #options: DisksOptions
  readonly #record: StateFile<DiskRecord>
  readonly #mutex = new KeyedMutex()
  #recorded: DiskRecord['disks']
  #disks: StoreDisk[]
  #timer: NodeJS.Timeout | undefined
  #emptying: Promise<void> | undefined
  #isClosed = false

  private constructor(options: DisksOptions) {
    const { dataDir, directories = [DEFAULT_NAME], limitBytes } = options
    this.#options = options
    this.#record = recordIn(dataDir)
    this.#recorded = this.#record.read()?.disks ?? []
    const ids = new Map(this.#recorded.map(({ path, id }) => [resolve(dataDir, path), id]))
    const listed = [...new Set(directories.map((path) => resolve(dataDir, path)))]
    // Without a record, the default directory may still hold the store of an older version or of a backup.
    const former = ids.size > 0 ? [...ids.keys()] : [resolve(dataDir, DEFAULT_NAME)]
    const leaving = former.filter((path) => !listed.some((other) => canonical(other) === canonical(path)))
    this.#disks = [...leaving, ...listed].map((path) => this.#create(path, ids.get(path), leaving.includes(path)))
    this.store = new CombinedStore(() => this.#disks, limitBytes)
  }

  /** Opens the disks that are there. One that is not has a `problem`, and is opened when it appears. */
  static async open(options: DisksOptions): Promise<Disks> {
    const disks = new Disks(options)
    await disks.check()
    return disks
  }

  get all(): readonly StoreDisk[] {
    return this.#disks
  }

  /** Checks every disk now, and schedules the next check. Never rejects. */
  check(): Promise<void> {
    return this.#mutex.run('', async () => {
      if (this.#isClosed) return
      for (const disk of this.#disks) await this.#checkDisk(disk)
      const { log } = this.#options
      await this.#save().catch((error: unknown) =>
        log.warn({ error }, "could not record the store's disks; will retry"),
      )
      this.#emptying ??= this.#emptyLeaving()
        .catch((error: unknown) => log.debug({ error }, 'could not empty a disk; will retry'))
        .finally(() => (this.#emptying = undefined))
      clearTimeout(this.#timer)
      this.#timer = setTimeout(() => void this.check(), CHECK_MS).unref()
    })
  }

  /** Gives up the disk that was at a path. Uses what is there now if the path is still configured. Deletes nothing. */
  async replace(path: string): Promise<void> {
    await this.check()
    await this.#mutex.run('', async () => {
      const disk = this.#disks.find((one) => canonical(one.path) === canonical(path))
      if (!disk || disk.store)
        throw new RoostError('USAGE', disk ? `the disk at ${path} is in use` : `${path} is not a disk of this node`, {
          hint: '`roost fs disks` lists the disks; to empty one, take it out of plugins.xfs.disks and restart the daemon',
        })
      const next = disk.options.isLeaving ? undefined : this.#create(disk.path, undefined, false)
      await next?.check(() => this.#claim(next))
      if (next?.problem) throw next.problem
      this.#disks = this.#disks.flatMap((one) => (one === disk ? (next ?? []) : one))
      // The disk is replaced even if this fails, and the next check records it.
      await this.#save().finally(this.#options.onLoss)
    })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#mutex.idle()
    clearTimeout(this.#timer)
    await this.#emptying
    await this.store.close()
  }

  #create(directory: string, id: string | undefined, isLeaving: boolean): StoreDisk {
    const { dataDir, node, limitBytes, onDamaged, runtime, log } = this.#options
    const isDefault = directory === resolve(dataDir, DEFAULT_NAME)
    // Leaving disks do not count, or the objects of a full store could never move.
    const lentBytes = (): number =>
      this.#disks
        .filter(({ path, options }) => path !== directory && !options.isLeaving)
        .reduce((leftBytes, { store }) => leftBytes - (store?.usedBytes ?? 0), limitBytes())
    return new StoreDisk(
      { directory, node, isDefault, isLeaving, capacityBytes: Infinity, lentBytes, onDamaged, runtime, log },
      id,
    )
  }

  async #checkDisk(disk: StoreDisk): Promise<void> {
    const { log, onLoss } = this.#options
    const { store, problem } = disk
    await disk.check(() => this.#claim(disk))
    if (disk.problem && !problem) log.error({ error: disk.problem }, `${disk.problem.message}; ${disk.problem.hint}`)
    if (problem && !disk.problem) log.info({ path: disk.path }, 'a disk of the store is back')
    if (store && !disk.store) onLoss()
    if (!disk.options.isLeaving) return
    const hasNewPath = !disk.store && this.#disks.some((other) => other.store && other.id === disk.id)
    if (!hasNewPath && disk.store?.usage.objectsCount !== 0) return
    this.#disks = this.#disks.filter((other) => other !== disk)
    await disk.close().catch(() => {})
  }

  /** Reports whether a disk may be opened. Of two paths to one directory, keeps only the first configured one. */
  async #claim(disk: StoreDisk): Promise<boolean> {
    for (const other of this.#disks) {
      if (!other.store || !(await disk.isSameAs(other))) continue
      const [kept, dropped] = other.options.isLeaving && !disk.options.isLeaving ? [disk, other] : [other, disk]
      this.#options.log.info({ path: kept.path, ignored: dropped.path }, 'two paths lead to one disk of the store')
      this.#disks = this.#disks.filter((one) => one !== dropped)
      if (dropped === disk) return false
      // A move in progress must not put its object into the directory from which it then deletes it.
      await this.#emptying
      await other.close()
    }
    return true
  }

  async #save(): Promise<void> {
    const disks = this.#disks.flatMap(({ id, path, options }) =>
      id ? { path: options.isDefault ? DEFAULT_NAME : path, id } : [],
    )
    if (JSON.stringify(disks) === JSON.stringify(this.#recorded)) return
    await this.#record.write({ disks })
    this.#recorded = disks
  }

  async #emptyLeaving(): Promise<void> {
    for (const store of this.#disks.flatMap((disk) => (disk.options.isLeaving && disk.store) || []))
      for (const volume of await store.volumes())
        for await (const name of store.names(volume)) {
          if (this.#isClosed || !this.#disks.some((disk) => disk.store === store)) return
          // An object that cannot be read must not hold up the others.
          const bytes = await store
            .get(name)
            .catch((thrown: unknown) =>
              this.#options.log.debug({ ...name, error: asRoostError(thrown) }, 'could not move an object'),
            )
          if (!bytes) continue
          await this.store.put(name, bytes, { isHashed: true })
          await store.delete(name)
        }
  }
}

/** Resolves symbolic links if the path exists. */
function canonical(path: string): string {
  try {
    return realpathSync(path)
  } catch {
    return resolve(path)
  }
}
