import type { PeerId } from '../../overlay/env/index.ts'
import type { FindRequest, NodeContext, Profile } from './protocol.ts'

/** The part of a profile that is needed to reach a machine. */
export type Address = Pick<Profile, 'peer' | 'addresses'>

export function addressOf({ peer, addresses }: Profile): Address {
  return { peer, addresses }
}

/** Confirms a query's candidates in parallel, asking no more of them than are still needed. */
export class Confirmations {
  readonly confirmed: PeerId[] = []
  readonly #node: NodeContext
  readonly #query: FindRequest
  readonly #seen = new Set<PeerId>()
  readonly #queue: PeerId[] = []
  readonly #open = new Set<Promise<void>>()

  constructor(node: NodeContext, query: FindRequest) {
    this.#node = node
    this.#query = query
  }

  /** All candidates so far. */
  get seen(): ReadonlySet<PeerId> {
    return this.#seen
  }

  get checkCount(): number {
    return this.#seen.size - this.#queue.length
  }

  /** The number of results that are missing even if all open requests succeed. */
  get missingCount(): number {
    return this.#query.count - this.confirmed.length - this.#open.size
  }

  add(candidates: readonly Address[]): void {
    for (const { peer } of candidates) {
      if (!this.#seen.has(peer)) this.#queue.push(peer)
      this.#seen.add(peer)
    }
    this.#askMore()
  }

  /** Waits until no request is open. */
  async drain(): Promise<void> {
    while (this.#open.size > 0) await Promise.all(this.#open)
  }

  #askMore(): void {
    for (const peer of this.#queue.splice(0, this.missingCount)) {
      const request = this.#node.confirm(peer, this.#query.where).then((isMatch) => {
        this.#open.delete(request)
        if (isMatch) this.confirmed.push(peer)
        else this.#askMore()
      })
      this.#open.add(request)
    }
  }
}
