import { runTask, type PeerId } from '../../../overlay/index.ts'
import type { DataHost, Volume, Volumes } from '../data/index.ts'

/** How often a node asks about the volumes of which it has no replica. It trades a late warning against idle requests. */
const POLL_MS = 30_000

/** The conflicts of one volume that this node's user may see. */
export interface ConflictNotice {
  readonly volume: string
  readonly count: number
  /** Empty unless this node has a replica of the catalog. */
  readonly conflicts: readonly { readonly path: string; readonly copyPath: string | undefined }[]
}

/**
 * Knows which volumes have conflicts for this node's user. It reads the local replicas, and asks about the other volumes
 * that allow offline work and have been used here since the node started.
 */
export class ConflictWatch {
  readonly #host: DataHost
  readonly #volumes: Volumes
  readonly #user: () => PeerId | undefined
  readonly #counts = new WeakMap<Volume, number>()

  constructor(host: DataHost, volumes: Volumes, user: () => PeerId | undefined) {
    this.#host = host
    this.#volumes = volumes
    this.#user = user
  }

  run(): Promise<void> {
    const about = 'asks whether the volumes in use have conflicts'
    return runTask(this.#host, { name: 'volume-conflicts', about, intervalMs: POLL_MS }, () => this.refresh())
  }

  /** Asks about the volumes without a local replica. One that does not answer has no conflicts that could be resolved. */
  async refresh(): Promise<void | 'idle'> {
    const member = this.#user()
    const remote = this.#remote()
    if (member === undefined || remote.length === 0) return 'idle'
    await Promise.all(remote.map(async (volume) => this.#counts.set(volume, await volume.probeConflictCount(member))))
  }

  notices(): ConflictNotice[] {
    const member = this.#user()
    if (member === undefined) return []
    const local = this.#volumes.hosted().map(({ volume, catalog }) => {
      const conflicts = catalog.conflictsOf(member)
      return { volume: volume.name, count: conflicts.length, conflicts }
    })
    const remote = this.#remote().map((one) => ({ volume: one.name, count: this.#counts.get(one) ?? 0, conflicts: [] }))
    return [...local, ...remote].filter(({ count }) => count > 0)
  }

  #remote(): Volume[] {
    return this.#volumes.used().filter((volume) => volume.wasSeen && volume.allowsOffline && !volume.group)
  }
}
