import { asRoostError, type PeerId } from '../../../overlay/index.ts'
import { COPIES_COUNT_MAX, type Catalog, type ExtentPlace, type Health } from '../catalog/index.ts'
import type { VolumeId } from '../objects.ts'
import { placesFor } from '../placement.ts'
import type { DataHost } from './data-host.ts'
import { leavingStores } from './leaving.ts'
import { firstCopy, type Objects } from './objects.ts'
import type { Stores } from './stores.ts'
import type { Volume } from './volumes.ts'

/** How long a store may be away before what it has is copied elsewhere: longer than a restart. */
const LOST_MS = 15 * 60_000
/** Extents that are looked at in one go, before others have their turn on this node. */
const SLICE_COUNT = 1_000
/** Copies of one volume that are made at once: more restore it sooner, and leave less for those who use it. */
const AT_ONCE_COUNT = 4
const COPY_MS = 30_000
/** Damaged copies that are remembered; others are told again when they are found the next time. */
const DAMAGED_COUNT_MAX = 10_000

export interface RepairDependencies {
  readonly host: Pick<DataHost, 'self' | 'nodes' | 'surroundings' | 'log' | 'sleep'>
  readonly objects: Objects
  readonly stores: Stores
}

/** An object of a file, and who has it. */
interface Kept {
  readonly hash: string
  readonly bytes: number
  readonly place: ExtentPlace
  /** Those that can be asked now. */
  readonly there: readonly PeerId[]
  /** Those that are away for good, as far as one can tell; at last those that are to be emptied. */
  readonly lost: readonly PeerId[]
  readonly leavingCount: number
  /** How many copies are to be made. */
  readonly missingCount: number
}

/**
 * Goes through all objects of a volume, counts their copies, and makes those that are missing from one that is there: nothing is ever taken away. It is
 * for the node that leads the volume's catalog, so that one does it at a time; where two believe that for a moment they do some of it twice.
 */
export class Repair {
  readonly #dependencies: RepairDependencies
  readonly #healths = new Map<VolumeId, Health>()
  readonly #damaged = new Set<string>()
  readonly #sinceMs: number

  constructor(dependencies: RepairDependencies) {
    this.#dependencies = dependencies
    this.#sinceMs = dependencies.host.surroundings.nowMs
  }

  /** A store has lost an object, which the next round will give back to it. */
  damaged(volume: VolumeId, { store, hash }: { readonly store: PeerId; readonly hash: string }): void {
    if (this.#damaged.size < DAMAGED_COUNT_MAX) this.#damaged.add(`${volume} ${store} ${hash}`)
  }

  /** As the last round found it. */
  health(volume: VolumeId): Health | undefined {
    return this.#healths.get(volume)
  }

  /** False where copies were missing, be it that they have been made. */
  async round(volume: Volume, catalog: Catalog): Promise<boolean> {
    const { stores, host } = this.#dependencies
    const fromMs = Math.floor(host.surroundings.wallMs)
    await stores.renew()
    const leaving = await leavingStores(host)
    const byCopies = Array.from({ length: COPIES_COUNT_MAX + 1 }, () => 0)
    let [bytes, repairedCount, failedCount, leavingCount] = [0, 0, 0, 0]
    for (let from: string | undefined = ''; from !== undefined && catalog.volume;) {
      const slice = this.#slice(catalog, from, leaving)
      const worker = async (): Promise<void> => {
        for (let kept = slice.objects.pop(); kept !== undefined; kept = slice.objects.pop()) {
          const madeCount = kept.missingCount > 0 ? await this.#mend(volume, catalog.keepersKey, kept) : 0
          // New copies take the place of those that are lost, and then of those that leave.
          const movedCount = Math.max(0, Math.min(madeCount, kept.lost.length) - (kept.lost.length - kept.leavingCount))
          leavingCount += kept.leavingCount - movedCount
          byCopies[Math.min(kept.there.length + madeCount - movedCount, COPIES_COUNT_MAX)]!++
          bytes += kept.bytes
          repairedCount += madeCount
          failedCount += kept.missingCount - madeCount
        }
      }
      await Promise.all(Array.from({ length: AT_ONCE_COUNT }, worker))
      await host.sleep(0)
      from = slice.next
    }
    const objectsCount = byCopies.reduce((sum, count) => sum + count, 0)
    const atMs = Math.floor(host.surroundings.wallMs)
    const counts = { objectsCount, bytes, byCopies, repairedCount, failedCount, leavingCount }
    // It may have been removed meanwhile.
    if (catalog.volume) this.#healths.set(catalog.volume.id, { fromMs, atMs, ...counts })
    if (repairedCount + failedCount > 0)
      host.log.info({ volume: volume.name, repairedCount, failedCount }, 'copies of files were missing')
    return repairedCount + failedCount === 0
  }

  /** Some objects, from a key of the catalog on, and where the next begin. */
  #slice(
    catalog: Catalog,
    from: string,
    leaving: ReadonlySet<PeerId>,
  ): { readonly objects: Kept[]; readonly next: string | undefined } {
    const { id, copiesCount, quorumCount } = catalog.volume!
    const objects: Kept[] = []
    let last = from
    for (const { key, place, extent } of catalog.maps.extentsFrom(from)) {
      // Not in the middle of a block.
      if (objects.length >= SLICE_COUNT && key !== last) return { objects, next: `${last}!` }
      last = key
      const stores = extent.stores.map((store) => catalog.peerOf(store))
      const damaged = stores.filter((store) => this.#damaged.has(`${id} ${store} ${extent.hash}`))
      const there = stores.filter((store) => this.#isThere(store) && !damaged.includes(store))
      const away = stores.filter((store) => this.#isLost(store, there.length < quorumCount ? 0 : LOST_MS))
      const emptied = there.filter((store) => leaving.has(store))
      const lost = [...new Set([...damaged, ...away]), ...emptied]
      const missingCount = Math.max(0, copiesCount - (stores.length - lost.length))
      objects.push({
        hash: extent.hash,
        bytes: extent.bytes,
        place,
        there,
        lost,
        leavingCount: emptied.length,
        missingCount,
      })
    }
    return { objects, next: undefined }
  }

  /** Makes the copies that are missing, says so of each to the catalog, and gives how many they are. */
  async #mend(volume: Volume, key: Uint8Array, { hash, place, there, lost, missingCount }: Kept): Promise<number> {
    const { host, objects, stores } = this.#dependencies
    const offers = (await stores.offers()).filter(({ id }) => this.#isThere(id) && !there.includes(id))
    const targets = stores.goodFirst(placesFor(hash, offers))
    let madeCount = 0
    try {
      const [{ id }, capability] = await Promise.all([volume.known(), volume.capability('write', host.self)])
      const name = { volume: id, hash }
      const options = { capability, timeoutMs: COPY_MS }
      let bytes: Uint8Array | undefined
      for (const target of targets.slice(0, missingCount)) {
        bytes ??= await firstCopy(objects, there, name, options)
        const copy = await objects.put(target, name, bytes, options)
        this.#damaged.delete(`${id} ${target} ${hash}`)
        const gone = lost[madeCount]
        const said = { by: host.self, atMs: Math.floor(host.surroundings.wallMs) }
        await volume.tell('done', {
          type: 'add-copy',
          ...said,
          ...place,
          copy,
          ...(gone !== undefined && { lost: gone, key }),
        })
        madeCount++
      }
    } catch (thrown) {
      host.log.debug({ volume: volume.name, hash, error: asRoostError(thrown) }, 'a copy could not be made')
    }
    return madeCount
  }

  #isThere(store: PeerId): boolean {
    const { self, nodes } = this.#dependencies.host
    const state = nodes.get(store)?.state
    return store === self || state === 'alive' || state === 'suspect'
  }

  /** Away for so long, as far as this node has been there to see it. */
  #isLost(store: PeerId, afterMs: number): boolean {
    if (this.#isThere(store)) return false
    const { nodes, surroundings } = this.#dependencies.host
    const sinceMs = nodes.get(store)?.sinceMs ?? this.#sinceMs
    return nodes.get(store)?.state === 'left' || surroundings.nowMs - sinceMs >= afterMs
  }
}
