import { expect, test } from 'vitest'
import { sample } from '../../../overlay/index.ts'
import { Grid } from './grid.ts'

/** Two cells, without groupings. */
const SELECTION = { cellCountMax: 48, cellCountMin: 12, sampleCountMin: Number.MAX_SAFE_INTEGER }

test('newcomers drop the dead nodes in stale views, and seldom have to detect one', async () => {
  const grid: Grid = new Grid({
    count: 0,
    discovery: { selection: SELECTION },
    seedsOf: () => sample(grid.simulation.upIds, 3, grid.simulation.rng),
  })
  const { simulation } = grid
  for (let count = 0; count < 64; count++) grid.add()
  await simulation.run(30_000)
  const doomed = sample(simulation.upIds, 12, simulation.rng)
  for (const id of doomed) simulation.crash(id)
  await simulation.run(20_000)

  let detectedCount = 0
  for (let count = 0; count < 12; count++) {
    grid.at(grid.add()).watch(({ state }) => void (detectedCount += Number(state === 'dead')))
    await simulation.run(3_000)
  }
  await simulation.run(30_000)
  expect(grid.up().flatMap((discovery) => doomed.filter((id) => discovery.get(id)?.state === 'alive'))).toEqual([])
  // A probe can come before the exchange that drops its target. If dead nodes spread, each newcomer detects about three.
  expect(detectedCount).toBeLessThan(12)
})
