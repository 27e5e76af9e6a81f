import { expect, test } from 'vitest'
import { Density } from '../../../overlay/selection/index.ts'

test('the cell count is 2^depth, capped so that cells are at least half full', () => {
  const density = new Density([], { nodeCount: 10_000, cellCountMax: 200 })
  expect([0, 6, 7, 14].map((depth) => density.cellCount(depth))).toEqual([1, 64, 100, 100])
})
