import { expect, test } from 'vitest'
import { RoostError } from '../../../../overlay/index.ts'
import { JobGrid } from '../job-grid.ts'

test("a job's grant is ended after the job, however long its volume is down, and only until that is acknowledged", async () => {
  const volume = { isUp: false, triesCount: 0, endsCount: 0 }
  const endGrant = async (): Promise<void> => {
    volume.triesCount++
    if (!volume.isUp) throw new RoostError('GROUP_UNREACHABLE', 'the catalog is down')
    volume.endsCount++
  }
  const grid = new JobGrid({ seed: 1, machineCount: 2, cores: 4, wrapPorts: () => ({ endGrant }) })
  await grid.sim.run(100)
  const origin = grid.ids[0]!
  const restart = async (): Promise<void> => {
    grid.crash(origin)
    grid.restart(origin)
    await grid.sim.run(60_000)
  }
  const id = grid.submit(origin, { run: 'exit 0 after 20000', stage: { from: { data: 'home:/data' } } })
  await grid.sim.run(15_000)
  expect([grid.view(id)?.state, volume.triesCount]).toEqual(['running', 0])
  await grid.sim.run(60_000)
  expect(grid.view(id)?.state).toBe('done')
  expect(volume.triesCount).toBeGreaterThan(1)
  await restart()
  volume.isUp = true
  await grid.sim.run(120_000)
  expect(volume.endsCount).toBe(1)
  await restart()
  expect(volume.endsCount).toBe(1)
})
