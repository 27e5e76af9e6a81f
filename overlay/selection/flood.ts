import { hashOf, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import { BoundedMap } from '../util/index.ts'
import type { Cell } from './cell.ts'
import { NO_RELAY, type SelectionEnv } from './messages.ts'
import type { RelayBatch } from './relay.ts'

/** How long to wait for a fetched update before asking the next node that has offered it. A late one arrives twice. */
const FETCH_TIMEOUT_MS = 500

/**
 * Spreads updates over the rings of neighbours, which needs no new connections. Every node passes each update to its
 * successors, once. It thus hears of an update once per ring, which tolerates loss and failures, but needs only one
 * copy. The first hops push the update, since they rarely reach a node twice. Later hops offer its hash, and a node that
 * lacks the update fetches it (lazy push: Leitao, Pereira and Rodrigues, "Epidemic Broadcast Trees", 2007).
 */
export class Flood {
  readonly #cell: Cell
  readonly #countMax: number
  /** The updates to pass on, each with the number of hops that are still to push it. */
  #queued: { readonly descriptor: Descriptor; readonly pushHops: number }[] = []
  /** Recent updates by hash, with the successors that may still fetch them. */
  readonly #passed: BoundedMap<number, { readonly descriptor: Descriptor; offeredTo: readonly PeerId[] }>
  /** The hashes being fetched, with the other nodes that have offered them. */
  readonly #fetching: BoundedMap<number, PeerId[]>

  constructor(cell: Cell, countMax: number) {
    this.#cell = cell
    this.#countMax = countMax
    this.#passed = new BoundedMap(countMax)
    this.#fetching = new BoundedMap(countMax)
  }

  /** Queues an update for the successors. Returns false if they have had it, or it is left to anti-entropy. */
  enqueue(descriptor: Descriptor, pushHops: number): boolean {
    if (this.#passed.has(hashOf(descriptor)) || this.#queued.length >= this.#countMax) return false
    this.#passed.renew(hashOf(descriptor), { descriptor, offeredTo: [] })
    this.#queued.push({ descriptor, pushHops })
    return true
  }

  /** Returns and clears the queued updates, for a node that no longer has successors. */
  abandon(): Descriptor[] {
    return this.#queued.splice(0).map(({ descriptor }) => descriptor)
  }

  /** Offers the queued updates, except for those that are still pushed. Returns the batches to push. */
  flush(successors: readonly PeerId[], env: SelectionEnv): RelayBatch[] {
    // Pushes stop before they have reached about a third of the cell.
    const hopsMax = Math.floor(Math.log(this.#cell.count / 4) / Math.log(Math.max(2, successors.length)))
    const pushed = new Map<number, Descriptor[]>()
    const hashes: number[] = []
    for (const { descriptor, pushHops } of this.#queued.splice(0)) {
      const hops = Math.min(pushHops, hopsMax)
      if (hops > 0) pushed.set(hops, [...(pushed.get(hops) ?? []), descriptor])
      else {
        hashes.push(hashOf(descriptor))
        this.#passed.renew(hashOf(descriptor), { descriptor, offeredTo: successors })
      }
    }
    if (hashes.length > 0) for (const peer of successors) env.send(peer, { type: 'offer', hashes })
    return [...pushed].map(([hops, descriptors]) => batchOf(successors, descriptors, hops - 1))
  }

  /** Fetches the offered updates that the cell lacks. Returns the others. */
  onOffer(from: PeerId, hashes: readonly number[], env: SelectionEnv): Descriptor[] {
    const held = this.#held(hashes)
    const wanted: number[] = []
    for (const hash of new Set(hashes)) {
      if (held.has(hash)) continue
      const others = this.#fetching.get(hash)
      if (others === undefined) {
        this.#fetching.renew(hash, [])
        wanted.push(hash)
      } else if (others.length < OFFER_COUNT_MAX && !others.includes(from)) others.push(from)
    }
    if (wanted.length > 0) this.#fetch(from, wanted, env)
    return [...held.values()]
  }

  /** Answers a fetch. A peer gets only what it was offered, and only once, so that it cannot amplify its traffic. */
  onFetch(from: PeerId, hashes: readonly number[]): RelayBatch {
    const descriptors: Descriptor[] = []
    for (const hash of hashes) {
      const passed = this.#passed.get(hash)
      if (!passed?.offeredTo.includes(from)) continue
      passed.offeredTo = passed.offeredTo.filter((peer) => peer !== from)
      descriptors.push(passed.descriptor)
    }
    return batchOf([from], descriptors, 0)
  }

  /** Asks other nodes for the updates that a fetch has not brought. */
  onFetchTimeout(hashes: readonly number[], env: SelectionEnv): void {
    const held = this.#held(hashes)
    const wanted = new Map<PeerId, number[]>()
    for (const hash of hashes) {
      const next = held.has(hash) ? undefined : this.#fetching.get(hash)?.shift()
      if (next === undefined) this.#fetching.delete(hash)
      else wanted.set(next, [...(wanted.get(next) ?? []), hash])
    }
    for (const [peer, some] of wanted) this.#fetch(peer, some, env)
  }

  #fetch(from: PeerId, hashes: readonly number[], env: SelectionEnv): void {
    env.send(from, { type: 'fetch', hashes })
    env.wakeAfter(FETCH_TIMEOUT_MS, { type: 'fetched', hashes })
  }

  /** Returns the updates with these hashes that have arrived. Recent ones are found without a scan of the cell. */
  #held(hashes: readonly number[]): Map<number, Descriptor> {
    const recent = hashes.flatMap((hash) => this.#passed.get(hash)?.descriptor ?? [])
    const others = recent.length < hashes.length ? this.#cell.withHashes(hashes) : []
    return new Map([...recent, ...others].map((descriptor) => [hashOf(descriptor), descriptor]))
  }
}

/** The number of further offers that are remembered while an update is being fetched. */
const OFFER_COUNT_MAX = 8

function batchOf(recipients: readonly PeerId[], descriptors: readonly Descriptor[], floodHops: number): RelayBatch {
  return { recipients, descriptors, gone: [], within: NO_RELAY, floodHops }
}
