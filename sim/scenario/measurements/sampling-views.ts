import type { Simulation } from '../../engine/index.ts'
import type { SamplingGrid } from '../../grid/index.ts'
import type { AttackedViews } from '../../metrics/index.ts'

/** Returns the views of a sampling-only grid. The simulation must have no other nodes. */
export function viewsOf(grid: SamplingGrid, simulation: Simulation): AttackedViews {
  return {
    nodesCount: grid.nodesCount,
    isUp: (index) => simulation.isUpAt(index),
    viewOf: (index) => grid.viewOf(index).map((target: number | undefined) => target ?? -1),
    ...(grid.collusion ? { isAttacker: (index: number) => grid.isAttacker(index) } : { graph: () => grid.graph() }),
  }
}
