import { asRoostError, RoostError, runTask, type ReportFailure } from '../../../overlay/index.ts'
import { CLOCKS_APART_MS } from '../capability.ts'
import { hashPrefixOf, ORPHAN_MS, volumeNameOf, type VolumeId } from '../objects.ts'
import type { DataHost } from './data-host.ts'
import type { Losses } from './losses.ts'
import { NumberSet } from './number-set.ts'
import type { ObjectStore } from './object-store.ts'
import type { ReplyOf } from './volume-client.ts'
import type { Volumes } from './volumes.ts'
import type { Witnesses } from './witnesses.ts'
import { countDegraded } from '../catalog/index.ts'

/** The maximum number of unreferenced objects tracked. Further ones are tracked once these have been deleted. */
const UNREFERENCED_COUNT_MAX = 100_000
/** The maximum age of the health report that allows garbage collection. */
const HEALTH_MS_MAX = 3_600_000
/**
 * The time limit for scanning a catalog. Deleted maps are kept for longer, so the scan cannot miss an object that
 * moves.
 */
const READ_MS_MAX = 30 * 60_000
/** The delay before the first pass. Later passes run every `COLLECT_MS`, or sooner after a loss. */
const SOON_MS = 60_000
const RETRY_MS = 5 * 60_000
const COLLECT_MS = 3_600_000

export interface CollectorDependencies {
  readonly host: Pick<DataHost, 'runtime' | 'log' | 'sleep'>
  readonly store: ObjectStore
  readonly volumes: Pick<Volumes, 'of' | 'ofId' | 'list'>
  readonly losses: Losses
  readonly witnesses?: Witnesses
}

/**
 * Reconciles this node's store with the catalogs. Reports missing objects, for example after a disk was replaced, so
 * that they are restored before they are needed. Deletes unreferenced objects: those of aborted writes and deleted
 * files, and replicas that have moved elsewhere. Deletes nothing while the volume is under-replicated, because any
 * object might be the last replica.
 */
export class Collector {
  readonly #dependencies: CollectorDependencies
  /** When each object was first seen unreferenced. An object that is uploaded again after that time is not deleted. */
  readonly #unreferenced = new Map<string, { readonly nowMs: number; readonly wallMs: number }>()

  constructor(dependencies: CollectorDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Runs periodic passes until the node stops. A new node cannot have lost a disk while it was down, so its first pass
   * covers only the volumes in its store. Finding the others would connect it to dozens of nodes.
   */
  run({ isFirstStart = false }: { readonly isFirstStart?: boolean | undefined } = {}): Promise<void> {
    const { host, store, losses } = this.#dependencies
    const options = { name: 'object collection', firstDelayMs: SOON_MS, intervalMs: RETRY_MS, keepsPace: true }
    let waitedMs: number | undefined
    return runTask(host, options, async (fail) => {
      const isFirstPass = waitedMs === undefined
      waitedMs = (waitedMs ?? 0) + RETRY_MS
      const hasLosses = !isFirstPass && losses.takeHasReports()
      if (!isFirstPass && !hasLosses && waitedMs < COLLECT_MS) return 'idle'
      waitedMs = 0
      return this.#reconcile(
        isFirstPass && isFirstStart ? await store.volumes() : await this.#volumes(),
        ORPHAN_MS,
        fail,
      )
    })
  }

  async collect(orphanMs = ORPHAN_MS): Promise<void> {
    await this.#reconcile(await this.#volumes(), orphanMs)
  }

  async #reconcile(volumes: Iterable<VolumeId>, orphanMs: number, fail?: ReportFailure): Promise<void> {
    const { host } = this.#dependencies
    for (const volume of volumes)
      try {
        if ((await this.dropIfRemoved(volume)) || !(await this.#isCurrent(volume))) continue
        const wanted = await this.#listExpected(volume, (hashes) => this.#reportMissing(volume, hashes))
        await this.#deleteUnreferenced(volume, wanted, orphanMs)
      } catch (thrown) {
        const error = asRoostError(thrown)
        // A catalog that is away is no fault of this node.
        if (fail && error.code === 'STORE_FAILED') fail(error, `volume ${volumeNameOf(volume)}`)
        else
          host.log.debug({ volume, error }, 'skipped garbage collection: could not determine which objects are in use')
      }
  }

  /** Returns the volumes with objects in this store, plus all that can be found, since an empty disk lists none. */
  async #volumes(): Promise<ReadonlySet<VolumeId>> {
    const { store, volumes } = this.#dependencies
    const names = await volumes.list().catch(() => [])
    const found = await Promise.allSettled(names.map((name) => volumes.of(name).query('volume', { type: 'volume' })))
    const ids = found.flatMap((one) => (one.status === 'fulfilled' ? [one.value.id] : []))
    return new Set([...(await store.volumes()), ...ids])
  }

  /** Reports the objects that this store lacks, for all volumes that answer. Deletes nothing. */
  async compareAll(): Promise<void> {
    for (const volume of await this.#volumes())
      try {
        for (let from: string | undefined = ''; from !== undefined;) from = (await this.compare(volume, from)).next
      } catch (thrown) {
        this.#dependencies.host.log.debug(
          { volume, error: asRoostError(thrown) },
          'could not compare the store with a catalog',
        )
      }
  }

  /** Compares one page of a catalog with this store, and reports the objects that are missing. */
  async compare(
    volume: VolumeId,
    from: string,
  ): Promise<{ readonly missingCount: number; readonly next: string | undefined }> {
    const catalog = this.#dependencies.volumes.ofId(volume)
    if ((await catalog.info()).id !== volume) throw new RoostError('VOLUME_NOT_FOUND', `volume ${volume} was removed`)
    const { hashes, next } = await catalog.query('held', { type: 'held', from })
    return { missingCount: await this.#reportMissing(volume, hashes), next }
  }

  async #reportMissing(volume: VolumeId, hashes: readonly string[]): Promise<number> {
    const { store, losses, host } = this.#dependencies
    const distinct = [...new Set(hashes)]
    const isStored = await Promise.all(distinct.map((hash) => store.has({ volume, hash })))
    const missing = distinct.filter((_, at) => !isStored[at])
    if (missing.length === 0) return 0
    host.log.warn({ volume, missingCount: missing.length }, 'objects are missing from this store; requesting repair')
    await losses.reportAll(volume, missing)
    return missing.length
  }

  async #deleteUnreferenced(volume: VolumeId, wanted: NumberSet, orphanMs: number): Promise<void> {
    const { store, host, volumes } = this.#dependencies
    const { runtime } = host
    if (volumes.ofId(volume).mayHoldSetAside() || !(await this.isFullyReplicated(volume))) return
    let removedCount = 0
    for await (const name of store.names(volume)) {
      const key = `${volume}/${name.hash}`
      const { nowMs, wallMs } = runtime
      const seen = this.#unreferenced.get(key)
      // If the clock was set back, a newly uploaded object would look older than the recorded time.
      const isSetBack = seen && wallMs - seen.wallMs < nowMs - seen.nowMs - CLOCKS_APART_MS
      const since = seen && !isSetBack ? seen : { nowMs, wallMs }
      this.#unreferenced.delete(key)
      if (wanted.has(hashPrefixOf(name.hash))) continue
      const isOver = nowMs - since.nowMs >= orphanMs
      if (isOver && (await store.deleteOlder(name, { beforeMs: since.wallMs }))) removedCount++
      else if (this.#unreferenced.size < UNREFERENCED_COUNT_MAX)
        this.#unreferenced.set(key, isOver ? { nowMs, wallMs } : since)
    }
    if (removedCount > 0) host.log.info({ volume, removedCount }, 'deleted unreferenced objects')
  }

  /** Deletes all objects of a volume that is known to have been removed. Not finding it is no evidence of that. */
  async dropIfRemoved(volume: VolumeId): Promise<boolean> {
    const { store, host, witnesses } = this.#dependencies
    if (!(await this.isRemoved(volume))) return false
    // The branch's files must first be copied to recovered files.
    if (this.#dependencies.volumes.ofId(volume).hasBranch) return false
    for await (const name of store.names(volume)) await store.delete(name)
    host.log.info({ volume }, 'deleted the remaining objects of a removed volume')
    await witnesses?.forget(volume)
    return true
  }

  /**
   * Reports whether a volume has been purged or, with `orTrashed`, removed. Asks its catalog. If that is silent or has
   * been replaced, asks its last known replicas for a tombstone.
   */
  async isRemoved(volume: VolumeId, { orTrashed = false } = {}): Promise<boolean> {
    const { volumes, witnesses } = this.#dependencies
    if (await witnesses?.hasSeenRemoval(volume)) return true
    try {
      const fate = await volumes.ofId(volume).query('fate', { type: 'fate', id: volume })
      if (fate.isRemoved || fate.trashed) return fate.isRemoved || orTrashed
      if (await this.#isCurrent(volume)) return false
    } catch (thrown) {
      if (await witnesses?.confirmRemoval(volume)) return true
      throw thrown
    }
    return witnesses?.confirmRemoval(volume) ?? false
  }

  /** Reports whether the volume still has its name, and if so records its catalog's replicas. */
  async #isCurrent(volume: VolumeId): Promise<boolean> {
    const { volumes, witnesses, store } = this.#dependencies
    const { id, signers } = await volumes.ofId(volume).query('signers', { type: 'signers' })
    if (id !== volume) return false
    if ((await store.volumes()).includes(volume)) await witnesses?.remember(volume, signers)
    return true
  }

  /** Reports whether this store has an object that the catalog does not list for it. */
  async hasUnreferenced(volume: VolumeId): Promise<boolean> {
    const wanted = await this.#listExpected(volume)
    for await (const { hash } of this.#dependencies.store.names(volume))
      if (!wanted.has(hashPrefixOf(hash))) return true
    return false
  }

  /** Reports whether a recent health report shows the volume as fully replicated. Sleeping stores count. */
  async isFullyReplicated(volume: VolumeId): Promise<boolean> {
    const catalog = this.#dependencies.volumes.ofId(volume)
    const [{ id, copiesCount }, { health }] = await Promise.all([
      catalog.query('volume', { type: 'volume' }),
      catalog.query('health', { type: 'health' }),
    ])
    const { wallMs } = this.#dependencies.host.runtime
    const isKnown = id === volume && health !== undefined && wallMs - health.atMs < HEALTH_MS_MAX
    return isKnown && countDegraded(health, copiesCount) === 0
  }

  /** Returns the hash prefixes of the objects that the catalog expects on this node. */
  async #listExpected(volume: VolumeId, onPage?: (hashes: readonly string[]) => Promise<unknown>): Promise<NumberSet> {
    const catalog = this.#dependencies.volumes.ofId(volume)
    const { runtime } = this.#dependencies.host
    const untilMs = runtime.nowMs + READ_MS_MAX
    const wanted = new NumberSet()
    for (let from: string | undefined = ''; from !== undefined;) {
      const { hashes, next }: ReplyOf<'held'> = await catalog.query('held', { type: 'held', from })
      for (const hash of hashes) wanted.add(hashPrefixOf(hash))
      await onPage?.(hashes)
      if (runtime.nowMs > untilMs) throw new Error('timed out scanning the catalog')
      from = next
    }
    return wanted
  }
}
