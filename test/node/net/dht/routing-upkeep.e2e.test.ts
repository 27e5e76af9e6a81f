import { afterAll, expect, test } from 'vitest'
import type { NodeInfo } from '../../../../overlay/index.ts'
import { TestGrid, until } from '../grid.ts'

const grid = new TestGrid()
afterAll(() => grid.stop())

test('a query uses members that this node has never been connected to', async () => {
  const list = (): NodeInfo[] =>
    grid.nodes.map(({ network }) => ({
      id: network.self,
      addresses: network.addresses(),
      name: 'n',
      state: 'alive',
      sinceMs: 0,
      sequence: 1,
      attributes: {},
    }))
  for (let index = 0; index < 4; index++) (await grid.add()).network.useTopology({ list, hasSeveralCells: () => false })
  const [publisher, left, reader, right] = grid.nodes.map(({ network }) => network)
  await Promise.all([publisher!.connect(left!.self), reader!.connect(right!.self)])
  await until('the tables form two islands', () =>
    grid.nodes.every(({ network }) => network.metrics()['dht_table_peers_count'] === 1),
  )
  await publisher!.directory.announceUser('ada')
  expect(await reader!.directory.findControllers('ada', { timeoutMs: 30_000 })).toEqual([publisher!.self])
})
