import { expect, test } from 'vitest'
import { RoostError } from '../../../../overlay/index.ts'
import type { JobId, JobView, UnitOrder } from '../../../../aem/protocol/index.ts'
import { JobGrid } from '../job-grid.ts'

/** Tests when outputs are published and how that affects the job. The file plugin does the actual copying. */

const stage = { out: ['*'], to: 'home:/results/{job}/{unit}' }

/** Builds three machines with reliable disks. `publish` is called with the number of calls so far. */
async function gridWith(
  publish: (timesCount: number, order: UnitOrder) => void,
): Promise<JobGrid & { readonly published: string[] }> {
  const published: string[] = []
  const grid = new JobGrid({
    seed: 7,
    machineCount: 3,
    cores: 2,
    publish: async (order) => {
      published.push(order.publishTo!)
      publish(published.length, order)
    },
  })
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  await grid.sim.run(100)
  return Object.assign(grid, { published })
}

async function ended(grid: JobGrid, jobId: JobId, forMs = 60_000): Promise<JobView> {
  await grid.sim.run(forMs)
  return grid.view(jobId)!
}

test("every unit's outputs are published to its directory before the job is done", async () => {
  const grid = await gridWith(() => {})
  const jobId = grid.submit(grid.ids[0]!, { run: 'exit 0 in 100', nodes: 2, stage })
  const { state, units } = await ended(grid, jobId)
  const places = [0, 1].map((index) => `home:/results/${jobId}/${index}`)
  expect(grid.published.toSorted()).toEqual(places)
  expect([state, units.map(({ exit }) => exit)]).toEqual([
    'done',
    places.map((publishedTo) => ({ kind: 'exited', code: 0, publishedTo })),
  ])
})

test('a unit that fails publishes nothing', async () => {
  const grid = await gridWith(() => {})
  const jobId = grid.submit(grid.ids[0]!, { run: 'exit 3 in 100', stage })
  expect(await ended(grid, jobId)).toMatchObject({ state: 'failed', exitCode: 3 })
  expect(grid.published).toEqual([])
})

test('publishing is retried while the volume is unavailable', async () => {
  const grid = await gridWith((timesCount) => {
    if (timesCount < 4) throw new RoostError('GROUP_UNREACHABLE', 'no leader')
  })
  const jobId = grid.submit(grid.ids[0]!, { run: 'exit 0 in 100', stage })
  expect(await ended(grid, jobId)).toMatchObject({ state: 'done' })
  expect(grid.published).toHaveLength(4)
})

test('a job fails with the reason if publishing is denied', async () => {
  const grid = await gridWith(() => {
    throw new RoostError('EACCES', '/results: permission denied')
  })
  const jobId = grid.submit(grid.ids[0]!, { run: 'exit 0 in 100', stage })
  const { state, exitCode, reason } = await ended(grid, jobId)
  expect([state, exitCode]).toEqual(['failed', 73])
  expect(reason).toContain('/results: permission denied')
})

test('a crash while publishing repeats the publishing but not the unit', async () => {
  const grid = await gridWith((timesCount, { peers }) => {
    if (timesCount > 1) return
    grid.sim.act(0, () => grid.crash(peers[0]!))
    grid.sim.act(2_000, () => grid.restart(peers[0]!))
    throw new RoostError('BUSY', 'later')
  })
  const jobId = grid.submit(grid.ids[0]!, { run: 'exit 0 in 100', stage })
  expect(await ended(grid, jobId)).toMatchObject({ state: 'done', attempt: 1 })
  expect(grid.published).toHaveLength(2)
})

test('cancelling a job stops the retries', async () => {
  const grid = await gridWith(() => {
    throw new RoostError('GROUP_UNREACHABLE', 'no leader')
  })
  const jobId = grid.submit(grid.ids[0]!, { run: 'exit 0 in 100', stage })
  await grid.sim.run(5_000)
  grid.cancel(jobId, grid.ids[0]!)
  expect(await ended(grid, jobId)).toMatchObject({ state: 'cancelled' })
  const { length } = grid.published
  await grid.sim.run(60_000)
  expect(grid.published).toHaveLength(length)
})

test.each([
  ['published if the job has waited', 0, 1],
  ['not published over those of a newer attempt', 1, 2],
])('outputs from a long stop of the daemon are %s', async (_, retries, attempt) => {
  const attempts: number[] = []
  const grid = await gridWith((_count, order) => attempts.push(order.attempt))
  grid.drain(grid.ids[0]!)
  const jobId = grid.submit(grid.ids[0]!, { run: 'exit 0 in 5000', stage, retry: { 'node-loss': retries } })
  const node = (await ended(grid, jobId, 2_000)).units[0]!.node!
  grid.pause(node, 130_000)
  await grid.sim.run(120_000)
  grid.crash(node)
  grid.restart(node)
  expect(await ended(grid, jobId)).toMatchObject({ state: 'done' })
  expect(attempts).toEqual([attempt])
})
