import { expect, test } from 'vitest'
import { JobGrid, USER } from '../job-grid.ts'

test('custom events are logged once and in order despite duplicated messages', async () => {
  const grid = new JobGrid({ seed: 3, machineCount: 3, cores: 4, duplicateShare: 0.5 })
  await grid.sim.run(100)
  const [origin] = grid.ids as [string]
  const id = grid.submit(origin, { run: 'exit 0 after 60000', nodes: 3 }, { watched: true })
  await grid.sim.until(() => grid.view(id)?.state === 'running', 10_000)
  await grid.sim.run(1_000)
  grid.sign('event', id, origin, { name: 'go', data: 'north' })
  await grid.sim.run(1_000)
  for (const { index, node, unitId } of grid.view(id)!.units) {
    void grid.services.get(node!)!.sendFrom(unitId!, { name: 'ready', data: String(index) })
    await grid.sim.run(1_000)
  }
  await grid.sim.run(120_000)
  const sent = grid.logOf(id)!.filter((event) => event.type === 'sent')
  expect(sent.map(({ name, data, by, fromUnit }) => [name, data, by ?? fromUnit])).toEqual([
    ['go', 'north', USER],
    ['ready', '0', 0],
    ['ready', '1', 1],
    ['ready', '2', 2],
  ])
  expect(grid.feeds.get(id)!.filter((event) => event.type === 'sent')).toEqual(sent)
})

test('rejects events from a finished job or an unknown attempt', async () => {
  const grid = new JobGrid({ seed: 3, machineCount: 1, cores: 1 })
  await grid.sim.run(100)
  const [origin] = grid.ids as [string]
  const id = grid.submit(origin, { run: 'exit 0 after 1000' })
  await grid.sim.until(() => grid.view(id)?.state === 'done', 10_000)
  const service = grid.services.get(origin)!
  const event = { name: 'late', data: '' }
  await expect(service.sendFrom(`${id}.1.0`, event)).rejects.toMatchObject({ code: 'CONFLICT' })
  await expect(service.sendFrom(`${id}.9.0`, event)).rejects.toMatchObject({ code: 'UNIT_NOT_FOUND' })
})
