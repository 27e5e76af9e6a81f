import { keyOf, type Descriptor } from '../descriptor/index.ts'
import type { PeerId, Rng } from '../env/index.ts'
import { prefixMatches } from '../layout/index.ts'
import type { HomeCell } from '../secure-sampling/index.ts'
import { SELECTION_DEFAULTS, type CellGossip } from '../selection/index.ts'

/** The most members of a section. Each stores as many registrations, of which its sample needs about 20. */
const SECTION_COUNT_MAX = 128

/**
 * Adapts selection's home cell to the interface that secure sampling needs. In a grid of few cells, registrations would
 * cost more than everything else together, so a node shares them only with a *section* of its cell. Larger grids use
 * whole cells, because registrants also supply their contacts and layouts.
 */
export class Home implements HomeCell {
  readonly #cell: CellGossip
  readonly #sectionDepth: number

  constructor(cell: CellGossip, cellCountMax: number = SELECTION_DEFAULTS.cellCountMax) {
    this.#cell = cell
    this.#sectionDepth = 1 + Math.floor(Math.log2(cellCountMax / SECTION_COUNT_MAX))
  }

  get ownKey(): number {
    return this.#cell.grouping.ownKey
  }

  get depth(): number {
    const { depth } = this.#cell.grouping
    return depth === 0 ? 0 : Math.max(depth, this.#sectionDepth)
  }

  get #isSection(): boolean {
    return this.depth > this.#cell.grouping.depth
  }

  get isSettled(): boolean {
    return this.#cell.isSettled
  }

  get isSmall(): boolean {
    return this.#cell.grouping.isSmall
  }

  get memberCount(): number {
    return this.#isSection ? this.members().length : this.#cell.grouping.cell.count
  }

  isReady(nowMs: number): boolean {
    return this.#cell.isReady(nowMs)
  }

  isWholeGrid(nowMs: number): boolean {
    return this.#cell.isWholeGrid(nowMs)
  }

  encloses(key: number): boolean {
    return prefixMatches(key, this.ownKey, this.depth)
  }

  members(): readonly Descriptor[] {
    return this.#isSection ? this.sectionOf(this.ownKey) : this.#cell.grouping.cell.descriptors()
  }

  sectionOf(key: number): readonly Descriptor[] {
    const { depth } = this
    const { grouping } = this.#cell
    if (!this.#isSection || !grouping.encloses(key)) return []
    return grouping.cell.descriptors().filter((member) => prefixMatches(keyOf(member), key, depth))
  }

  has(peer: PeerId): boolean {
    return this.#cell.grouping.cell.get(peer) !== undefined
  }

  pick(rng: Rng): Descriptor | undefined {
    // The loop ends, because this node is a member.
    for (;;) {
      const member = this.#cell.grouping.cell.pick(rng)!
      if (this.encloses(keyOf(member))) return member
    }
  }

  contacts(): Iterable<Descriptor> {
    return this.#cell.grouping.contacts.descriptors()
  }
}
