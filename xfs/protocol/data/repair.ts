import { asRoostError, type PeerId } from '../../../overlay/index.ts'
import { COPIES_COUNT_MAX, REPLACED_COUNT_MAX, type Catalog, type Health } from '../catalog/index.ts'
import type { VolumeId } from '../objects.ts'
import { placesFor, type StoreOffer } from '../placement.ts'
import type { DataHost } from './data-host.ts'
import { leavingStores } from './leaving.ts'
import { firstCopy, type Objects } from './objects.ts'
import { zoneOf, type Stores } from './stores.ts'
import { Survey, type Standing } from './survey.ts'
import type { Volume } from './volumes.ts'

/** Copies of one volume that are made at once, and how fast: half of a gigabit line. More restore it sooner, and leave less for those who use it. */
const AT_ONCE_COUNT = 4
const BYTES_PER_MS_MAX = 62_500
const COPY_MS = 30_000
/** What it takes to make any copy, in bytes that take as long. */
const COPY_EFFORT_BYTES = 262_144
/** Damaged copies of a volume that are remembered; others are told again when they are found the next time. */
const DAMAGED_COUNT_MAX = 10_000

export interface RepairDependencies {
  readonly host: Pick<DataHost, 'self' | 'nodes' | 'runtime' | 'log' | 'sleep'>
  readonly objects: Objects
  readonly stores: Stores
}

interface Round {
  readonly volume: Volume
  readonly id: VolumeId
  readonly keepersKey: Uint8Array
  readonly survey: Survey
  readonly balance: readonly StoreOffer[] | undefined
  /** Unix time at its beginning. */
  readonly fromMs: number
}

/** Copies that are to be made, and whose place they take. */
interface Work {
  count: number
  bytes: number
  readonly replaced: Set<PeerId>
}

/**
 * Goes through all objects of a volume, counts their copies, and makes those that are missing from one that is there: none is given up but for a new one. It is
 * for the node that leads the volume's catalog, so that one does it at a time; where two believe that for a moment they do some of it twice.
 */
export class Repair {
  readonly #dependencies: RepairDependencies
  readonly #healths = new Map<VolumeId, Health>()
  /** When it was told last, by `store hash`. */
  readonly #damaged = new Map<VolumeId, Map<string, number>>()
  readonly #sinceMs: number

  constructor(dependencies: RepairDependencies) {
    this.#dependencies = dependencies
    this.#sinceMs = dependencies.host.runtime.nowMs
  }

  /** A store has lost an object, which the next round will make up for. */
  damaged(volume: VolumeId, { store, hash }: { readonly store: PeerId; readonly hash: string }): void {
    const damaged = this.#damagedIn(volume)
    if (damaged.size < DAMAGED_COUNT_MAX) damaged.set(`${store} ${hash}`, this.#dependencies.host.runtime.nowMs)
  }

  /** As the last round found it, with how far that is where it still makes copies. */
  health(volume: VolumeId): Health | undefined {
    return this.#healths.get(volume)
  }

  /** False where copies were missing, be it that they have been made. */
  async round(volume: Volume, catalog: Catalog): Promise<boolean> {
    const { host } = this.#dependencies
    const startMs = host.runtime.nowMs
    const round = await this.#begin(volume, catalog)
    if (!round) return true
    const work: Work = { count: 0, bytes: 0, replaced: new Set() }
    const found = await this.#pass(round, (standing) => note(work, standing))
    const isComplete = work.count === 0
    const health = isComplete ? found : await this.#mendAll(round, found, work)
    this.#healths.set(round.id, health)
    const { repairedCount, failedCount } = health
    if (isComplete) this.#forgetDamaged(round.id, startMs)
    else host.log.info({ volume: volume.name, repairedCount, failedCount }, 'copies of files were missing')
    if (round.balance) await volume.tell('done', { type: 'rebalanced', ...this.#said })
    return isComplete
  }

  /** Undefined where the volume has been removed. */
  async #begin(volume: Volume, catalog: Catalog): Promise<Round | undefined> {
    const { stores, host } = this.#dependencies
    const fromMs = this.#said.atMs
    // It may have been revoked since the last round.
    volume.doubtCapability('write', host.self)
    await stores.renew()
    const [emptied, offers] = await Promise.all([leavingStores(host), stores.offers()])
    if (!catalog.volume) return undefined
    const { id, isUneven } = catalog.volume
    const balance = isUneven ? offers : undefined
    const isDamaged = (store: PeerId, hash: string): boolean => this.#damagedIn(id).has(`${store} ${hash}`)
    const survey = new Survey(host, catalog, { sinceMs: this.#sinceMs, emptied, balance, isDamaged })
    return { volume, id, keepersKey: catalog.keepersKey, survey, balance, fromMs }
  }

  /** Counts copies, with those that `make` says that it has made of what lacks some. */
  async #pass({ survey, fromMs }: Round, make: (standing: Standing) => number | Promise<number>): Promise<Health> {
    const byCopies = Array.from({ length: COPIES_COUNT_MAX + 1 }, () => 0)
    const counts = { objectsCount: 0, bytes: 0, repairedCount: 0, failedCount: 0, leavingCount: 0 }
    const work = async (slice: Standing[]): Promise<void> => {
      for (let one = slice.pop(); one !== undefined; one = slice.pop()) {
        const madeCount = one.missingCount > 0 ? await make(one) : 0
        // New copies take the place of those that are lost, and then of those that leave.
        const movedCount = Math.min(one.leaving.length, Math.max(0, madeCount - one.lost.length))
        byCopies[Math.min(one.there.length + madeCount - movedCount, COPIES_COUNT_MAX)]!++
        counts.objectsCount++
        counts.bytes += one.bytes
        counts.repairedCount += madeCount
        counts.failedCount += one.missingCount - madeCount
        // No store waits for a copy without which there are enough: none is made in its place.
        counts.leavingCount += Math.min(one.leaving.length - movedCount, one.missingCount - madeCount)
      }
    }
    for (const slice of survey.slices()) {
      await Promise.all(Array.from({ length: AT_ONCE_COUNT }, () => work(slice)))
      await this.#dependencies.host.sleep(0)
    }
    return { fromMs, atMs: this.#said.atMs, byCopies, ...counts }
  }

  /** Meanwhile the volume's health says what is left, and how long that takes at the pace so far. */
  #mendAll(round: Round, found: Health, work: Work): Promise<Health> {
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
    return this.#pass(round, async (standing) => {
      const madeCount = await this.#mend(round, standing)
      repairedCount += madeCount
      copiedBytes += madeCount * standing.bytes
      work.count -= standing.missingCount
      work.bytes -= standing.missingCount * standing.bytes
      publish()
      const aheadMs = startMs + copiedBytes / BYTES_PER_MS_MAX - runtime.nowMs
      if (aheadMs > 0) await sleep(aheadMs)
      return madeCount
    })
  }

  /** Makes the copies that are missing, says so of each to the catalog, and gives how many they are. */
  async #mend(round: Round, standing: Standing): Promise<number> {
    const { host, objects, stores } = this.#dependencies
    const { volume, id, keepersKey: key } = round
    const { hash, place, there, missingCount } = standing
    const name = { volume: id, hash }
    const replaced = [...standing.lost, ...standing.leaving]
    // What was damaged may have been put again since, and be the only copy.
    const doubted = standing.lost.filter((store) => round.survey.isThere(store))
    let madeCount = 0
    try {
      const options = { capability: await volume.capability('write', host.self), timeoutMs: COPY_MS }
      let bytes: Uint8Array | undefined
      for (const target of (await this.#targetsFor(round, standing)).slice(0, missingCount)) {
        bytes ??= await firstCopy(objects, [...stores.goodFirst(there), ...doubted], name, options)
        const copy = await objects.put(target, name, bytes, options).catch((thrown: unknown) => {
          stores.failed(target)
          throw thrown
        })
        this.#damagedIn(id).delete(`${target} ${hash}`)
        // A store that is given back what it had lost takes its own place.
        const [lost] = replaced.splice(Math.max(0, replaced.indexOf(target)), 1)
        await volume.tell('done', { type: 'add-copy', ...this.#said, ...place, copy, ...(lost && { lost, key }) })
        madeCount++
      }
    } catch (thrown) {
      host.log.debug({ volume: volume.name, hash, error: asRoostError(thrown) }, 'a copy could not be made')
    }
    return madeCount
  }

  async #targetsFor({ survey, balance }: Round, { hash, there, leaving }: Standing): Promise<PeerId[]> {
    const { stores, host } = this.#dependencies
    const offers = (balance ?? (await stores.offers())).filter(({ id }) => survey.isThere(id) && !there.includes(id))
    const zones = there.filter((store) => !leaving.includes(store)).map((store) => zoneOf(host, store))
    return stores.goodFirst(placesFor(hash, offers, zones))
  }

  /** What was told before a round that found all well has been made up for. */
  #forgetDamaged(volume: VolumeId, beforeMs: number): void {
    const damaged = this.#damagedIn(volume)
    for (const [copy, toldMs] of damaged) if (toldMs < beforeMs) damaged.delete(copy)
  }

  #damagedIn(volume: VolumeId): Map<string, number> {
    if (!this.#damaged.has(volume)) this.#damaged.set(volume, new Map())
    return this.#damaged.get(volume)!
  }

  get #said(): { readonly by: PeerId; readonly atMs: number } {
    const { self, runtime } = this.#dependencies.host
    return { by: self, atMs: Math.floor(runtime.wallMs) }
  }
}

/** Adds what an object lacks to the work, and makes no copy. */
function note(work: Work, { missingCount, bytes, lost, leaving }: Standing): 0 {
  work.count += missingCount
  work.bytes += missingCount * bytes
  for (const store of [...lost, ...leaving]) if (work.replaced.size < REPLACED_COUNT_MAX) work.replaced.add(store)
  return 0
}
