import { keyOf, peerKey, versionHash, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import type { Claim } from './messages.ts'

/** The maximum number of tombstones. The oldest is overwritten first. */
export const GONE_COUNT_MAX = 128

/**
 * A ring buffer of the nodes reported dead, with their sequence numbers, so that stale gossip does not resurrect them.
 * It is searched linearly by key.
 */
export class TombstoneRing {
  readonly #keys: number[] = []
  readonly #peers: PeerId[] = []
  readonly #sequences: number[] = []
  #next = 0

  /** Adds a tombstone and returns whether it is new. */
  add({ peer, sequence }: Claim): boolean {
    const key = peerKey(peer)
    const index = this.#keys.indexOf(key)
    if (index >= 0 && this.#sequences[index]! >= sequence) return false
    const place = index >= 0 ? index : this.#next
    this.#keys[place] = key
    this.#peers[place] = peer
    this.#sequences[place] = sequence
    if (index < 0) this.#next = (this.#next + 1) % GONE_COUNT_MAX
    return true
  }

  /** Returns whether a tombstone covers this descriptor. */
  has(descriptor: Descriptor): boolean {
    if (this.#keys.length === 0) return false
    const index = this.#keys.indexOf(keyOf(descriptor))
    return index >= 0 && this.#sequences[index]! >= descriptor.sequence
  }

  /** Returns the tombstones by descriptor hash, for matching against a peer's holdings. */
  claimsByHash(): ReadonlyMap<number, Claim> {
    const claims = new Map<number, Claim>()
    for (const [index, peer] of this.#peers.entries()) {
      const sequence = this.#sequences[index]!
      claims.set(versionHash(this.#keys[index]!, sequence), { peer, sequence })
    }
    return claims
  }
}
