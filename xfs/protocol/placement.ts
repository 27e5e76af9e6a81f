import { zoneByZone, type PeerId } from '../../overlay/index.ts'

/** A store with free space. */
export interface StoreOffer {
  readonly id: PeerId
  readonly freeBytes: number
  /** The failure domain, such as a room or a site. A store without one counts as its own zone. */
  readonly zone?: string
  /** Whether the machine's availability is `always`. */
  readonly isAlwaysUp?: boolean
}

/**
 * Ranks all stores for an object, so that the next one can take over if a store fails. Each object gets its own order,
 * in which a store comes first with a probability proportional to its free space. The first stores are in different
 * zones from each other and from the existing replicas in `zones`.
 * The best store that is always up goes first, so that the object can be read while the others sleep.
 *
 * This is rendezvous hashing (Thaler and Ravishankar, "Using Name-Based Mappings to Increase Hit Rates", 1998) with
 * weights (Schindelhauer and Schomaker, "Weighted Distributed Hash Tables", 2005).
 */
export function rankStores(hash: string, stores: readonly StoreOffer[], zones: readonly string[] = []): PeerId[] {
  const ranked = stores
    .map((store) => ({ store, score: -store.freeBytes / Math.log(drawn(`${hash} ${store.id}`)) }))
    .sort((one, other) => other.score - one.score || (one.store.id < other.store.id ? -1 : 1))
  const anchor = ranked.findIndex(({ store }) => store.isAlwaysUp)
  if (anchor > 0) ranked.unshift(...ranked.splice(anchor, 1))
  return zoneByZone(
    ranked.map(({ store }) => store),
    zones,
  )
}

/**
 * Ranks stores for a chunk of a striped file. The path selects `count` preferred stores, and the rest are fallbacks.
 */
export function rankStripedStores(
  hash: string,
  stores: readonly StoreOffer[],
  { path, count }: { readonly path: string; readonly count: number },
): PeerId[] {
  const ofFile = rankStores(path, stores)
  const stripe = stores.filter(({ id }) => ofFile.indexOf(id) < count)
  return [...rankStores(hash, stripe), ...ofFile.slice(count)]
}

/** Moves the stores that hold the base of an append to the front. A store that is always up still comes first. */
export function preferHolders(
  ranked: readonly PeerId[],
  offers: readonly StoreOffer[],
  isHolder: (store: PeerId) => boolean,
): PeerId[] {
  const order = [...ranked.filter(isHolder), ...ranked]
  const first = order.find((store) => offers.some(({ id, isAlwaysUp }) => id === store && isAlwaysUp))
  return [...new Set(first === undefined ? order : [first, ...order])]
}

/**
 * Hashes a string to a number between 0 and 1, using FNV-1a with MurmurHash3's finaliser. Not for security purposes.
 */
function drawn(text: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (((hash ^ (hash >>> 16)) >>> 0) + 0.5) / 2 ** 32
}
