import { expect, test } from 'vitest'
import { JobGrid } from '../job-grid.ts'

test('a job avoids a node that refuses it, and records the reason', async () => {
  const grid = new JobGrid({ seed: 1, machineCount: 2, cores: 4 })
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  await grid.sim.run(100)
  const [origin, other] = grid.ids
  grid.machines.get(other!)!.objection = 'it runs as root'
  const jobs = Array.from({ length: 8 }, () => grid.submit(origin!, { run: 'exit 0 in 100' }))
  await grid.sim.run(60_000)
  expect(jobs.map((job) => grid.view(job)!.state)).toEqual(jobs.map(() => 'done'))
  expect(grid.machines.get(other!)!.started).toEqual([])
  const refusals = jobs.flatMap((job) => [...grid.services.get(origin!)!.refusals(job)])
  expect(refusals).toContainEqual([
    other,
    expect.objectContaining({ reason: expect.stringContaining('it runs as root') }),
  ])
})
