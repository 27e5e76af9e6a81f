import { expect, test } from 'vitest'
import { Grid } from './grid.ts'

test.each([172_800_000, -172_800_000])('a newcomer finds nodes whose wall clock has jumped by %i ms', async (byMs) => {
  const grid = new Grid({ count: 2 })
  await grid.agreesWithin(10_000)
  grid.add()
  for (const id of grid.ids) grid.simulation.jumpWall(id, byMs)
  expect(await grid.agreesWithin(30_000)).toBe(true)
})
