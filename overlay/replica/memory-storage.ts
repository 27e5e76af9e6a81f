import { RoostError } from '../error/index.ts'
import type {
  ChunkOutcome,
  DefinedValue,
  Entry,
  HardState,
  ReplicaStorage,
  SnapshotMeta,
  StagedSnapshot,
  StorageWrite,
  StoredReplica,
} from './model/index.ts'

interface Queued {
  readonly write: StorageWrite
  readonly settled: (error?: RoostError) => void
}

/** The timing of a simulated disk. `after` schedules a callback within the current run of the daemon. */
export interface DiskTime {
  after(delayMs: number, run: () => void): void
  /** How long the next sync or read takes. */
  delayMs(what: 'sync' | 'read'): number
}

/**
 * In-memory replica storage, used by the simulator and as a reference implementation. Synced writes survive a crash;
 * queued ones may not. Writes that arrive during a sync are batched into the next.
 */
export class MemoryDisk {
  #hardState: HardState | undefined
  #snapshot: SnapshotMeta | undefined
  #entries: Entry[] = []
  #staged: { readonly snapshotId: string; readonly chunks: Map<number, DefinedValue> } | undefined
  #chunks = new Map<number, DefinedValue>()
  #queued: Queued[] = []
  #generation = 0
  #isSyncing = false

  /** The synced state, or undefined if the disk is empty. */
  get stored(): StoredReplica | undefined {
    if (this.#hardState === undefined) return undefined
    const staged = this.#stagedCount
    return {
      hardState: this.#hardState,
      entries: [...this.#entries],
      ...(this.#snapshot && { snapshot: this.#snapshot }),
      ...(staged && { staged }),
    }
  }

  /** Opens the disk for a new run of the daemon, invalidating earlier handles. */
  storage(time: DiskTime): ReplicaStorage {
    const generation = ++this.#generation
    this.#isSyncing = false
    return {
      persist: (write, settled) => {
        if (this.#generation !== generation) return
        this.#queued.push({ write, settled })
        this.#sync(generation, time)
      },
      readChunk: (snapshotId, number, got) =>
        time.after(time.delayMs('read'), () => got(this.#readChunk(snapshotId, number))),
    }
  }

  /** Simulates a power failure in which only the first `landedCount` queued writes reach the disk. */
  crash(landedCount: number): void {
    this.#generation++
    for (const { write } of this.#queued.slice(0, landedCount)) this.#apply(write)
    this.#queued = []
  }

  get queuedCount(): number {
    return this.#queued.length
  }

  /** Simulates replacing the disk with an empty one. */
  erase(): void {
    this.crash(0)
    this.#hardState = undefined
    this.#snapshot = undefined
    this.#staged = undefined
    this.#entries = []
    this.#chunks.clear()
  }

  #sync(generation: number, time: DiskTime): void {
    if (this.#isSyncing) return
    this.#isSyncing = true
    const count = this.#queued.length
    time.after(time.delayMs('sync'), () => {
      if (this.#generation !== generation) return
      const group = this.#queued.splice(0, count)
      for (const { write } of group) this.#apply(write)
      this.#isSyncing = false
      for (const { settled } of group) if (this.#generation === generation) settled()
      if (this.#queued.length > 0) this.#sync(generation, time)
    })
  }

  #apply({ hardState, entries, chunk, snapshot, discardThrough = 0 }: StorageWrite): void {
    if (hardState) this.#hardState = hardState
    if (entries) {
      const first = entries[0]!.index
      while ((this.#entries.at(-1)?.index ?? 0) >= first) this.#entries.pop()
      this.#entries.push(...entries)
    }
    if (chunk) {
      if (this.#staged?.snapshotId !== chunk.snapshotId)
        this.#staged = { snapshotId: chunk.snapshotId, chunks: new Map() }
      this.#staged.chunks.set(chunk.number, chunk.chunk)
    }
    if (snapshot) {
      this.#snapshot = snapshot
      this.#chunks = this.#staged?.snapshotId === snapshot.id ? this.#staged.chunks : new Map()
      this.#staged = undefined
    }
    if (discardThrough > 0) this.#entries = this.#entries.filter(({ index }) => index > discardThrough)
  }

  #readChunk(snapshotId: string, number: number): ChunkOutcome {
    const chunk = this.#snapshot?.id === snapshotId ? this.#chunks.get(number) : undefined
    if (chunk !== undefined) return { chunk }
    return { error: new RoostError('STORE_FAILED', `chunk ${number} of snapshot ${snapshotId} is missing`) }
  }

  get #stagedCount(): StagedSnapshot | undefined {
    if (this.#staged === undefined) return undefined
    const { snapshotId, chunks } = this.#staged
    let chunkCount = 0
    while (chunks.has(chunkCount)) chunkCount++
    return { snapshotId, chunkCount }
  }
}
