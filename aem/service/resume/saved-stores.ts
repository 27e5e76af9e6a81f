import { existsSync, readdirSync, rmSync } from 'node:fs'
import { readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { syncDirectory } from '../../../lib/common/disk/index.ts'
import { asRoostError, KeyedMutex } from '../../../overlay/index.ts'
import { diskError } from '../../data/disk/index.ts'
import type { JobId } from '../../protocol/index.ts'
import { FolderStore, type SnapshotName } from '../../data/store/index.ts'

interface Options {
  /** Return the size limits of all saved files together, and of all checkpoints. */
  readonly savedBytesMax: () => number
  readonly checkpointBytesMax: () => number
  /** Returns whether the snapshots with this pin must stay. `idleMs` is the time since the job's pins last changed. */
  readonly isPinned: (jobId: JobId, pin: string, idleMs: number) => boolean
}

interface JobStore {
  readonly store: FolderStore
  usersCount: number
  /** The size at the last garbage collection, plus that of the checkpoints that have been added since. */
  bytes: number
  hasCheckpoints: boolean
  idleMs: number
}

/** Identifies one unit's snapshot in a checkpoint. `place` is the index of the unit that will resume from it. */
export interface SavedUnit {
  readonly jobId: JobId
  readonly checkpoint: number
  readonly place: number
}

interface Pinned {
  readonly sha256: string
  readonly pin: string
}

type Kept = Omit<SavedUnit, 'jobId'> & { readonly isWhole?: boolean | undefined }

const NAMESPACE = 'files'

/** Returns a keeper's pin. That of a whole sandbox has its place, because the log does not always name its snapshot. */
export function pinOf({ checkpoint, place, isWhole }: Kept): string {
  return isWhole ? `c${checkpoint}-${place}` : String(checkpoint)
}

/** Returns the checkpoint of a keeper's pin. Undefined for the pins of a worker. */
export function keptOf(pin: string): { readonly checkpoint: number } | undefined {
  const [, saved, whole] = /^(?:(\d+)|c(\d+)-\d+)$/.exec(pin) ?? []
  const number = saved ?? whole
  return number === undefined ? undefined : { checkpoint: Number(number) }
}

/** Returns the name of a snapshot in its job's store. */
export function savedName(sha256: string): SnapshotName {
  return { owner: NAMESPACE, sha256 }
}

/**
 * Keeps a snapshot store for each job that resumes. Jobs share no content, because the hashes in a job log are public, and
 * a worker could otherwise claim another job's files as its own.
 */
export class SavedStores {
  readonly #root: string
  readonly #options: Options
  readonly #jobs = new Map<JobId, JobStore>()
  readonly #mutex = new KeyedMutex()

  constructor(root: string, options: Options) {
    this.#root = root
    this.#options = options
  }

  /** Runs `work` on a job's store. No garbage is collected meanwhile, so chunks may be written before their manifest. */
  async use<Result>(jobId: JobId, work: (store: FolderStore) => Promise<Result>): Promise<Result> {
    const job = await this.#mutex.run(jobId, async () => {
      const opened = this.#open(jobId)
      opened.usersCount++
      return opened
    })
    return work(job.store).finally(() => job.usersCount--)
  }

  /** Returns the space that the other jobs leave for a copy of this one. */
  roomFor(jobId: JobId, bytesMax = this.#options.savedBytesMax()): number {
    let bytes = bytesMax
    for (const [id, job] of this.#jobs) if (id !== jobId && !job.hasCheckpoints) bytes -= job.bytes
    return Math.max(0, bytes)
  }

  /** Returns the space that is left for checkpoints. It is negative if they exceed the limit. */
  checkpointRoom(): number {
    let bytes = this.#options.checkpointBytesMax()
    for (const job of this.#jobs.values()) if (job.hasCheckpoints) bytes -= job.bytes
    return bytes
  }

  /** Counts chunks that are being added, until the next garbage collection measures the store. */
  addCheckpointBytes(jobId: JobId, bytes: number): void {
    const job = this.#open(jobId)
    job.bytes += bytes
    job.hasCheckpoints = true
  }

  /** Pins a snapshot in a store that is in use. Returns whether the pin is new. */
  pin(jobId: JobId, { sha256, pin }: Pinned): boolean {
    const isNew = !existsSync(join(this.#usesOf(jobId), `${sha256}.${pin}`))
    this.#open(jobId).store.touch(savedName(sha256), pin)
    return isNew
  }

  unpin(jobId: JobId, { sha256, pin }: Pinned): void {
    rmSync(join(this.#usesOf(jobId), `${sha256}.${pin}`), { force: true })
  }

  /** Makes a job's pins durable, and the directories that lead to them and to its chunks. */
  async syncPins(jobId: JobId): Promise<void> {
    const directories = ['.', '..', '../..', '../../..', '../../../..'].map((up) => join(this.#usesOf(jobId), up))
    try {
      await Promise.all(directories.map((directory) => syncDirectory(directory)))
    } catch (thrown) {
      throw diskError(thrown, 'cannot store the checkpoint', 'STORE_FAILED')
    }
  }

  /** Returns a kept snapshot that is complete and durable. It must be `logged`, if that is given. */
  async findComplete(
    unit: SavedUnit & Kept,
    logged: string | undefined,
  ): Promise<{ readonly sha256: string; readonly bytes: number } | undefined> {
    for (const { sha256, pin } of this.#pinsOf(unit.jobId)) {
      if (pin !== pinOf(unit) || sha256 !== (logged ?? sha256)) continue
      const bytes = await this.use(unit.jobId, (store) => sizeIfComplete(store, savedName(sha256)))
      if (bytes !== undefined) return { sha256, bytes }
    }
    return undefined
  }

  #pinsOf(jobId: JobId): Pinned[] {
    return namesIn(this.#usesOf(jobId)).flatMap((name) => {
      const [sha256 = '', pin] = name.split('.')
      return pin === undefined ? [] : [{ sha256, pin }]
    })
  }

  #usesOf(jobId: JobId): string {
    return join(this.#root, jobId, NAMESPACE, 'uses')
  }

  /** Removes a job's unpinned snapshots, unless its store is in use. */
  collectGarbage(jobId: JobId): Promise<void> {
    return this.#mutex.run(jobId, async () => {
      const job = this.#open(jobId)
      if (job.usersCount > 0) return
      const directory = join(this.#root, jobId)
      const { mtimeMs } = await stat(this.#usesOf(jobId)).catch(() => ({ mtimeMs: 0 }))
      job.idleMs = Date.now() - mtimeMs
      job.bytes = await job.store.collectGarbage()
      job.hasCheckpoints ||= this.#pinsOf(jobId).some(({ pin }) => pin.startsWith('c'))
      if (job.bytes > 0) return
      this.#jobs.delete(jobId)
      await rm(directory, { recursive: true, force: true })
    })
  }

  /** Returns the checkpoints that this node has pinned as a keeper, by job. */
  listCheckpoints(): Map<JobId, ReadonlySet<number>> {
    const held = new Map<JobId, ReadonlySet<number>>()
    for (const jobId of namesIn(this.#root)) {
      const numbers = this.#pinsOf(jobId).flatMap(({ pin }) => keptOf(pin)?.checkpoint ?? [])
      if (numbers.length > 0) held.set(jobId, new Set(numbers))
    }
    return held
  }

  async sweep(): Promise<void> {
    const failures: unknown[] = []
    // One job's failure must not keep the space of the others from being freed.
    for (const jobId of await readdir(this.#root).catch(() => []))
      await this.collectGarbage(jobId).catch((thrown: unknown) => failures.push(thrown))
    if (failures.length > 0) throw failures[0]
  }

  #open(jobId: JobId): JobStore {
    const isUnfinished = (pin: string): boolean => this.#options.isPinned(jobId, pin, job.idleMs)
    const job: JobStore = this.#jobs.get(jobId) ?? {
      store: new FolderStore(join(this.#root, jobId), {
        bytesMax: 0,
        graceMs: -Infinity,
        isUnfinished,
        wallMs: Date.now,
      }),
      usersCount: 0,
      bytes: 0,
      hasCheckpoints: false,
      idleMs: 0,
    }
    this.#jobs.set(jobId, job)
    return job
  }
}

async function sizeIfComplete(store: FolderStore, name: SnapshotName): Promise<number | undefined> {
  try {
    return (await store.missing(name)).chunks.length === 0 ? (await store.manifest(name)).bytes : undefined
  } catch (thrown) {
    // Only a snapshot that lacks chunks needs room.
    if (asRoostError(thrown).code === 'DISK_FULL') return undefined
    throw thrown
  }
}

function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory)
  } catch {
    return []
  }
}
