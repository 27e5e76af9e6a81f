import { expect, test } from 'vitest'
import { CALL_MS } from '../../../overlay/directory/application-ports.ts'
import { application, ApplicationGrid } from './application-grid.ts'

test('without fallbacks, a name has exactly the records that its providers confirm', async () => {
  const grid = new ApplicationGrid({ count: 24, hasFallback: false })
  for (let index = 1; index < 24; index++) await grid.publish(index)
  await grid.ask(() => grid.at(1).withdraw(application()))
  grid.provided.get('application web')!.delete(grid.ids[2]!)
  expect(await grid.resolve(0)).toEqual(grid.ids.slice(3).toSorted())
})

test('a provider with more records than fit a page confirms all of them', async () => {
  const grid = new ApplicationGrid({ count: 2, hasFallback: false })
  for (let index = 0; index < 70; index++) await grid.publish(1, { instance: `i${index}` })
  expect(await grid.resolve(0)).toHaveLength(70)
})

test('the shard adds publishers that have no provider record, as released nodes do not', async () => {
  const grid = new ApplicationGrid({ count: 4 })
  for (const index of [1, 2]) await grid.publish(index)
  grid.provided.get('application web')!.delete(grid.ids[2]!)
  expect(await grid.resolve(0)).toEqual(grid.ids.slice(1, 3).toSorted())
})

test.each([true, false])('a lookup does not wait for a sleeping node (fallbacks: %s)', async (hasFallback) => {
  const grid = new ApplicationGrid({ count: 3, hasFallback })
  for (const index of [1, 2]) await grid.publish(index)
  grid.attackers.set(grid.ids[2]!, () => new Promise(() => {}) as never)
  const startMs = grid.simulation.nowMs
  expect(await grid.resolve(0)).toContain(grid.ids[1])
  expect(grid.simulation.nowMs - startMs).toBeLessThan(CALL_MS)
})
