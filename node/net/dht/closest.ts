import { BoundedMap, type PeerId } from '../../../overlay/index.ts'
import type { ClosestAmong } from '../base/index.ts'
import { positionOf, positionOfPeer } from './kad.ts'
import type { Lookups } from './lookup.ts'

/**
 * Finds the nodes closest to a key by the DHT's metric: the XOR of the SHA-256 hashes of the key and the peer id
 * (Maymounkov and Mazières, Kademlia, 2002, section 2). In a small grid a node knows every member and computes this
 * locally. In a large grid it knows only a few hundred, so it also runs a DHT lookup and caches the result.
 */

/** The smallest home cell, at the default settings, in a grid that has several. */
const SMALL_GRID_COUNT_MAX = 128
/**
 * How long a lookup, which takes about 12 requests, is cached. Churn changes the closest nodes, but a put reaches 8 of
 * them.
 */
const CACHE_MS = 60_000
/** The number of cached lookups, which exceeds the number of directory shards. */
const LOOKUPS_COUNT_MAX = 64

interface Lookup {
  readonly atMs: number
  found: readonly PeerId[]
  readonly done: Promise<void>
}

export class ClosestPeers {
  readonly #routing: Pick<Lookups, 'closest'>
  readonly #nowMs: () => number
  readonly #lookups = new BoundedMap<string, Lookup>(LOOKUPS_COUNT_MAX)

  constructor(routing: Pick<Lookups, 'closest'>, nowMs: () => number) {
    this.#routing = routing
    this.#nowMs = nowMs
  }

  /**
   * Returns the `count` closest nodes, closest first, among `known` and the lookup results that do not match `except`.
   */
  async find(
    key: Uint8Array,
    { count, known, except, isPartial = known.length >= SMALL_GRID_COUNT_MAX }: ClosestAmong,
  ): Promise<readonly PeerId[]> {
    const found = isPartial ? await this.#lookUp(key, count) : []
    const position = positionOf(key)
    const candidates = [...new Set([...known, ...found.filter((peer) => !except(peer))])]
    return candidates
      .map((peer) => ({ peer, distance: (positionOfPeer(peer) ^ position) >>> 0 }))
      .toSorted((left, right) => left.distance - right.distance || (left.peer < right.peer ? -1 : 1))
      .slice(0, count)
      .map(({ peer }) => peer)
  }

  /** Returns a cached lookup immediately, and refreshes it in the background if it is stale. */
  async #lookUp(key: Uint8Array, count: number): Promise<readonly PeerId[]> {
    const name = `${count} ${Buffer.from(key).toString('hex')}`
    const kept = this.#lookups.get(name)
    if (kept === undefined || this.#nowMs() - kept.atMs > CACHE_MS)
      this.#start(name, this.#routing.closest(key, count), kept?.found ?? [])
    const lookup = this.#lookups.get(name)!
    if (lookup.found.length === 0) await lookup.done
    return lookup.found
  }

  #start(name: string, finding: Promise<PeerId[]>, found: readonly PeerId[]): void {
    const { promise, resolve } = Promise.withResolvers<void>()
    const lookup: Lookup = { atMs: this.#nowMs(), found, done: promise }
    this.#lookups.renew(name, lookup)
    void finding.then((peers) => {
      if (peers.length > 0) lookup.found = peers
      resolve()
    })
  }
}
