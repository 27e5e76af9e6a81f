import type { PeerId } from '../../overlay/index.ts'

/** A node that has room for objects. */
export interface StoreOffer {
  readonly id: PeerId
  readonly freeBytes: number
  /** What is lost together: a room, a site. Stores without one are each a zone of their own. */
  readonly zone?: string
}

/**
 * Stores for an object, best first: all of them, so that whoever cannot take it is followed by the next. Each object has an order of its own, in
 * which a store comes early as often as it has room (rendezvous hashing: Thaler and Ravishankar, "Using Name-Based Mappings to Increase Hit
 * Rates", 1998; with weights: Schindelhauer and Schomaker, "Weighted Distributed Hash Tables", 2005). The first are of
 * other zones than each other, and than the `zones` of copies that are there already.
 */
export function placesFor(hash: string, stores: readonly StoreOffer[], zones: readonly string[] = []): PeerId[] {
  const ranked = stores
    .map((store) => ({ store, score: -store.freeBytes / Math.log(drawn(`${hash} ${store.id}`)) }))
    .sort((one, other) => other.score - one.score || (one.store.id < other.store.id ? -1 : 1))
  return zoneByZone(
    ranked.map(({ store }) => store),
    zones,
  )
}

/** Nodes in their order, but of two in one zone the second waits until each of the other zones has had its turn. `zones` have had one each time that they are named. */
export function zoneByZone(
  nodes: readonly { readonly id: PeerId; readonly zone?: string }[],
  zones: readonly string[],
): PeerId[] {
  const turns = new Map<string, number>()
  const turnOf = (zone: string): number => {
    const turn = turns.get(zone) ?? 0
    turns.set(zone, turn + 1)
    return turn
  }
  zones.forEach(turnOf)
  return nodes
    .map(({ id, zone = id }) => ({ id, turn: turnOf(zone) }))
    .sort((one, other) => one.turn - other.turn)
    .map(({ id }) => id)
}

/** The same for a piece of a file that is to lie on so many stores only, which its path draws; the others stand in for those that fail. */
export function stripedPlacesFor(
  hash: string,
  stores: readonly StoreOffer[],
  { path, count }: { readonly path: string; readonly count: number },
): PeerId[] {
  const ofFile = placesFor(path, stores)
  const stripe = stores.filter(({ id }) => ofFile.indexOf(id) < count)
  return [...placesFor(hash, stripe), ...ofFile.slice(count)]
}

/** A number between 0 and 1 that follows from a text: FNV-1a, stirred as MurmurHash3 does at its end. Nobody's safety rests on it. */
function drawn(text: string): number {
  let hash = 0x811c9dc5
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193)
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35)
  return (((hash ^ (hash >>> 16)) >>> 0) + 0.5) / 2 ** 32
}
