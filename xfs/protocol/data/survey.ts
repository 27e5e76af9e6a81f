import type { PeerId } from '../../../overlay/index.ts'
import type { Catalog, Extent, ExtentPlace } from '../catalog/index.ts'
import { placesFor, type StoreOffer } from '../placement.ts'
import type { DataHost } from './data-host.ts'
import { STORES_COUNT_MAX } from './stores.ts'

/** How long a store may be away before what it has is copied elsewhere: longer than a restart. */
const LOST_MS = 15 * 60_000
/** Extents that are looked at in one go, before others have their turn on this node. */
const SLICE_COUNT = 1_000

/** An object of a file, who has it, and what it lacks. */
export interface Standing {
  readonly hash: string
  readonly bytes: number
  readonly place: ExtentPlace
  /** Those that can be asked now. */
  readonly there: readonly PeerId[]
  /** Those that have lost it, or are away for good as far as one can tell. */
  readonly lost: readonly PeerId[]
  /** Those that are there, and are to give it up. */
  readonly leaving: readonly PeerId[]
  /** How many copies are to be made. */
  readonly missingCount: number
}

export interface SurveyOptions {
  /** Since when this node has been there to see who is away. */
  readonly sinceMs: number
  /** Stores that are to be emptied. */
  readonly emptied: ReadonlySet<PeerId>
  /** Where a volume is rebalanced: objects are to lie as if they were written now, to these. */
  readonly balance: readonly StoreOffer[] | undefined
  isDamaged(store: PeerId, hash: string): boolean
}

/** How the objects of a volume stand. It looks, and changes nothing. */
export class Survey {
  readonly #host: Pick<DataHost, 'self' | 'nodes' | 'runtime'>
  readonly #catalog: Catalog
  readonly #options: SurveyOptions

  constructor(host: Pick<DataHost, 'self' | 'nodes' | 'runtime'>, catalog: Catalog, options: SurveyOptions) {
    this.#host = host
    this.#catalog = catalog
    this.#options = options
  }

  /** All of them, some at a time; the catalog may change in between. */
  *slices(): Generator<Standing[], void> {
    for (let last = ''; this.#catalog.volume;) {
      const slice: Standing[] = []
      for (const { key, place, extent } of this.#catalog.maps.extentsFrom(`${last}!`)) {
        // Not in the middle of a block.
        if (slice.length >= SLICE_COUNT && key !== last) break
        last = key
        slice.push(this.#standingOf(place, extent))
      }
      const isLast = slice.length < SLICE_COUNT
      yield slice
      if (isLast) return
    }
  }

  isThere(store: PeerId): boolean {
    const { self, nodes } = this.#host
    const state = nodes.get(store)?.state
    return store === self || state === 'alive' || state === 'suspect'
  }

  #standingOf(place: ExtentPlace, { hash, bytes, stores: numbers }: Extent): Standing {
    const { copiesCount, quorumCount } = this.#catalog.volume!
    const { emptied, isDamaged } = this.#options
    const stores = numbers.map((store) => this.#catalog.peerOf(store))
    const there = stores.filter((store) => this.isThere(store) && !isDamaged(store, hash))
    const graceMs = there.length < quorumCount ? 0 : LOST_MS
    const lost = stores.filter((store) => isDamaged(store, hash) || this.#isAway(store, graceMs))
    // More copies than that somebody has wanted where they are.
    const mayMove = there.length === stores.length && stores.length === copiesCount
    const misplaced = mayMove ? this.#misplaced(hash, place, there) : []
    const leaving = there.filter((store) => emptied.has(store) || misplaced.includes(store))
    const lackingCount = copiesCount - (stores.length - lost.length - leaving.length)
    // No copy that can be read goes for one that is only expected back.
    const movingCount = Math.min(leaving.length, copiesCount - (there.length - leaving.length))
    const missingCount = Math.max(0, lackingCount, movingCount)
    return { hash, bytes, place, there, lost, leaving, missingCount }
  }

  #misplaced(hash: string, { map }: ExtentPlace, stores: readonly PeerId[]): readonly PeerId[] {
    const { balance = [] } = this.#options
    if (balance.length < stores.length || this.#catalog.isPinned(map)) return []
    const best = placesFor(hash, balance).slice(0, stores.length)
    // Who offers nothing is full; but in a large grid he may just not have been asked.
    const isJudged = (store: PeerId): boolean =>
      balance.length < STORES_COUNT_MAX || balance.some(({ id }) => id === store)
    return stores.filter((store) => !best.includes(store) && isJudged(store))
  }

  #isAway(store: PeerId, forMs: number): boolean {
    if (this.isThere(store)) return false
    const { nodes, runtime } = this.#host
    const { state, sinceMs = this.#options.sinceMs } = nodes.get(store) ?? {}
    return state === 'left' || runtime.nowMs - sinceMs >= forMs
  }
}
