import { expect, test } from 'vitest'
import { UpdateGrid } from '../actions/update-grid.ts'

const HOUR = { limits: { time: '1h' } }

function hoursUntil(grid: UpdateGrid, id: string): number {
  return Math.round((grid.estimate(id)!.atMs! - grid.wallMs) / 360_000) / 10
}

test('jobs that wait at several nodes count once', async () => {
  const grid = await UpdateGrid.start({ machineCount: 3 })
  const ids: string[] = []
  for (let count = 0; count < 10; count++) ids.push(await grid.add(3_599, HOUR))
  expect(grid.estimate(ids[0]!)).toBeUndefined()
  expect(ids.slice(3).map((id) => hoursUntil(grid, id))).toEqual([1, 1, 1, 2, 2, 2, 3])
  expect(grid.estimate(ids[5]!)!.basis).toMatch(/^the time limits of .* 2 jobs queued ahead of it$/)
})

test('a gang waits for the last node that it needs', async () => {
  const grid = await UpdateGrid.start({ machineCount: 3 })
  for (const time of ['1h', '2h', '3h']) await grid.add(3_000, { limits: { time } })
  expect(hoursUntil(grid, await grid.add(1, { nodes: 2 }))).toBe(2)
})

test('a throttle, a begin time and a reservation each give a time', async () => {
  const grid = await UpdateGrid.start({ cores: 4 })
  const reservation = grid.reserve(grid.ids[0]!, { inMs: 3_600_000 })
  const begin = new Date(grid.wallMs + 3_600_000).toISOString()
  for (const fields of [{ array: '1-3%1', ...HOUR }, { begin }, { reservation }])
    expect(hoursUntil(grid, await grid.add(99, fields))).toBe(1)
})

test('there is no estimate without something to rest it on', async () => {
  const grid = await UpdateGrid.start()
  const endless = await grid.add(99)
  for (const [fields, basis] of [
    [{}, 'jobs ahead of it have no time limit'],
    [{ hold: true }, 'it is held'],
    [{ after: endless }, 'it depends on other jobs'],
    [{ nodes: 2 }, 'it is not in the queues of enough nodes'],
  ] as const)
    expect(grid.estimate(await grid.add(1, fields))).toEqual({ basis })
})
