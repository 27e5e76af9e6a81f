import type { Descriptor } from '../descriptor/index.ts'
import type { PeerId, Rng } from '../env/index.ts'
import type { HomeCell } from '../secure-sampling/index.ts'
import type { CellGossip } from '../selection/index.ts'

/** Adapts selection's home cell to the interface that secure sampling needs. */
export class Home implements HomeCell {
  readonly #cell: CellGossip

  constructor(cell: CellGossip) {
    this.#cell = cell
  }

  get ownKey(): number {
    return this.#cell.grouping.ownKey
  }

  get depth(): number {
    return this.#cell.grouping.depth
  }

  get isSettled(): boolean {
    return this.#cell.isSettled
  }

  get isSmall(): boolean {
    return this.#cell.grouping.isSmall
  }

  get memberCount(): number {
    return this.#cell.grouping.cell.count
  }

  isReady(nowMs: number): boolean {
    return this.#cell.isReady(nowMs)
  }

  isWholeGrid(nowMs: number): boolean {
    return this.#cell.isWholeGrid(nowMs)
  }

  encloses(key: number): boolean {
    return this.#cell.grouping.encloses(key)
  }

  members(): readonly Descriptor[] {
    return this.#cell.grouping.cell.descriptors()
  }

  has(peer: PeerId): boolean {
    return this.#cell.grouping.cell.get(peer) !== undefined
  }

  pick(rng: Rng): Descriptor | undefined {
    return this.#cell.grouping.cell.pick(rng)
  }

  contacts(): Iterable<Descriptor> {
    return this.#cell.grouping.contacts.descriptors()
  }
}
