import type { PeerId } from '../../../overlay/index.ts'
import { hashPrefixOf, type ObjectName, type VolumeId } from '../objects.ts'
import type { Volumes } from './volumes.ts'

/** The most losses that a leader remembers per volume: 1 TiB of data in about 50 MiB. Stores report the rest again. */
const REPORTS_COUNT_MAX = 1_048_576

/**
 * Reports the objects that this node's store has lost to the catalog's leader. The leader only keeps reports in memory
 * and loses them on failover, so the collector checks again soon after each report.
 */
export class Losses {
  readonly #volumes: Pick<Volumes, 'ofId'>
  #hasReports = false

  constructor(volumes: Pick<Volumes, 'ofId'>) {
    this.#volumes = volumes
  }

  /** Reports a lost object. Rejects if the catalog did not receive the report. */
  async report({ volume, hash }: ObjectName): Promise<void> {
    this.#hasReports = true
    await this.#volumes.ofId(volume).query('done', { type: 'damaged', hash })
  }

  /** Reports up to `HELD_COUNT_MAX` lost objects. */
  async reportAll(volume: VolumeId, [hash, ...more]: readonly string[]): Promise<void> {
    if (hash === undefined) return
    this.#hasReports = true
    await this.#volumes.ofId(volume).query('done', { type: 'damaged', hash, more })
  }

  /** Returns whether a loss has been reported since the last call. */
  takeHasReports(): boolean {
    const hasReports = this.#hasReports
    this.#hasReports = false
    return hasReports
  }
}

/** The leader's record of one volume's lost copies. If hash prefixes collide, a good copy is merely checked again. */
export class LossReports {
  /** The time of the latest report, by store and hash prefix. */
  readonly #byStore = new Map<PeerId, Map<number, number>>()
  #count = 0

  get isEmpty(): boolean {
    return this.#count === 0
  }

  /** Records a loss, and returns whether it is new. */
  add(store: PeerId, hash: string, atMs: number): boolean {
    const isNew = !this.has(store, hash)
    if (isNew && this.#count === REPORTS_COUNT_MAX) return false
    this.#byStore.set(store, (this.#byStore.get(store) ?? new Map<number, number>()).set(hashPrefixOf(hash), atMs))
    if (isNew) this.#count++
    return isNew
  }

  has(store: PeerId, hash: string): boolean {
    return this.#byStore.get(store)?.has(hashPrefixOf(hash)) === true
  }

  delete(store: PeerId, hash: string): void {
    const wasReported = this.#byStore.get(store)?.delete(hashPrefixOf(hash))
    if (wasReported) this.#count--
  }

  deleteOlder(beforeMs: number): void {
    for (const reports of this.#byStore.values())
      for (const [prefix, atMs] of reports) {
        if (atMs >= beforeMs) continue
        reports.delete(prefix)
        this.#count--
      }
  }
}
