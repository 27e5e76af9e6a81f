import type { PeerId } from '../env/index.ts'

/** The limit on tracked peers. Beyond it, one is evicted and starts again with a full bucket. */
const PEER_COUNT_MAX = 512

/**
 * A token bucket per peer, which allows a burst of `burstCount` and then one request per `intervalMs`. A flooding peer
 * therefore affects only its own requests. Only buckets that are not full are stored. There is usually just one, which
 * is kept inline; the lists for more are pruned as they are searched.
 *
 * Times are 32-bit milliseconds that wrap after 49 days, so only differences are used.
 */
export class RateLimit {
  readonly #intervalMs: number
  readonly #burstCount: number
  /** The inline bucket's peer. `#fullAtMs` is when that bucket will be full again. */
  #peer: PeerId = ''
  #fullAtMs = 0
  #lists: Lists | undefined

  constructor(options: { readonly intervalMs: number; readonly burstCount: number }) {
    this.#intervalMs = Math.ceil(options.intervalMs)
    this.#burstCount = options.burstCount
  }

  allows(peer: PeerId, atMs: number): boolean {
    const nowMs = Math.floor(atMs) | 0
    if (this.#lists !== undefined) return this.#allowsOneOf(this.#lists, peer, nowMs)
    const waitMs = this.#waitMs(this.#fullAtMs, nowMs)
    if (waitMs === 0) {
      this.#peer = peer
      this.#fullAtMs = (nowMs + this.#intervalMs) | 0
      return true
    }
    if (this.#peer === peer) {
      if (waitMs > (this.#burstCount - 1) * this.#intervalMs) return false
      this.#fullAtMs = (this.#fullAtMs + this.#intervalMs) | 0
      return true
    }
    this.#lists = { peers: [this.#peer], fullAtMs: [this.#fullAtMs] }
    return this.#allowsOneOf(this.#lists, peer, nowMs)
  }

  #allowsOneOf(lists: Lists, peer: PeerId, nowMs: number): boolean {
    const { peers, fullAtMs } = lists
    for (let index = peers.length - 1; index >= 0; index--)
      if (this.#waitMs(fullAtMs[index]!, nowMs) === 0) forget(lists, index)
    const index = peers.indexOf(peer)
    if (index >= 0) {
      if (this.#waitMs(fullAtMs[index]!, nowMs) > (this.#burstCount - 1) * this.#intervalMs) return false
      fullAtMs[index] = (fullAtMs[index]! + this.#intervalMs) | 0
    } else if (peers.length === 0) {
      this.#lists = undefined
      this.#peer = peer
      this.#fullAtMs = (nowMs + this.#intervalMs) | 0
    } else {
      if (peers.length >= PEER_COUNT_MAX) forget(lists, 0)
      peers.push(peer)
      fullAtMs.push((nowMs + this.#intervalMs) | 0)
    }
    return true
  }

  /** Returns the time until a bucket is full. An impossibly distant time is an old one that has wrapped. */
  #waitMs(fullAtMs: number, nowMs: number): number {
    const waitMs = (fullAtMs - nowMs) | 0
    return waitMs > 0 && waitMs <= this.#burstCount * this.#intervalMs ? waitMs : 0
  }
}

interface Lists {
  readonly peers: PeerId[]
  /** When each peer's token bucket will be full again. */
  readonly fullAtMs: number[]
}

/** Removes an entry by moving the last one into its position. */
function forget({ peers, fullAtMs }: Lists, index: number): void {
  const peer = peers.pop()!
  const lastFullAtMs = fullAtMs.pop()!
  if (index === peers.length) return
  peers[index] = peer
  fullAtMs[index] = lastFullAtMs
}
