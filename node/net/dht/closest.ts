import { createHash } from 'node:crypto'
import { peerIdFromString } from '@libp2p/peer-id'
import { BoundedMap, type PeerId } from '../../../overlay/index.ts'
import type { ClosestAmong } from '../base/index.ts'
import type { Dht } from './kad.ts'
import { withoutStragglers } from './stragglers.ts'

/**
 * Finds the nodes closest to a key by the DHT's metric: the XOR of the SHA-256 hashes of the key and the peer id
 * (Maymounkov and Mazières, Kademlia, 2002, section 2). In a small grid a node knows every member and computes this
 * locally. In a large grid it knows only a few hundred, so it also runs a DHT lookup and caches the result.
 */

/** The smallest home cell, at the default settings, in a grid that has several. */
const SMALL_GRID_COUNT_MAX = 128
/**
 * How long a lookup, which takes about 20 requests, is cached. Churn changes the closest nodes, but a put reaches 8 of
 * them.
 */
const CACHE_MS = 60_000
const LOOKUP_MS = 2_000
/** The number of cached lookups, which exceeds the number of directory shards. */
const LOOKUPS_COUNT_MAX = 64
/** The size at which the cache of peer positions is cleared. */
const POSITIONS_COUNT_MAX = 20_000

interface Lookup {
  readonly atMs: number
  found: readonly PeerId[]
  readonly done: Promise<void>
}

export class ClosestPeers {
  readonly #dht: Pick<Dht, 'getClosestPeers'>
  readonly #nowMs: () => number
  readonly #lookups = new BoundedMap<string, Lookup>(LOOKUPS_COUNT_MAX)
  readonly #positions = new Map<PeerId, number>()
  readonly #ending = new AbortController()

  constructor(dht: Pick<Dht, 'getClosestPeers'>, nowMs: () => number) {
    this.#dht = dht
    this.#nowMs = nowMs
  }

  /**
   * Returns the `count` closest nodes, closest first, among `known` and the lookup results that do not match `except`.
   */
  async find(
    key: Uint8Array,
    { count, known, except, isPartial = known.length >= SMALL_GRID_COUNT_MAX }: ClosestAmong,
  ): Promise<readonly PeerId[]> {
    const found = isPartial ? await this.#lookUp(key) : []
    const position = positionOf(key)
    const candidates = [...new Set([...known, ...found.filter((peer) => !except(peer))])]
    return candidates
      .map((peer) => ({ peer, distance: (this.#positionOf(peer) ^ position) >>> 0 }))
      .toSorted((left, right) => left.distance - right.distance || (left.peer < right.peer ? -1 : 1))
      .slice(0, count)
      .map(({ peer }) => peer)
  }

  stop(): void {
    this.#ending.abort()
  }

  /** Returns a cached lookup immediately, and refreshes it in the background if it is stale. */
  async #lookUp(key: Uint8Array): Promise<readonly PeerId[]> {
    const name = Buffer.from(key).toString('hex')
    const kept = this.#lookups.get(name)
    if (kept === undefined || this.#nowMs() - kept.atMs > CACHE_MS) this.#start(name, key, kept?.found ?? [])
    const lookup = this.#lookups.get(name)!
    if (lookup.found.length === 0) await lookup.done
    return lookup.found
  }

  #start(name: string, key: Uint8Array, found: readonly PeerId[]): void {
    const { promise, resolve } = Promise.withResolvers<void>()
    const lookup: Lookup = { atMs: this.#nowMs(), found, done: promise }
    this.#lookups.renew(name, lookup)
    void this.walk(key).then((peers) => {
      if (peers.length > 0) lookup.found = peers
      resolve()
    })
  }

  /** Runs a DHT lookup and returns the nodes that answered. Never rejects. */
  async walk(key: Uint8Array): Promise<PeerId[]> {
    const peers: PeerId[] = []
    try {
      const signal = AbortSignal.any([AbortSignal.timeout(LOOKUP_MS), this.#ending.signal])
      for await (const event of withoutStragglers((options) => this.#dht.getClosestPeers(key, options), signal))
        if (event.name === 'FINAL_PEER') peers.push(event.peer.id.toString())
        // Final peers are reported only if the lookup finishes, which one dead node can prevent.
        else if (event.name === 'PEER_RESPONSE') peers.push(event.from.toString())
    } catch {
      // The lookup timed out or had no peers to ask. Return the partial result.
    }
    return peers
  }

  #positionOf(peer: PeerId): number {
    let position = this.#positions.get(peer)
    if (position === undefined) {
      position = positionOf(peerIdFromString(peer).toMultihash().bytes)
      if (this.#positions.size >= POSITIONS_COUNT_MAX) this.#positions.clear()
      this.#positions.set(peer, position)
    }
    return position
  }
}

/** Returns a position in the key space. The first 32 bits are enough to order the nodes near a key. */
function positionOf(bytes: Uint8Array): number {
  return createHash('sha256').update(bytes).digest().readUInt32BE()
}
