import { availabilityOf, type PeerId } from '../../../overlay/index.ts'
import type { Catalog, Extent, ExtentPosition } from '../catalog/index.ts'
import { rankStores, type StoreOffer } from '../placement.ts'
import type { DataHost } from './data-host.ts'
import { STORES_COUNT_MAX } from './stores.ts'

/** How long a store may be down before its objects are re-replicated. This allows for a restart. */
const LOST_MS = 15 * 60_000
/** How long a machine that is expected to sleep may be down instead. This allows for a long weekend. */
const ASLEEP_MS = 4 * 24 * 3_600_000
/** The number of extents scanned before yielding to other work. */
const SLICE_COUNT = 1_000

/** The replication status of one object. */
export interface ObjectStatus {
  readonly hash: string
  readonly bytes: number
  readonly place: ExtentPosition
  /** The stores that can serve the object now. */
  readonly available: readonly PeerId[]
  /** The stores that have lost the object or are presumed permanently down. */
  readonly lost: readonly PeerId[]
  /** The live stores from which the object has to be moved. */
  readonly leaving: readonly PeerId[]
  /** Whether every copy is gone, as opposed to on a machine that is down. */
  readonly isDamaged: boolean
  /** Whether the object lacks live copies only because some of its stores are asleep. */
  readonly isAsleep: boolean
  /** Whether a copy should move to a store that is always up, and nothing else is wrong. */
  readonly needsAnchor: boolean
  /** Whether the object has only ever reached one store, and should have more. */
  readonly isSingle: boolean
  /** The number of replicas to create. */
  readonly missingCount: number
}

export interface SurveyOptions {
  /** When this node started observing the others. An unknown store counts as down since then. */
  readonly sinceMs: number
  /** The stores that are draining, or that the volume's `where` excludes. */
  readonly draining: ReadonlySet<PeerId>
  /** The stores that are being retired. They count as draining while they are up, and as lost once they are down. */
  readonly retiring?: ReadonlySet<PeerId> | undefined
  /** Set during rebalancing: objects should be placed as if they were written to these stores now. */
  readonly balance: readonly StoreOffer[] | undefined
  /** Whether a store that is always up has room. */
  readonly hasAnchor?: boolean
  isDamaged(store: PeerId, hash: string): boolean
}

/** A read-only scan of the replication status of a volume's objects. */
export class Survey {
  readonly #host: Pick<DataHost, 'self' | 'nodes' | 'runtime'>
  readonly #catalog: Catalog
  readonly #options: SurveyOptions
  /** The maps in the trash that keep only as many copies as they have. */
  readonly #thinned: ReadonlySet<number>

  constructor(host: Pick<DataHost, 'self' | 'nodes' | 'runtime'>, catalog: Catalog, options: SurveyOptions) {
    this.#host = host
    this.#catalog = catalog
    this.#options = options
    this.#thinned = catalog.maps.listThinned()
  }

  /** Yields all objects in batches, apart from thinned trash that needs no repair. The catalog may change between batches. */
  *slices(): Generator<ObjectStatus[], void> {
    for (let last = ''; this.#catalog.volume;) {
      const slice: ObjectStatus[] = []
      for (const { key, place, extent } of this.#catalog.maps.extentsFrom(`${last}!`)) {
        // End a batch only at a block boundary.
        if (slice.length >= SLICE_COUNT && key !== last) break
        last = key
        const status = this.#statusOf(place, extent)
        if (status.missingCount > 0 || !this.#thinned.has(place.map)) slice.push(status)
      }
      const isLast = slice.length < SLICE_COUNT
      yield slice
      if (isLast) return
    }
  }

  isAvailable(store: PeerId): boolean {
    const { self, nodes } = this.#host
    const state = nodes.get(store)?.state
    return store === self || state === 'alive' || state === 'suspect'
  }

  #statusOf(place: ExtentPosition, { hash, bytes, stores: numbers }: Extent): ObjectStatus {
    const { copiesCount: wantedCount, quorumCount } = this.#catalog.volume!
    const copiesCount = this.#thinned.has(place.map) ? Math.min(wantedCount, numbers.length) : wantedCount
    const { draining, retiring, isDamaged } = this.#options
    const stores = numbers.map((store) => this.#catalog.peerOf(store))
    const available = stores.filter((store) => this.isAvailable(store) && !isDamaged(store, hash))
    const graceMs = available.length < quorumCount ? 0 : LOST_MS
    const asleep = stores.filter((store) => this.#isAsleep(store) && !retiring?.has(store) && !isDamaged(store, hash))
    const lost = stores.filter(
      (store) =>
        isDamaged(store, hash) || (!asleep.includes(store) && this.#isAway(store, retiring?.has(store) ? 0 : graceMs)),
    )
    // Extra replicas were placed deliberately, so such objects are not moved.
    const mayMove = available.length === stores.length && stores.length === copiesCount
    const misplaced = mayMove ? this.#misplaced(hash, place, available) : []
    const leaving = available.filter(
      (store) => draining.has(store) || retiring?.has(store) || misplaced.includes(store),
    )
    const shortfall = copiesCount - (stores.length - lost.length - leaving.length)
    // Do not drop a readable replica on the strength of one that is only expected to come back.
    const movingCount = Math.min(leaving.length, copiesCount - (available.length - leaving.length))
    const missingCount = Math.max(0, shortfall, movingCount)
    const isAsleep = available.length < copiesCount && available.length + asleep.length >= copiesCount
    const needsAnchor = missingCount === 0 && available.length > 0 && this.#lacksAnchor(place, stores)
    const isSingle = stores.length === 1 && copiesCount > 1
    const status = {
      hash,
      bytes,
      place,
      available,
      lost,
      leaving,
      missingCount,
      isAsleep,
      isSingle,
      needsAnchor,
      isDamaged: stores.every((store) => isDamaged(store, hash)),
    }
    return needsAnchor ? { ...status, leaving: available.slice(-1), missingCount: 1 } : status
  }

  #lacksAnchor({ map }: ExtentPosition, stores: readonly PeerId[]): boolean {
    if (!this.#options.hasAnchor || this.#thinned.has(map) || this.#catalog.isPinned(map)) return false
    // An unknown store may be one that is always up.
    return stores.every((store) => {
      const node = this.#host.nodes.get(store)
      return node !== undefined && availabilityOf(node)?.kind !== 'always'
    })
  }

  #isAsleep(store: PeerId): boolean {
    const { nodes, runtime } = this.#host
    const node = this.isAvailable(store) ? undefined : nodes.get(store)
    return node !== undefined && availabilityOf(node)?.kind === 'sometimes' && runtime.nowMs - node.sinceMs < ASLEEP_MS
  }

  #misplaced(hash: string, { map }: ExtentPosition, stores: readonly PeerId[]): readonly PeerId[] {
    const { balance = [] } = this.#options
    if (balance.length < stores.length || this.#catalog.isPinned(map)) return []
    const best = rankStores(hash, balance).slice(0, stores.length)
    // A store without an offer is full, except in a large grid, where it may simply not be among the candidates.
    const wasConsidered = (store: PeerId): boolean =>
      balance.length < STORES_COUNT_MAX || balance.some(({ id }) => id === store)
    return stores.filter((store) => !best.includes(store) && wasConsidered(store))
  }

  #isAway(store: PeerId, forMs: number): boolean {
    if (this.isAvailable(store)) return false
    const { nodes, runtime } = this.#host
    const { state, protocol, sinceMs = this.#options.sinceMs } = nodes.get(store) ?? {}
    return (state === 'left' && protocol === undefined) || runtime.nowMs - sinceMs >= forMs
  }
}
