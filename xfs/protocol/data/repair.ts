import { asRoostError, BoundedMap, zoneOf, type PeerId } from '../../../overlay/index.ts'
import { COPIES_COUNT_MAX, REPLACED_COUNT_MAX, type Catalog, type Health, type IsCopyLost } from '../catalog/index.ts'
import type { VolumeId } from '../objects.ts'
import { rankStores, type StoreOffer } from '../placement.ts'
import type { DataHost } from './data-host.ts'
import { findDrainingStores } from './draining.ts'
import { LossReports } from './losses.ts'
import { fetchFromAny, type Objects } from './objects.ts'
import { isFullError, putWhenFreed } from './reclaimer.ts'
import { RepairRates } from './repair-rates.ts'
import type { Stores } from './stores.ts'
import { Survey, type ObjectStatus } from './survey.ts'
import type { Volume } from './volume-client.ts'

/**
 * The concurrency and rate (half of 1 Gbit/s) of repair per volume. Higher values repair sooner but leave less for
 * users.
 */
const CONCURRENCY = 4
const BYTES_PER_MS_MAX = 62_500
const COPY_MS = 30_000
/** The fixed cost of copying an object, expressed as the bytes that could be sent in the same time. */
const COPY_EFFORT_BYTES = 262_144
/** How long a store that could free nothing is not asked again, and how many such stores are remembered. */
const EXHAUSTED = { restMs: 10 * 60_000, countMax: 1_024 } as const

export interface RepairDependencies {
  readonly host: Pick<DataHost, 'self' | 'nodes' | 'groups' | 'runtime' | 'log' | 'sleep' | 'trust'>
  readonly objects: Objects
  readonly stores: Stores
}

interface Round {
  readonly volume: Volume
  readonly id: VolumeId
  readonly catalog: Catalog
  readonly replicasKey: Uint8Array
  /** The stores that have a damaged object as part of another file, by hash. */
  readonly donors: Map<string, readonly PeerId[]>
  readonly survey: Survey
  /** The stores that may receive copies. */
  readonly stores: Stores
  readonly balance: readonly StoreOffer[] | undefined
  /** When the round started, in Unix milliseconds. */
  readonly fromMs: number
  /** The full stores and the maps of deleted files, once an object has had too few targets. */
  shortage?: Promise<{ readonly full: readonly PeerId[]; readonly deleted: ReadonlySet<number> }>
}

/** The replicas that remain to be created, and the stores that they replace. */
interface Work {
  count: number
  bytes: number
  readonly replaced: Set<PeerId>
}

/**
 * Scans a volume's objects, counts their replicas, and restores missing ones from a surviving replica. A replica is
 * only dropped when a new one replaces it. Repair runs on the catalog's leader. If two nodes briefly both act as
 * leader, some work is merely duplicated.
 */
export class Repair {
  readonly #dependencies: RepairDependencies
  readonly #healths = new Map<VolumeId, Health>()
  readonly #reports = new Map<VolumeId, LossReports>()
  readonly #exhaustedAtMs = new BoundedMap<PeerId, number>(EXHAUSTED.countMax)
  readonly #rates: RepairRates
  readonly #sinceMs: number

  constructor(dependencies: RepairDependencies) {
    this.#dependencies = dependencies
    this.#rates = new RepairRates(dependencies.host)
    this.#sinceMs = dependencies.host.runtime.nowMs
  }

  /** Records that a store has lost an object, which the next round will restore. Returns whether that is news. */
  damaged(volume: VolumeId, { store, hash }: { readonly store: PeerId; readonly hash: string }): boolean {
    return this.#reportsOf(volume).add(store, hash, this.#dependencies.host.runtime.nowMs)
  }

  /** Returns the test for a volume's lost copies, or undefined if none of its files can be damaged. */
  losses(volume: VolumeId): IsCopyLost | undefined {
    return this.#reportsOf(volume).isEmpty && !this.health(volume)?.damaged ? undefined : this.#isLostIn(volume)
  }

  /** Returns the result of the latest round, including its progress if it is still running. */
  health(volume: VolumeId): Health | undefined {
    return this.#healths.get(volume)
  }

  /** Runs one round. Returns false if any replicas were missing, even if they have now been restored. */
  async round(volume: Volume, catalog: Catalog): Promise<boolean> {
    const { host } = this.#dependencies
    const startMs = host.runtime.nowMs
    const round = await this.#begin(volume, catalog)
    if (!round) return true
    if (this.losses(round.id)) await this.#findGoodCopies(round)
    const work: Work = { count: 0, bytes: 0, replaced: new Set() }
    const found = await this.#pass(round, (status) => addToWork(work, status))
    const isComplete = work.count === 0
    const health = isComplete ? found : await this.#repairAll(round, found, work)
    this.#healths.set(round.id, health)
    const { repairedCount, failedCount } = health
    if (isComplete) this.#reportsOf(round.id).deleteOlder(startMs)
    else host.log.info({ volume: volume.name, repairedCount, failedCount }, 'repair round found missing replicas')
    if (round.balance) await volume.execute('done', { type: 'rebalanced', ...this.#sender })
    return isComplete
  }

  /** Prepares a round. Returns undefined if the volume has been removed. */
  async #begin(volume: Volume, catalog: Catalog): Promise<Round | undefined> {
    const { host } = this.#dependencies
    const stores = this.#dependencies.stores.matching(catalog.volume?.where)
    const fromMs = this.#sender.atMs
    // The cached capability may have been revoked since the last round.
    volume.invalidateCapability('write', host.self)
    await stores.renew()
    const peers = Array.from(catalog.rows.peers.entriesFrom(''), ([, peer]) => peer)
    const [drained, excluded, offers] = await Promise.all([
      findDrainingStores(host),
      stores.excluded(peers),
      stores.offers(),
    ])
    const draining = new Set([...drained, ...excluded])
    if (!catalog.volume) return undefined
    const { id, isUneven } = catalog.volume
    const balance = isUneven ? offers : undefined
    const isDamaged = this.#isLostIn(id)
    const retiring = host.groups.recovery?.retiring
    const hasAnchor = offers.some((one) => one.isAlwaysUp && !stores.isAvoided(one.id) && !retiring?.has(one.id))
    const survey = new Survey(host, catalog, {
      sinceMs: this.#sinceMs,
      draining,
      retiring,
      balance,
      hasAnchor,
      isDamaged,
    })
    return { volume, id, catalog, donors: new Map(), replicasKey: catalog.replicasKey, survey, stores, balance, fromMs }
  }

  /** Counts replicas. Calls `make` for each under-replicated object and includes the replicas that it creates. */
  async #pass(
    { catalog, survey, donors, fromMs }: Round,
    make: (status: ObjectStatus) => number | Promise<number>,
  ): Promise<Health> {
    const byCopies = Array.from({ length: COPIES_COUNT_MAX + 1 }, () => 0)
    const counts = { objectsCount: 0, bytes: 0, repairedCount: 0, failedCount: 0, leavingCount: 0 }
    const damagedMaps: number[] = []
    let retired: ReadonlySet<number> | undefined
    let [asleepCount, singleCount] = [0, 0]
    const work = async (slice: ObjectStatus[]): Promise<void> => {
      for (let one = slice.pop(); one !== undefined; one = slice.pop()) {
        if (one.isDamaged && !donors.has(one.hash)) {
          retired ??= catalog.maps.listDeleted()
          // Deleting or replacing a damaged file makes the volume healthy again.
          if (retired.has(one.place.map)) continue
          damagedMaps.push(one.place.map)
        }
        const madeCount = one.missingCount > 0 ? await make(one) : 0
        // New replicas replace lost ones first, and then those that have to move.
        const movedCount = Math.min(one.leaving.length, Math.max(0, madeCount - one.lost.length))
        byCopies[Math.min(one.available.length + madeCount - movedCount, COPIES_COUNT_MAX)]!++
        counts.objectsCount++
        if (one.isAsleep && madeCount === movedCount) asleepCount++
        if (one.isSingle && madeCount === movedCount) singleCount++
        counts.bytes += one.bytes
        counts.repairedCount += madeCount
        counts.failedCount += one.missingCount - madeCount
        // A draining store need not wait for a surplus replica, because that one is not replaced.
        counts.leavingCount += Math.min(one.leaving.length - movedCount, one.missingCount - madeCount)
      }
    }
    for (const slice of survey.slices()) {
      await Promise.all(Array.from({ length: CONCURRENCY }, () => work(slice)))
      await this.#dependencies.host.sleep(0)
    }
    return {
      fromMs,
      atMs: this.#sender.atMs,
      byCopies,
      ...counts,
      ...describeDamage(catalog, damagedMaps),
      ...(asleepCount > 0 && { asleepCount }),
      ...(singleCount > 0 && { singleCount }),
    }
  }

  /** Repairs all objects, and publishes the remaining work and a time estimate in the health report as it goes. */
  #repairAll(round: Round, found: Health, work: Work): Promise<Health> {
    const { runtime, sleep } = this.#dependencies.host
    const startMs = runtime.nowMs
    let [repairedCount, copiedBytes] = [0, 0]
    const publish = (): void => {
      const [leftCount, leftBytes] = [Math.max(0, work.count), Math.max(0, work.bytes)]
      const share = (leftBytes + leftCount * COPY_EFFORT_BYTES) / (copiedBytes + repairedCount * COPY_EFFORT_BYTES)
      const left = repairedCount > 0 && { leftMs: Math.ceil(share * (runtime.nowMs - startMs)) }
      const repairing = { leftCount, leftBytes, ...left, replaced: [...work.replaced] }
      this.#healths.set(round.id, { ...found, repairedCount, failedCount: 0, repairing })
    }
    publish()
    return this.#pass(round, async (status) => {
      const madeCount = await this.#repairObject(round, status)
      repairedCount += madeCount
      copiedBytes += madeCount * status.bytes
      work.count -= status.missingCount
      work.bytes -= status.missingCount * status.bytes
      publish()
      const aheadMs = startMs + copiedBytes / BYTES_PER_MS_MAX - runtime.nowMs
      if (aheadMs > 0) await sleep(aheadMs)
      return madeCount
    })
  }

  /** Creates an object's missing replicas, records each in the catalog, and returns how many it created. */
  async #repairObject(round: Round, status: ObjectStatus): Promise<number> {
    const { host, objects, stores } = this.#dependencies
    const { volume, id, replicasKey: key } = round
    const { hash, place, available, missingCount } = status
    const sources = status.isDamaged ? round.donors.get(hash) : available
    if (!sources) return 0
    const name = { volume: id, hash }
    const replaced = [...status.lost, ...status.leaving]
    // A replica that was reported as damaged may have been uploaded again since, and may be the only one.
    const doubted = status.lost.filter((store) => round.survey.isAvailable(store))
    let madeCount = 0
    try {
      const options = { capability: await volume.capability('write', host.self), timeoutMs: COPY_MS }
      let bytes: Uint8Array | undefined
      const targets = await this.#targetsFor(round, status)
      const full = await this.#fullTargetsFor(round, status, targets)
      for (const target of [...targets, ...full].slice(0, missingCount)) {
        const order = [...stores.sortHealthyFirst(this.#rates.sortUnlimitedFirst(sources)), ...doubted]
        if (!bytes && order[0]) await this.#rates.wait(order[0], status.bytes)
        bytes ??= await fetchFromAny(objects, order, name, options)
        await this.#rates.wait(target, status.bytes)
        const fence = volume.fence !== undefined && { fence: volume.fence }
        const put = objects.put.bind(objects, target, name, bytes, options)
        const patience = { sleep: host.sleep, isOver: () => !full.includes(target) }
        const copy = await putWhenFreed(put, patience).catch((thrown: unknown) => {
          if (full.includes(target) && isFullError(asRoostError(thrown)))
            this.#exhaustedAtMs.renew(target, host.runtime.nowMs)
          else stores.failed(target)
          throw thrown
        })
        this.#reportsOf(id).delete(target, hash)
        // If the target is the store that lost the object, it replaces its own entry.
        const [lost] = replaced.splice(Math.max(0, replaced.indexOf(target)), 1)
        await volume.execute('done', {
          type: 'add-copy',
          ...this.#sender,
          ...place,
          copy,
          ...fence,
          ...(lost && { lost, key }),
        })
        madeCount++
      }
    } catch (thrown) {
      host.log.debug({ volume: volume.name, hash, error: asRoostError(thrown) }, 'failed to create a replica')
    }
    return madeCount
  }

  async #targetsFor(
    { survey, stores, balance }: Round,
    { hash, available, leaving, needsAnchor }: ObjectStatus,
  ): Promise<PeerId[]> {
    const { host } = this.#dependencies
    const offers = (balance ?? (await stores.offers())).filter(
      ({ id }) => survey.isAvailable(id) && !available.includes(id) && !host.groups.recovery?.retiring.has(id),
    )
    const zones = available.filter((store) => !leaving.includes(store)).map((store) => zoneOf(host, store))
    const wanted = needsAnchor ? offers.filter(({ id, isAlwaysUp }) => isAlwaysUp && !stores.isAvoided(id)) : offers
    return stores.sortHealthyFirst(rankStores(hash, wanted, zones))
  }

  /** Returns the full stores that should give up trash for an object that is in use, and would otherwise lack a copy. */
  async #fullTargetsFor(round: Round, status: ObjectStatus, targets: readonly PeerId[]): Promise<PeerId[]> {
    const { host } = this.#dependencies
    const { survey, stores, catalog } = round
    const lackingCount = (catalog.volume?.copiesCount ?? 0) - status.available.length - targets.length
    if (lackingCount <= 0) return []
    round.shortage ??= stores.full().then((full) => ({ full, deleted: catalog.maps.listDeleted() }))
    const { full, deleted } = await round.shortage
    if (deleted.has(status.place.map)) return []
    const taken = [...status.available, ...targets]
    const mayFree = (store: PeerId): boolean =>
      host.runtime.nowMs - (this.#exhaustedAtMs.get(store) ?? -Infinity) > EXHAUSTED.restMs
    return full
      .filter((store) => survey.isAvailable(store) && !taken.includes(store) && mayFree(store))
      .filter((store) => !host.groups.recovery?.retiring.has(store))
      .slice(0, lackingCount)
  }

  /**
   * Looks for good copies of the damaged objects. Writing a file again, or mounting a disk again, brings them back to the
   * store that lost them or, as part of another file, to other stores.
   */
  async #findGoodCopies({ volume, id, survey, donors }: Round): Promise<void> {
    const { host, objects } = this.#dependencies
    const damaged = new Map<string, Set<PeerId>>()
    for (const slice of survey.slices()) {
      for (const { hash, lost, isDamaged } of slice)
        if (isDamaged) damaged.set(hash, new Set([...(damaged.get(hash) ?? []), ...lost]))
      await host.sleep(0)
    }
    if (damaged.size === 0) return
    const silent = new Set<PeerId>()
    for (const [hash, stores] of damaged)
      for (const store of [...stores].filter((one) => survey.isAvailable(one) && !silent.has(one)))
        try {
          const capability = await volume.capability('write', host.self)
          await objects.get(store, { volume: id, hash }, { capability, timeoutMs: COPY_MS })
          this.#reportsOf(id).delete(store, hash)
        } catch (thrown) {
          if (asRoostError(thrown).code === 'CALL_TIMEOUT') silent.add(store)
        }
    for (const slice of survey.slices()) {
      for (const { hash, available } of slice)
        if (available.length > 0 && damaged.has(hash)) donors.set(hash, available)
      await host.sleep(0)
    }
  }

  #isLostIn(volume: VolumeId): IsCopyLost {
    const [reports, { trust, nodes }] = [this.#reportsOf(volume), this.#dependencies.host]
    return (store, hash) =>
      reports.has(store, hash) || (nodes.get(store)?.state !== 'alive' && trust.isNodeRemoved?.(store) === true)
  }

  #reportsOf(volume: VolumeId): LossReports {
    const reports = this.#reports.get(volume) ?? new LossReports()
    this.#reports.set(volume, reports)
    return reports
  }

  get #sender(): { readonly by: PeerId; readonly atMs: number } {
    const { self, runtime } = this.#dependencies.host
    return { by: self, atMs: Math.floor(runtime.wallMs) }
  }
}

/** Counts the damaged files, given the map of each damaged object. */
function describeDamage({ rows }: Catalog, maps: readonly number[]): Pick<Health, 'damaged'> {
  if (maps.length === 0) return {}
  const distinct = new Set<number | undefined>(maps)
  const damaged = { objectsCount: maps.length, filesCount: 0, snapshotFilesCount: 0 }
  for (const [, { map }] of rows.inodes.entriesFrom('')) if (distinct.has(map)) damaged.filesCount++
  for (const [, map] of rows.kept.entriesFrom('')) if (distinct.has(map)) damaged.snapshotFilesCount++
  return damaged.filesCount + damaged.snapshotFilesCount > 0 ? { damaged } : {}
}

/** Adds an object's missing replicas to the pending work without creating any. */
function addToWork(work: Work, { missingCount, bytes, lost, leaving }: ObjectStatus): 0 {
  work.count += missingCount
  work.bytes += missingCount * bytes
  for (const store of [...lost, ...leaving]) if (work.replaced.size < REPLACED_COUNT_MAX) work.replaced.add(store)
  return 0
}
