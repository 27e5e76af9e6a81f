import { createWholeGrid } from '../../node/daemon/whole-grid.ts'
import type { WholeGrid } from '../../overlay/contract/index.ts'
import type { CensusPorts } from '../../overlay/index.ts'

/** Returns the daemon's `host.grid` for a grid of one cell. */
export function oneCellGrid(list: () => readonly object[], ports: Partial<CensusPorts> = {}): WholeGrid {
  return createWholeGrid({ runtime: { nowMs: 0 }, nodes: { list }, enrolled: () => [], ...ports } as CensusPorts)
}
