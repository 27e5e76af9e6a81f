/**
 * A new connection costs as much as dozens of messages, so periodic protocols talk to a few stable partners. The members
 * are arranged in several rings, each ordered by another hash of their ids, and a node's neighbours are its predecessor
 * and successor in each. The union of random rings is an expander (Law and Siu, "Distributed Construction of Random
 * Expander Networks", 2003), so gossip spreads about as fast as between random pairs. Nodes with the same member list
 * choose each other without a message, and a join changes two links per ring.
 *
 * The first ring is in key order, as the failure detector's successors are. The others are reordered in turn, so that no
 * node depends on the same neighbours for long.
 */
import { keyOf, peerKey, versionHash, type Descriptor } from '../descriptor/index.ts'
import type { PeerId, Runtime } from '../env/index.ts'

/** The default number of rings. Each one adds two connections, and makes it less likely that failures isolate a node. */
const RING_COUNT = 4
/** The interval at which one ring is reordered, which costs each node one dial. */
export const ROTATION_MS = 600_000

/** Returns the number of rings whose neighbours take at most half of a connection limit. Two tolerate one failure. */
export function ringCountFor(connectionCountMax: number = Infinity): number {
  return Math.max(2, Math.min(RING_COUNT, Math.floor(connectionCountMax / 4)))
}

export interface Partners {
  readonly all: readonly PeerId[]
  /** The next member in each ring. An update that every node forwards to these reaches all members. */
  readonly successors: readonly PeerId[]
}

/** Computes a node's neighbours, and caches them until the members change or a ring is reordered. */
export class Neighbours {
  readonly #ringCount: number
  readonly #members: () => readonly Descriptor[]
  #partners: Partners | undefined
  #turn: number | undefined

  /** `members` returns the live members, including this node. */
  constructor(members: () => readonly Descriptor[], ringCount: number = RING_COUNT) {
    this.#members = members
    this.#ringCount = ringCount
  }

  noteChange(): void {
    this.#turn = undefined
  }

  /** Returns the neighbours, or undefined if there are so few members that a node can talk to all of them. */
  current({ self, wallMs }: Pick<Runtime, 'self' | 'wallMs'>): Partners | undefined {
    const turn = Math.floor(wallMs / ROTATION_MS)
    if (turn !== this.#turn) this.#partners = this.#choose(self, turn)
    this.#turn = turn
    return this.#partners
  }

  #choose(self: PeerId, turn: number): Partners | undefined {
    const others = this.#members().filter(({ peer }) => peer !== self)
    if (others.length <= 2 * this.#ringCount) return undefined
    const all = new Set<PeerId>()
    const successors = new Set<PeerId>()
    for (let ring = 0; ring < this.#ringCount; ring++) {
      // Each turn retires the oldest hash function and adds a new one.
      const positionOf = (key: number): number => (ring === 0 ? key : versionHash(key, turn + ring))
      const origin = positionOf(peerKey(self))
      let next = { peer: self, distance: Infinity }
      let previous = { peer: self, distance: -1 }
      for (const member of others) {
        const distance = (positionOf(keyOf(member)) - origin) >>> 0
        if (distance < next.distance) next = { peer: member.peer, distance }
        if (distance > previous.distance) previous = { peer: member.peer, distance }
      }
      successors.add(next.peer)
      all.add(next.peer).add(previous.peer)
    }
    return { all: [...all], successors: [...successors] }
  }
}
