import { expect, test } from 'vitest'
import { Grid } from './grid.ts'

const COUNT = 48
/** Two cells, without groupings. */
const SELECTION = { cellCountMax: 36, cellCountMin: 9, sampleCountMin: Number.MAX_SAFE_INTEGER }

test('a node that knows nobody is brought in by a newcomer that was given its address', async () => {
  const grid = new Grid({
    count: COUNT,
    discovery: { selection: SELECTION },
    seedsOf: (index, ids) => (index === 0 || index === COUNT ? [] : [ids[0]!, ...ids.slice(COUNT, index)]),
  })
  const { simulation } = grid
  await simulation.run(40_000)
  // It misses the newcomer's greeting, as it would among those of attackers.
  const loner = grid.add()
  simulation.crash(loner)
  grid.add()
  await simulation.run(4_000)
  simulation.restart(loner)
  await simulation.run(45_000)
  expect(grid.up().filter((discovery) => discovery.get(loner)?.state === 'alive').length).toBeGreaterThan(COUNT / 4)
})
