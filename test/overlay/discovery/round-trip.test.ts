import { expect, test } from 'vitest'
import { createDiscovery, RoundTrips } from '../../../overlay/index.ts'
import { Grid } from './grid.ts'

test('selects and ranks by round trip, also among nodes that measure none', async () => {
  const roundTrips = new RoundTrips()
  const measuring: typeof createDiscovery = (dependencies, options) =>
    createDiscovery({ ...dependencies, links: { roundTrips, isConnected: () => true } }, options)
  const grid = new Grid({ count: 5, versionOf: (index) => (index === 0 ? measuring : createDiscovery) })
  await grid.simulation.run(20_000)
  const find = async (query: { where: string; rank?: string }) =>
    (await grid.ask(() => grid.at(grid.ids[0]!).find({ ...query, count: 9 }, { timeoutMs: 5_000 }))).candidates
  expect(await find({ where: 'roundtripms == 0' })).toMatchObject([{ id: grid.ids[0] }])
  const ranked = await find({ where: 'RoundTripMs > 0', rank: '-RoundTripMs' })
  const timesMs = grid.ids.slice(1).map((id) => roundTrips.leastMs(id)!)
  expect(ranked.map(({ rank }) => -rank)).toEqual(timesMs.toSorted((one, other) => one - other))
})
