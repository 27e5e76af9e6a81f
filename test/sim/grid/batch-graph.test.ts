import { expect, test } from 'vitest'
import { Simulation } from '../../../sim/engine/index.ts'
import { graphOf } from '../../../sim/metrics/index.ts'
import { ViewGrid } from '../../../sim/scenario/grids/view-grid.ts'

test('the graph read from a batch equals that built from descriptors, through joins, crashes and restarts', async () => {
  const simulation = new Simulation({ seed: 1 })
  const grid = new ViewGrid(simulation, { keepsDisks: true })
  for (let round = 0; round < 4; round++) {
    for (let added = 0; added < 20; added++) grid.add()
    for (let index = 0; index < 10; index++) grid.restart(index)
    await simulation.run(10_000)
    grid.kill(0.3)
    const { graph, ...views } = grid.views
    expect(graph!()).toEqual(graphOf(views))
  }
})
