import { expect, test } from 'vitest'
import { JobGrid } from '../job-grid.ts'

const DESCRIPTION = { run: 'exit 0 after 1', cores: 9, 'queue-timeout': '60s' }

test('a job that exceeds its queue timeout ends and reports what was missing', async () => {
  const grid = new JobGrid({ seed: 1, machineCount: 2, cores: 4 })
  await grid.sim.run(100)
  const [origin] = grid.ids
  const id = grid.submit(origin!, DESCRIPTION)
  await grid.sim.run(20_000)
  // Clock jumps and daemon restarts must not affect the timeout.
  grid.sim.jumpWall(origin!, 3_600_000)
  await grid.sim.run(10_000)
  expect(grid.view(id)?.state).toBe('queued')
  grid.sim.jumpWall(origin!, -3_600_000)
  grid.crash(origin!)
  grid.restart(origin!)
  await grid.sim.run(25_000)
  expect(grid.view(id)?.state).toBe('queued')
  await grid.sim.run(10_000)
  expect(grid.view(id)).toMatchObject({ state: 'timeout', exitCode: 6 })
  expect(grid.view(id)?.reason).toMatch(
    /^it could not start within 60 s: (1 node requested|no capacity for a unit .*: 9 cores requested, 4 free)/,
  )
})

test('time spent on hold or waiting for dependencies does not count towards the timeout', async () => {
  const grid = new JobGrid({ seed: 1, machineCount: 2, cores: 4 })
  await grid.sim.run(100)
  const origin = grid.ids[0]!
  const first = grid.submit(origin, { run: 'exit 0 after 150000' })
  const id = grid.submit(origin, { ...DESCRIPTION, after: first })
  await grid.sim.until(() => grid.view(first)?.state === 'done', 200_000)
  expect(grid.sim.nowMs).toBeGreaterThan(60_000)
  await grid.sim.run(30_000)
  expect(grid.view(id)?.reason).toMatch(/^1 node requested/)
  // Repeat the request, because a simulated disk fault may reject it.
  const sign = (action: 'hold' | 'release'): void => {
    for (const afterMs of [0, 100, 200]) grid.sim.act(afterMs, () => grid.sign(action, id, origin))
  }
  sign('hold')
  await grid.sim.run(200_000)
  expect(grid.view(id)?.state).toBe('held')
  sign('release')
  await grid.sim.run(55_000)
  expect(grid.view(id)?.state).toBe('queued')
  await grid.sim.run(10_000)
  expect(grid.view(id)).toMatchObject({ state: 'timeout', exitCode: 6 })
})
