import { readdirSync } from 'node:fs'
import { readdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { KeyedMutex } from '../../../overlay/index.ts'
import type { JobId } from '../../protocol/index.ts'
import { FolderStore, type SnapshotName } from '../../data/store/index.ts'

interface Options {
  /** Returns the size limit of all stores together. */
  readonly bytesMax: () => number
  /** Returns whether the snapshots with this pin must stay. `idleMs` is the time since the job's pins last changed. */
  readonly isPinned: (jobId: JobId, pin: string, idleMs: number) => boolean
}

interface JobStore {
  readonly store: FolderStore
  usersCount: number
  bytes: number
  idleMs: number
}

const NAMESPACE = 'files'

/** Returns the name of a snapshot in its job's store. */
export function savedName(sha256: string): SnapshotName {
  return { owner: NAMESPACE, sha256 }
}

/**
 * Keeps a snapshot store for each resumable job. Jobs share no content, because the hashes in a job log are public, and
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
  roomFor(jobId: JobId, bytesMax = this.#options.bytesMax()): number {
    let bytes = bytesMax
    for (const [id, job] of this.#jobs) if (id !== jobId) bytes -= job.bytes
    return Math.max(0, bytes)
  }

  /** Removes a job's unpinned snapshots, unless its store is in use. */
  collectGarbage(jobId: JobId): Promise<void> {
    return this.#mutex.run(jobId, async () => {
      const job = this.#open(jobId)
      if (job.usersCount > 0) return
      const directory = join(this.#root, jobId)
      const { mtimeMs } = await stat(join(directory, NAMESPACE, 'uses')).catch(() => ({ mtimeMs: 0 }))
      job.idleMs = Date.now() - mtimeMs
      job.bytes = await job.store.collectGarbage()
      if (job.bytes > 0) return
      this.#jobs.delete(jobId)
      await rm(directory, { recursive: true, force: true })
    })
  }

  /** Returns the checkpoints that this node has pinned as a replica, by job. */
  listCheckpoints(): Map<JobId, ReadonlySet<number>> {
    const held = new Map<JobId, ReadonlySet<number>>()
    for (const jobId of namesIn(this.#root)) {
      const pins = namesIn(join(this.#root, jobId, NAMESPACE, 'uses')).flatMap(
        (name) => /\.(\d+)$/.exec(name)?.[1] ?? [],
      )
      if (pins.length > 0) held.set(jobId, new Set(pins.map(Number)))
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
      idleMs: 0,
    }
    this.#jobs.set(jobId, job)
    return job
  }
}

function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory)
  } catch {
    return []
  }
}
