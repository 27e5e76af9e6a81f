import { asRoostError, utcMinuteText, runTask, type ReportFailure } from '../../../overlay/index.ts'
import { DELEGATION_MS, policyRequest, type Catalog } from '../catalog/index.ts'
import type { Copies } from './copies.ts'
import type { DataHost } from './data-host.ts'
import { maintainCatalogReplicas } from './catalog-replicas.ts'
import type { Repair } from './repair.ts'
import type { Stores } from './stores.ts'
import type { Volume } from './volume-client.ts'
import type { Volumes } from './volumes.ts'

/** How soon a volume is checked after this node becomes its leader, or after a node joins or fails. */
const SOON_MS = 2_000
/**
 * The interval between checks of a healthy volume. A large volume waits `REST_FACTOR` times the duration of a check.
 */
const CHECK_MS = 60_000
const REST_FACTOR = 20
/**
 * The interval after a round that found missing replicas. More may have been lost since, and waiting for nodes is
 * cheap.
 */
const RETRY_MS = 5_000
/** How late a scheduled snapshot can be. */
const SCHEDULE_MS = 5_000
/** How late a trashed volume can be purged. */
const PURGE_MS = 15_000
/** The interval between attempts at a snapshot while mounts return their delegations. */
const RECALL_MS = 250

export interface RepairLoopDependencies {
  readonly host: DataHost
  readonly volumes: Volumes
  readonly repair: Repair
  readonly copies: Copies
  readonly stores: Stores
}

/** The background loop that maintains the catalog replicas and object replicas of the volumes that this node leads. */
export class RepairLoop {
  readonly #dependencies: RepairLoopDependencies
  readonly #unwatch: () => void
  /** When each volume is next due, by name. A volume without an entry is due now. */
  #dueMs = new Map<string, number>()
  /** The catalogs whose last check failed. No round is a success while one of them waits for its retry. */
  readonly #failed = new WeakSet<Catalog>()
  #isStopped = false
  #retiringCount = 0

  constructor(dependencies: RepairLoopDependencies) {
    this.#dependencies = dependencies
    const states = new Map<string, string>()
    this.#unwatch = dependencies.host.nodes.watch(({ id, state }) => {
      if (states.get(id) !== state) this.checkSoon()
      states.set(id, state)
    })
    // One volume's failures must not slow down the others.
    const options = { keepsPace: true, isWanted: () => !this.#isStopped }
    const { host } = dependencies
    void runTask(host, { ...options, name: 'volume repair', intervalMs: SOON_MS }, (fail) =>
      this.#checkDueVolumes(fail),
    )
    void runTask(host, { ...options, name: 'removed volumes', intervalMs: PURGE_MS }, (fail) =>
      this.#checkTrashed(fail),
    )
    // Snapshots are a task of their own, because a repair round can take hours.
    void runTask(host, { ...options, name: 'scheduled snapshots', intervalMs: SCHEDULE_MS }, (fail) =>
      this.#makeDueSnapshots(fail),
    ).then(() => this.stop())
  }

  /** Makes all volumes due for a check. */
  checkSoon(): void {
    this.#dueMs = new Map()
  }

  stop(): void {
    this.#isStopped = true
    this.#unwatch()
  }

  /** Purges the trashed volumes whose time has passed. Until then their catalogs keep their replicas. */
  async #checkTrashed(fail: ReportFailure): Promise<void> {
    const { host, volumes, stores } = this.#dependencies
    for (const { volume, catalog } of volumes.ledWithTrashed())
      try {
        const atMs = Math.floor(host.runtime.wallMs)
        if (catalog.isPurgeDue(atMs)) await volume.execute('done', { type: 'tidy-volumes', by: host.self, atMs })
        if (!catalog.volume) await maintainCatalogReplicas({ host, placement: volumes.placement, stores }, volume)
      } catch (thrown) {
        fail(thrown, `volume ${volume.name}`)
      }
  }

  async #makeDueSnapshots(fail: ReportFailure): Promise<void> {
    for (const { volume, catalog } of this.#dependencies.volumes.led())
      await this.#makeDueSnapshot(volume, catalog).catch((thrown: unknown) => fail(thrown, `volume ${volume.name}`))
  }

  async #makeDueSnapshot(volume: Volume, catalog: Catalog): Promise<void> {
    const { self, runtime, sleep } = this.#dependencies.host
    const [atMs, untilMs] = [Math.floor(runtime.wallMs), runtime.nowMs + 2 * DELEGATION_MS]
    while (!this.#isStopped && catalog.isSnapshotDue(atMs) && runtime.nowMs < untilMs) {
      const name = snapshotNameAt(atMs)
      await volume.execute('done', { type: 'make-snapshot', by: self, atMs, name, isAutomatic: true })
      if (catalog.isSnapshotDue(atMs)) await sleep(RECALL_MS)
    }
  }

  async #checkDueVolumes(fail: ReportFailure): Promise<void | 'idle'> {
    const { runtime, groups } = this.#dependencies.host
    const retiringCount = groups.recovery?.retiring.size ?? 0
    if (retiringCount !== this.#retiringCount) this.checkSoon()
    this.#retiringCount = retiringCount
    const led = this.#dependencies.volumes.led()
    for (const name of this.#dueMs.keys()) if (!led.some(({ volume }) => volume.name === name)) this.#dueMs.delete(name)
    for (const { volume, catalog } of led) {
      const startMs = runtime.nowMs
      // A request during the check replaces the map, so the volume stays due.
      const dueMs = this.#dueMs
      if (this.#isStopped || startMs < (dueMs.get(volume.name) ?? 0)) continue
      this.#failed.delete(catalog)
      const restMs = await this.#checkVolume(volume, catalog, fail)
      dueMs.set(volume.name, runtime.nowMs + restMs)
    }
    if (led.some(({ catalog }) => this.#failed.has(catalog))) return 'idle'
  }

  /** Checks and repairs one volume, and returns the delay until its next check. */
  async #checkVolume(volume: Volume, catalog: Catalog, fail: ReportFailure): Promise<number> {
    const { host, repair, copies, volumes } = this.#dependencies
    const stores = this.#dependencies.stores.matching(catalog.volume?.where)
    try {
      // Move catalog replicas first, so that a node is safe to remove once the health report shows no objects on it.
      if (await maintainCatalogReplicas({ host, placement: volumes.placement, stores }, volume)) return 0
      await this.#grow(volume, catalog, stores)
      const lowered = catalog.volume?.lowered
      if (lowered && (await stores.offersFor(lowered.fromCount)).length >= lowered.fromCount)
        await volume.execute('done', { type: 'restore-quorum', by: host.self, atMs: Math.floor(host.runtime.wallMs) })
      if (catalog.hasGarbage) await this.#collectGarbage(volume)
      const startMs = host.runtime.nowMs
      const isComplete = await repair.round(volume, catalog)
      const tookMs = host.runtime.nowMs - startMs
      const { damaged, repairedCount } = (catalog.volume && repair.health(catalog.volume.id)) ?? {}
      // Damage stays until a user acts, so it must not keep the leader busy or hold up other files.
      const isStuck = damaged !== undefined && repairedCount === 0
      if ((isComplete || isStuck) && catalog.volume?.hasSurplus) await copies.trim(volume, catalog)
      const isWell = isComplete && !catalog.volume?.hasSurplus
      // A node's store can be found some time after the node has joined.
      if (isStuck || (isWell && this.#awaitsStores(catalog))) return Math.max(RETRY_MS, REST_FACTOR * tookMs)
      // Nothing can be repaired on one machine, and a node that returns makes the volume due.
      return isWell || !stores.mayHaveOthers([host.self])
        ? Math.max(CHECK_MS, REST_FACTOR * tookMs)
        : Math.max(RETRY_MS, tookMs)
    } catch (thrown) {
      this.#failed.add(catalog)
      fail(thrown, `volume ${volume.name}`)
      return RETRY_MS
    }
  }

  /** Gives a volume that was created in a small grid as many of its copies as there are stores now. */
  async #grow(volume: Volume, catalog: Catalog, stores: Stores): Promise<void> {
    const { host } = this.#dependencies
    const before = catalog.volume
    if (!before?.goal || before.copiesCount >= before.goal.copiesCount) return
    await stores.renew()
    const copiesCount = Math.min(before.goal.copiesCount, (await stores.offers()).length)
    if (copiesCount <= before.copiesCount) return
    try {
      const { owner } = catalog
      const grown = copiesCount === before.goal.copiesCount ? before.goal : { copiesCount }
      host.policy.authorize(policyRequest(owner, 'fs.make', { ...before, ...grown, owner }))
      await volume.execute('done', { type: 'grow', by: host.self, atMs: Math.floor(host.runtime.wallMs), copiesCount })
      host.log.info({ volume: volume.name, copiesCount }, 'raised the number of copies of a volume')
    } catch (thrown) {
      host.log.debug({ volume: volume.name, error: asRoostError(thrown) }, 'could not raise the number of copies')
    }
  }

  /** Reports whether a volume wants more copies and a node has just joined. */
  #awaitsStores({ volume }: Catalog): boolean {
    const { nodes, runtime, self } = this.#dependencies.host
    if (!volume?.goal || volume.copiesCount >= volume.goal.copiesCount) return false
    return nodes
      .list()
      .some(({ id, state, sinceMs }) => id !== self && state === 'alive' && runtime.nowMs - sinceMs < CHECK_MS)
  }

  /** Runs the catalog's garbage collection until no expired rows remain. */
  async #collectGarbage(volume: Volume): Promise<void> {
    const { self, runtime } = this.#dependencies.host
    for (let isAll = false; !isAll && !this.#isStopped;) {
      const sender = { by: self, atMs: Math.floor(runtime.wallMs) }
      isAll = (await volume.execute('tidied', { type: 'tidy', ...sender })).isAll
    }
  }
}

/** Returns a name such as `auto-2027-01-02T080003Z`. */
function snapshotNameAt(wallMs: number): string {
  const minute = utcMinuteText(wallMs)
  const seconds = String(Math.floor(wallMs / 1_000) % 60).padStart(2, '0')
  return `auto-${minute.slice(0, 10)}T${minute.slice(11, 16).replace(':', '')}${seconds}Z`
}
