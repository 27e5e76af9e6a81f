import { keyOf, peerKey, versionHash, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import type { Claim } from './messages.ts'

/** The maximum number of tombstones. The oldest is overwritten first. */
export const GONE_COUNT_MAX = 128
const NO_SEQUENCE = -1

/** Looks up tombstones by descriptor hash, for matching against a peer's holdings. */
export interface ClaimsByHash {
  get(hash: number): Claim | undefined
}

/**
 * A ring buffer of the nodes reported dead, with their sequence numbers, so that stale gossip does not resurrect them.
 * It is searched linearly by key.
 */
export class TombstoneRing implements ClaimsByHash {
  readonly #keys: number[] = []
  readonly #peers: PeerId[] = []
  readonly #sequences: number[] = []
  readonly #hashes: number[] = []
  /** For each tombstone, a mask of the cells in which its notice has been seen. */
  readonly #seenIn: number[] = []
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
    this.#hashes[place] = versionHash(key, sequence)
    this.#seenIn[place] = 0
    if (index < 0) this.#next = (this.#next + 1) % GONE_COUNT_MAX
    return true
  }

  /** Withdraws a node's tombstone. */
  delete(peer: PeerId): void {
    const index = this.#peers.indexOf(peer)
    if (index < 0) return
    this.#sequences[index] = NO_SEQUENCE
    this.#hashes[index] = versionHash(this.#keys[index]!, NO_SEQUENCE)
  }

  /** Returns whether a tombstone covers this descriptor. */
  has(descriptor: Descriptor): boolean {
    if (this.#keys.length === 0) return false
    const index = this.#keys.indexOf(keyOf(descriptor))
    return index >= 0 && this.#sequences[index]! >= descriptor.sequence
  }

  get(hash: number): Claim | undefined {
    const index = this.#hashes.indexOf(hash)
    return index < 0 ? undefined : { peer: this.#peers[index]!, sequence: this.#sequences[index]! }
  }

  /** Records a notice in the cell with this index. Returns whether it has a tombstone and is the first one there. */
  noteSeen({ peer, sequence }: Claim, cellIndex: number): boolean {
    const index = this.#keys.indexOf(peerKey(peer))
    if (index < 0 || this.#sequences[index] !== sequence || this.#seenIn[index]! & (1 << cellIndex)) return false
    this.#seenIn[index]! |= 1 << cellIndex
    return true
  }
}
