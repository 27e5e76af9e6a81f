import { peerKey, type Descriptor } from '../descriptor/index.ts'
import { pick, type PeerId } from '../env/index.ts'
import { commonPrefix } from '../placement/index.ts'
import type { Contact } from '../sampling/index.ts'
import type { GuestsEnv } from './guests.ts'
import type { GuestsOptions } from './options.ts'
import type { HeldVisit } from './visit.ts'

/** A lookup of the nodes around a key, over several independent paths. */
export interface Errand {
  readonly key: number
  /** The registration to deliver. Without one, the lookup only discovers nodes. */
  readonly visit?: HeldVisit
  /** The first node of each path. */
  readonly starts: Set<PeerId>
  readonly welcomedBy: Set<PeerId>
  openCount: number
  /** Whether the lookup is finished. */
  isOver: boolean
}

interface Path {
  readonly errand: Errand
  readonly asked: readonly PeerId[]
}

export interface ErrandsDependencies {
  readonly onAddress: (peer: PeerId, addresses: readonly string[]) => void
  /** Returns the number of significant key bits: the depth of this node's home cell. */
  readonly depth: () => number
}

/**
 * Runs iterative lookups towards a key's cell. A referral is followed only on the path that received it, so an attacker
 * can mislead one path, for at most `hopCountMax` hops (S/Kademlia's disjoint paths: Baumgart and Mies 2007, section
 * 4.3).
 */
export class Errands {
  readonly #dependencies: ErrandsDependencies
  readonly #options: GuestsOptions
  /** The open paths, by the round of their pending request. */
  readonly #paths = new Map<number, Path>()
  #round = 0

  constructor(dependencies: ErrandsDependencies, options: GuestsOptions) {
    this.#dependencies = dependencies
    this.#options = options
  }

  static create(key: number, visit?: HeldVisit): Errand {
    return {
      key,
      ...(visit !== undefined && { visit }),
      starts: new Set(),
      welcomedBy: new Set(),
      openCount: 0,
      isOver: false,
    }
  }

  /** Starts another path. */
  begin(errand: Errand, first: Contact, env: GuestsEnv): void {
    if (this.#paths.size >= PATH_COUNT_MAX) return
    errand.starts.add(first.peer)
    errand.openCount++
    this.#go({ errand, asked: [] }, first, env)
  }

  onWelcome(from: PeerId, round: number): void {
    const path = this.#take(from, round)
    if (path === undefined) return
    const { errand } = path
    errand.openCount--
    // Ignore an acceptance from a node that is too far away to be in the target cell.
    const isNear = commonPrefix(peerKey(from), errand.key) >= this.#dependencies.depth() - DEPTH_DIFFERENCE
    if (errand.visit !== undefined && isNear) errand.welcomedBy.add(from)
  }

  /** Follows a referral. Returns false if it was unsolicited. */
  onRefer(from: PeerId, round: number, descriptors: readonly Descriptor[], env: GuestsEnv): boolean {
    const path = this.#take(from, round)
    if (path === undefined) return false
    const { errand, asked } = path
    const next = asked.length < this.#options.hopCountMax ? this.#next(path, descriptors, from, env) : undefined
    if (next === undefined) errand.openCount--
    else this.#go(path, next, env)
    return true
  }

  onUnanswered(round: number): void {
    const path = this.#paths.get(round)
    if (path === undefined) return
    this.#paths.delete(round)
    path.errand.openCount--
  }

  #go({ errand, asked }: Path, to: Contact, env: GuestsEnv): void {
    const round = ++this.#round
    this.#paths.set(round, { errand, asked: [...asked, to.peer] })
    this.#dependencies.onAddress(to.peer, to.addresses)
    const { key, visit } = errand
    env.send(to.peer, visit === undefined ? { type: 'ask', round, key } : { type: 'visit', round, visit })
    env.wakeAfter(this.#options.replyTimeoutMs, { type: 'unanswered-path', round })
  }

  #take(from: PeerId, round: number): Path | undefined {
    const path = this.#paths.get(round)
    if (path === undefined || path.asked.at(-1) !== from) return undefined
    this.#paths.delete(round)
    return path
  }

  /**
   * Picks the next hop. A registration goes to one of the closest nodes. A discovery lookup takes any closer node and
   * ends if there is none; it is repeated, and the closest node could be the same attacker each time.
   */
  #next(
    { errand, asked }: Path,
    descriptors: readonly Descriptor[],
    from: PeerId,
    env: GuestsEnv,
  ): Descriptor | undefined {
    const depth = Math.max(this.#dependencies.depth(), 1)
    const bitsOf = (peer: PeerId): number => Math.min(commonPrefix(peerKey(peer), errand.key), depth)
    const named = descriptors.filter(({ peer }) => peer !== env.self && !asked.includes(peer))
    const bitsMin = errand.visit === undefined ? bitsOf(from) + 1 : Math.max(...named.map(({ peer }) => bitsOf(peer)))
    const nearer = named.filter(({ peer }) => bitsOf(peer) >= bitsMin)
    return pick(nearer, env.rng)
  }
}

/** How many bits shorter than this node's the prefix of another cell may be. */
const DEPTH_DIFFERENCE = 2
/** The limit on concurrent paths. Further ones are not started. */
const PATH_COUNT_MAX = 64
