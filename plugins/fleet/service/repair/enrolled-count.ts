import type { Host } from '../../../../overlay/contract/index.ts'

/** How long a census is used. Every machine that waits for a permit takes one this often. */
const CENSUS_MS = 600_000

/**
 * Counts the running enrolled machines, to which a percentage limit refers. The home cell gives a lower bound for free, so
 * the other cells are needed only after a permit was refused.
 */
export class EnrolledCount {
  readonly #host: Pick<Host, 'nodes' | 'grid' | 'runtime'>
  #censusUntilMs = -Infinity

  constructor(host: Pick<Host, 'nodes' | 'grid' | 'runtime'>) {
    this.#host = host
  }

  get(): number {
    const { nodes, grid, runtime } = this.#host
    const known = runtime.nowMs < this.#censusUntilMs ? grid.known() : nodes.list()
    return known.filter(({ state, attributes }) => state === 'alive' && attributes['Enrolled'] === true).length
  }

  async countOtherCells(): Promise<void> {
    const { grid, runtime } = this.#host
    if (runtime.nowMs < this.#censusUntilMs) return
    await grid.census()
    this.#censusUntilMs = runtime.nowMs + CENSUS_MS
  }
}
