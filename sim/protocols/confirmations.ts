import { SEARCH_DEFAULTS } from '../../overlay/discovery/index.ts'
import type { CallEnv, PeerId } from '../../overlay/env/index.ts'
import type { FindRequest, NodeContext, Profile } from './protocol.ts'

/** The part of a profile that is needed to reach a machine. */
export type Address = Pick<Profile, 'peer' | 'addresses'>

export function addressOf({ peer, addresses }: Profile): Address {
  return { peer, addresses }
}

type Clock = Pick<CallEnv<never, unknown>, 'sleep'>

/** Confirms candidates in parallel. Like roost, it asks no more than it needs, but hedges a slow request with another. */
export class Confirmations {
  readonly confirmed: PeerId[] = []
  readonly #node: NodeContext
  readonly #query: FindRequest
  readonly #seen = new Set<PeerId>()
  readonly #queue: PeerId[] = []
  readonly #clock: Clock
  /** The candidates whose requests are open and not yet slow. */
  readonly #prompt = new Set<PeerId>()
  #openCount = 0
  #onChange = (): void => {}

  constructor(node: NodeContext, clock: Clock, query: FindRequest) {
    this.#clock = clock
    this.#node = node
    this.#query = query
  }

  /** All candidates so far. */
  get seen(): ReadonlySet<PeerId> {
    return this.#seen
  }

  /** The number of results that are missing even if all prompt requests succeed. */
  get missingCount(): number {
    return Math.max(0, this.#query.count - this.confirmed.length - this.#prompt.size)
  }

  get isComplete(): boolean {
    return this.confirmed.length === this.#query.count
  }

  get isWaiting(): boolean {
    return this.#openCount > 0 && !this.isComplete
  }

  add(candidates: readonly Address[]): void {
    for (const { peer } of candidates) {
      if (!this.#seen.has(peer)) this.#queue.push(peer)
      this.#seen.add(peer)
    }
    this.#askMore()
  }

  /** Resolves when a request ends or becomes slow. Only the latest caller is woken. */
  changed(): Promise<void> {
    return new Promise((resolve) => (this.#onChange = resolve))
  }

  #askMore(): void {
    for (const peer of this.#queue.splice(0, this.missingCount)) {
      const release = (): void => {
        this.#prompt.delete(peer)
        this.#askMore()
        this.#onChange()
      }
      this.#prompt.add(peer)
      this.#openCount++
      this.#clock.sleep(SEARCH_DEFAULTS.slowMs).then(release, () => {})
      void this.#node.confirm(peer, this.#query.where).then((isMatch) => {
        this.#openCount--
        if (isMatch && !this.isComplete) this.confirmed.push(peer)
        release()
      })
    }
  }
}
