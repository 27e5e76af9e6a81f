import { expect, test } from 'vitest'
import { selectionOptionsFor } from '../../../overlay/index.ts'
import { Grid } from './grid.ts'

test('replaces a layout in which a queried attribute comes too late to divide the cells', async () => {
  const selection = { ...selectionOptionsFor({ cellSize: 16, layoutIntervalMs: 20_000 }), groupingCount: 1 }
  // Without queries, the built-in attributes come first in the grouping.
  const attributes = (index: number) => ({ Cores: index % 5, Memory: index % 7, Disk: index % 3, Rack: index })
  const grid = new Grid({ count: 24, attributes, discovery: { selection } })
  await grid.simulation.run(60_000)
  const search = () => grid.ask(() => grid.up()[0]!.find({ where: 'Rack >= 21', count: 24 }, { timeoutMs: 5_000 }))
  expect((await search()).explanation.grouping.indexOf('rack')).toBe(3)
  for (let count = 0; count < 10; count++) await search()
  await grid.simulation.run(60_000)
  const { candidates, explanation } = await search()
  expect([explanation.grouping[0], candidates.length]).toEqual(['rack', 3])
})
