import { expect, test } from 'vitest'
import { Density } from '../../../overlay/selection/index.ts'

test('cells are as many as a depth makes, unless there are not the nodes to fill them by half', () => {
  const density = new Density([], { nodeCount: 10_000, cellCountMax: 200 })
  expect([0, 6, 7, 14].map((depth) => density.cellCount(depth))).toEqual([1, 64, 100, 100])
})
