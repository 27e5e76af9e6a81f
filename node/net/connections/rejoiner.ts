import type { Contact, Log, NodeInfo, Runtime } from '../../../overlay/index.ts'

/** The usual time between two dials of absent nodes by a whole cell. */
const DIAL_MS = 10_000

export interface RejoinerDependencies {
  readonly runtime: Pick<Runtime, 'nowMs' | 'rng'>
  readonly log: Log
  /** Connects to a node and introduces it to discovery. Rejects if it is unreachable. */
  readonly join: (contact: Contact) => Promise<void>
}

/**
 * Dials absent nodes in turn, because one that has restarted may know no live node. Many nodes share this work. Each
 * waits in proportion to their number and starts in a random slot, so their dials are spread evenly over time.
 */
export class Rejoiner {
  readonly #parts: RejoinerDependencies
  /** Undefined while no node is absent. */
  #dialedAtMs: number | undefined
  #dialsCount: number

  constructor(parts: RejoinerDependencies) {
    this.#parts = parts
    // The members of a cell start at different nodes.
    this.#dialsCount = parts.runtime.rng.below(2 ** 16)
  }

  /** Dials the next member of a cell that has died or left, if that is due. Never rejects. */
  dialMember(members: readonly NodeInfo[]): Promise<void | 'idle'> {
    const absent = members
      .filter(({ state, addresses }) => (state === 'dead' || state === 'left') && addresses.length > 0)
      .map(({ id, addresses }) => ({ peer: id, addresses }))
    return this.dial(absent, members.filter(({ state }) => state === 'alive').length, DIAL_MS)
  }

  /** Dials the next contact, if that is due. Together, `sharersCount` nodes dial once per `intervalMs`. Never rejects. */
  async dial(absent: readonly Contact[], sharersCount: number, intervalMs: number): Promise<void | 'idle'> {
    const { runtime, log, join } = this.#parts
    if (absent.length === 0) {
      this.#dialedAtMs = undefined
      return 'idle'
    }
    const { nowMs } = runtime
    this.#dialedAtMs ??= nowMs - intervalMs * (1 + runtime.rng.below(Math.max(1, sharersCount)))
    if (nowMs < this.#dialedAtMs + intervalMs * sharersCount) return 'idle'
    this.#dialedAtMs = nowMs
    const inOrder = absent.toSorted((one, other) => (one.peer < other.peer ? -1 : 1))
    const contact = inOrder[this.#dialsCount++ % inOrder.length]!
    try {
      await join(contact)
    } catch (error) {
      log.debug({ error, peer: contact.peer }, 'an absent node is still unreachable')
    }
  }
}
