import { expect, test } from 'vitest'
import { updateGangStart, keptMsAfter, type Place } from '../../../../aem/protocol/placement/gang-start.ts'
import { planStarts } from '../../../../aem/protocol/scheduling/backfill.ts'
import { listed } from '../../../../aem/protocol/scheduling/queue-order.ts'
import { assertInvariants } from '../faults.ts'
import { JobGrid } from '../job-grid.ts'

const HOUR_MS = 3_600_000

/** Returns a grid of 16 single-core nodes, of which 14 are busy for 400 s and two for 20 s. */
async function busyGrid(seed: number): Promise<JobGrid> {
  const grid = new JobGrid({ seed, machineCount: 16, cores: 1 })
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  await grid.sim.run(100)
  for (const [nodes, runMs] of [
    [14, 400_000],
    [2, 20_000],
  ] as const) {
    grid.submit(grid.ids[0]!, { run: `exit 0 in ${runMs}`, nodes, limits: { time: '1h' } })
    await grid.sim.run(2_000)
  }
  return grid
}

test('more gangs than can stand by at once all run on the first free nodes, by priority and then by age', async () => {
  const grid = await busyGrid(1)
  const ids: string[] = []
  for (let index = 0; index <= 40; index++) {
    ids.push(grid.submit(grid.ids[0]!, { run: 'exit 0 in 1000', nodes: 2, priority: index === 40 ? 1 : 0 }))
    await grid.sim.run(200)
  }
  await grid.sim.run(100_000)
  const started = [...grid.machines.values()].flatMap((machine) => machine.started)
  const order = new Set(started.sort((one, other) => one.beganMs - other.beganMs).map((unit) => unit.order.jobId))
  expect([...order].slice(2)).toEqual([ids.at(-1), ...ids.slice(0, -1)])
  await grid.sim.run(400_000)
  assertInvariants(grid, 1)
})

test('a gang that cannot be completed soon lets later jobs use its free nodes', async () => {
  const grid = await busyGrid(2)
  const gang = grid.submit(grid.ids[0]!, { run: 'exit 0 in 1000', nodes: 3 })
  await grid.sim.run(1_000)
  const later = grid.submit(grid.ids[0]!, { run: 'exit 0 in 1000', nodes: 2, limits: { time: '10m' } })
  await grid.sim.run(60_000)
  expect([gang, later].map((id) => grid.view(id)?.state)).toEqual(['queued', 'done'])
})

test.each([
  [true, ['small']],
  [false, []],
])('a node drains only for a regular entry (standby: %s)', (isStandby, started) => {
  const unit = { owner: 'a', cores: 1, memoryBytes: 0, priority: 0, queuedAtMs: 0 }
  const order = listed([
    { ...unit, unitId: 'large', cores: 2, isStandby },
    { ...unit, unitId: 'small' },
  ])
  const running = [{ ...unit, unitId: 'running', startedAtMs: 0, endsByMs: HOUR_MS }]
  expect(planStarts(order, { nowMs: 0, free: unit, running }).starts.map(({ unitId }) => unitId)).toEqual(started)
})

test('a gang keeps an offer for 10% of its waiting time, and then allows backfill up to its estimate', () => {
  const offered: Place = { isOffered: true, isStandby: true, keptUntilMs: keptMsAfter(HOUR_MS) }
  const places = new Map([
    ['free', offered],
    ['busy', { isOffered: false, isStandby: false, roomAtMs: HOUR_MS }],
  ])
  const gang = { nodesCount: 2, hasStandby: true, preempting: new Set<Place>() }
  expect(updateGangStart(places, { ...gang, nowMs: 0 })).toEqual(['free'])
  expect(offered).toMatchObject({ notBeforeMs: HOUR_MS / 10, isStandby: false })
  expect(updateGangStart(places, { ...gang, nowMs: HOUR_MS / 10 })).toEqual(['free'])
  expect(offered.notBeforeMs).toBe(HOUR_MS)
})
