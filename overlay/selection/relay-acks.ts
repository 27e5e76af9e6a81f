import { peerKey, type Descriptor } from '../descriptor/index.ts'
import { sample, type PeerId, type Rng } from '../env/index.ts'
import type { Cell } from './cell.ts'
import type { RelayBatch } from './relay.ts'

/** The number of members that get the updates of a silent relay. The first to find them overdue forwards them. */
const STAND_IN_COUNT = 3

/**
 * Tracks which relays have acknowledged a batch. Anti-entropy rests while a cell is in sync, so it would be slow to
 * reach the subgroup of a dead relay.
 */
export class RelayAcks {
  readonly descriptors: readonly Descriptor[]
  readonly #within: number
  readonly #silent: Set<PeerId>

  constructor({ descriptors, recipients, within }: RelayBatch) {
    this.descriptors = descriptors
    this.#within = within
    this.#silent = new Set(recipients)
  }

  note(relay: PeerId): void {
    this.#silent.delete(relay)
  }

  /** Picks a few other members from the subgroup of each relay that has not replied. */
  standIns(cell: Cell, self: PeerId, rng: Rng): Descriptor[] {
    return [...this.#silent].flatMap((relay) => {
      const others = cell.partOf(peerKey(relay), this.#within).filter(({ peer }) => peer !== relay && peer !== self)
      return sample(others, STAND_IN_COUNT, rng)
    })
  }
}
