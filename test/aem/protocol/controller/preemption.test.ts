import { describe, expect, test } from 'vitest'
import type { JobId, JobView } from '../../../../aem/protocol/index.ts'
import { KILL_AFTER_MS, LEASE_MS, QUEUE_LOOK_MS } from '../../../../aem/protocol/base/timing.ts'
import type { Plain } from '../../../../overlay/index.ts'
import { ALWAYS, type Process } from '../../../../sim/jobs/index.ts'
import { assertInvariants, faultyGrid, runFaults } from '../faults.ts'
import { JobGrid, type GridOptions } from '../job-grid.ts'
import { SLOW } from '../../../support/long-test.ts'

const LONG = 'exit 0 in 200000'
const URGENT = { run: 'exit 0 in 20000', priority: 5 }

/** Builds a grid of 4-core machines. By default, all have preemption enabled. */
async function gridOf(machineCount: number, options: Partial<GridOptions> = {}): Promise<JobGrid> {
  const grid = new JobGrid({ seed: 1, machineCount, cores: 4, preemptingCount: machineCount, ...options })
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  for (const [name, check] of Object.entries(ALWAYS)) grid.sim.invariant(name, () => check(grid), { everyMs: 500 })
  await grid.sim.run(100)
  return grid
}

/** Submits the jobs in order, 2 s apart. */
async function submit(grid: JobGrid, descriptions: readonly Plain[], at = grid.ids[0]!): Promise<JobId[]> {
  const ids: JobId[] = []
  for (const description of descriptions) {
    ids.push(grid.submit(at, description))
    await grid.sim.run(2_000)
  }
  return ids
}

/** Runs until all jobs have ended, checks the invariants and returns the jobs. */
async function ends(grid: JobGrid, ids: readonly JobId[]): Promise<JobView[]> {
  await grid.sim.run(900_000)
  assertInvariants(grid, 1)
  return ids.map((id) => grid.view(id)!)
}

function startsOf(grid: JobGrid, id: JobId): Process[] {
  const started = [...grid.machines.values()].flatMap((machine) => machine.started)
  return started.filter(({ order }) => order.jobId === id).toSorted((one, other) => one.beganMs - other.beganMs)
}

const stoppedCount = (grid: JobGrid): number =>
  [...grid.machines.values()].flatMap(({ started }) => started).filter(({ exit }) => exit?.kind === 'signalled').length

const times = (count: number, description: Plain): Plain[] => Array.from({ length: count }, () => description)

test('a node does not preempt unless preemption is enabled', async () => {
  const grid = await gridOf(1, { preemptingCount: 0 })
  const [, urgent] = await submit(grid, [{ run: LONG, cores: 4 }, URGENT])
  await grid.sim.run(60_000)
  expect([grid.view(urgent!)!.state, stoppedCount(grid)]).toEqual(['queued', 0])
})

test('a higher-priority job starts immediately, and its victim restarts without using a retry', async () => {
  const grid = await gridOf(1)
  const [low, urgent] = await submit(grid, [{ run: LONG, cores: 4 }, URGENT])
  expect(grid.view(urgent!)!.state).toBe('running')
  expect(grid.logOf(low!)).toContainEqual(
    expect.objectContaining({ cause: 'preemption', reason: `preempted for job ${urgent}, which has priority 5` }),
  )
  expect(await ends(grid, [low!])).toMatchObject([{ state: 'done', attempt: 2, retried: { nodeLoss: 0, exit: 0 } }])
})

test.each([
  ['of the same priority', [{ run: LONG, cores: 4, priority: 5 }]],
  ['that would not free enough capacity', [{ run: LONG, priority: 9 }, ...times(3, { run: LONG })]],
])('units %s are not preempted', async (_which, running) => {
  const grid = await gridOf(1)
  await submit(grid, [...running, { ...URGENT, cores: 4 }])
  await grid.sim.run(60_000)
  expect(stoppedCount(grid)).toBe(0)
})

test('preempts the lowest priority first, then the youngest, and reserves the freed capacity', async () => {
  const grid = await gridOf(1)
  const slowToGo = { run: LONG, checkpoint: { signal: 'USR1', within: '10s' } }
  const running = await submit(grid, [{ run: LONG, priority: -3 }, ...times(2, { run: LONG }), slowToGo])
  await submit(grid, [
    { run: 'exit 0 in 15000', priority: -3, limits: { time: '20s' } },
    { ...URGENT, cores: 2 },
  ])
  expect((await ends(grid, running)).map(({ attempt }) => attempt)).toEqual([2, 1, 1, 2])
  expect(stoppedCount(grid)).toBe(2)
})

test('a job queued on four nodes preempts on only one', async () => {
  const grid = await gridOf(4)
  await submit(grid, [...times(4, { run: LONG, cores: 4 }), { ...URGENT, run: LONG }])
  await grid.sim.run(60_000)
  expect(stoppedCount(grid)).toBe(1)
})

test('a job finds the only node that allows preemption', async () => {
  const grid = await gridOf(16, { preemptingCount: 1 })
  await submit(grid, times(16, { run: LONG, cores: 4 }))
  const [urgent] = await submit(grid, [URGENT])
  expect(grid.view(urgent!)!.units).toMatchObject([{ state: 'running', node: grid.ids.at(-1) }])
})

test('simultaneous urgent jobs each preempt one unit', async () => {
  const grid = await gridOf(3)
  await submit(grid, times(12, { run: LONG }))
  const urgent = times(8, { ...URGENT, run: LONG }).map((description) => grid.submit(grid.ids[1]!, description))
  await grid.sim.run(QUEUE_LOOK_MS * 2)
  expect(urgent.map((id) => grid.view(id)!.state)).toEqual(urgent.map(() => 'running'))
  expect(stoppedCount(grid)).toBe(8)
})

describe('gangs', () => {
  test.each([
    ['all of its nodes', 5, 3],
    ['only the nodes that it still needs', 3, 1],
  ])('a gang preempts on %s and on no others', async (_where, busyCount, victimsCount) => {
    const grid = await gridOf(5)
    await submit(grid, times(busyCount, { run: LONG, cores: 4 }))
    const [urgent] = await submit(grid, [{ ...URGENT, nodes: 3, cores: 4 }])
    await grid.sim.run(QUEUE_LOOK_MS + KILL_AFTER_MS)
    expect([grid.view(urgent!)!.state, stoppedCount(grid)]).toEqual(['running', victimsCount])
  })

  test('nothing is preempted unless the whole gang can start', async () => {
    const grid = await gridOf(3, { preemptingCount: 2 })
    await submit(grid, [...times(3, { run: LONG, cores: 4 }), { ...URGENT, nodes: 3 }])
    await grid.sim.run(60_000)
    expect(stoppedCount(grid)).toBe(0)
  })

  test('preempting one unit restarts the whole gang', async () => {
    const grid = await gridOf(3, { preemptingCount: 1 })
    const [low] = await submit(grid, [{ run: LONG, nodes: 3, cores: 4 }, URGENT])
    expect(await ends(grid, [low!])).toMatchObject([{ state: 'done', attempt: 2 }])
    expect(stoppedCount(grid)).toBe(3)
  })
})

describe('a preemption victim', () => {
  test('is checkpointed first if possible, and resumes from there', async () => {
    const grid = await gridOf(1)
    const [low] = await submit(grid, [{ run: LONG, cores: 4, checkpoint: true }])
    await grid.sim.run(30_000)
    await submit(grid, [URGENT])
    expect(await ends(grid, [low!])).toMatchObject([{ state: 'done', attempt: 2 }])
    expect(startsOf(grid, low!)[1]!.doneMs).toBeGreaterThan(30_000)
  })

  test('is cancelled if it must not be rerun', async () => {
    const grid = await gridOf(1)
    const [low] = await submit(grid, [{ run: LONG, cores: 4, retry: { 'node-loss': 0 } }, URGENT])
    const reason = expect.stringMatching(/^preempted for job .*; the job may not be restarted$/)
    expect(await ends(grid, [low!])).toMatchObject([{ state: 'cancelled', attempt: 1, reason }])
  })

  test('is not started again if it has read its input, so that its files remain the results', async () => {
    const grid = await gridOf(1)
    const [low] = await submit(grid, [{ run: LONG, cores: 4, interactive: { input: true } }, URGENT])
    const reason = expect.stringMatching(/^preempted for job .*; a job that reads your input cannot be moved$/)
    expect(await ends(grid, [low!])).toMatchObject([{ state: 'cancelled', attempt: 1, reason }])
  })

  test('can be one array element, while the others continue', async () => {
    const grid = await gridOf(1)
    const [array] = await submit(grid, [{ run: LONG, array: '1-4' }, URGENT])
    expect(await ends(grid, [array!])).toMatchObject([{ state: 'done' }])
    expect(stoppedCount(grid)).toBe(1)
  })

  test('is replaced by another victim if its controller is down', async () => {
    const grid = await gridOf(2)
    const [here, away] = grid.ids
    grid.drain(away!)
    const [second] = await submit(grid, [{ run: LONG, cores: 2 }], here)
    await submit(grid, [{ run: LONG, cores: 2, priority: -9, 'on-node-loss': 'wait' }], away)
    grid.crash(away!)
    const [urgent] = await submit(grid, [URGENT], here)
    await grid.sim.run(LEASE_MS / 3)
    expect([grid.view(urgent!)!.state, grid.view(second!)!.state]).toEqual(['running', 'queued'])
  })

  test('is never a job in a reservation', async () => {
    const grid = await gridOf(1)
    const reservation = grid.reserve(grid.ids[0]!, { inMs: 1_000, forMs: 300_000, cores: 4 })
    await grid.sim.run(3_000)
    const [reservedJob] = await submit(grid, [{ run: LONG, cores: 4, reservation }, URGENT])
    await grid.sim.run(60_000)
    expect([grid.view(reservedJob!)!.state, stoppedCount(grid)]).toEqual(['running', 0])
  })
})

describe.each([false, true])('under all faults (replicated logs: %s)', (isReplicated) => {
  const SEEDS_COUNT = Number(process.env['ROOST_SEEDS'] ?? 6)

  test('jobs are preempted and all invariants hold', { ...SLOW, timeout: SEEDS_COUNT * 20_000 }, async () => {
    let preemptedCount = 0
    for (let seed = 1; seed <= SEEDS_COUNT; seed++) {
      const grid = faultyGrid(seed, { isReplicated, preemptingCount: 4 })
      const { rng } = grid.sim
      for (let job = 0; job < 14; job++)
        grid.sim.act(rng.below(25_000), () => {
          grid.submit(grid.ids[rng.below(grid.ids.length)]!, {
            run: `exit 0 after ${1 + rng.below(15_000)}`,
            nodes: 1 + rng.below(3),
            cores: 2 + rng.below(3),
            priority: rng.below(4),
            retry: { 'node-loss': rng.below(4) },
            ...(rng.below(4) === 0 && { checkpoint: true }),
          })
        })
      await runFaults(grid, seed)
      const logs = [...grid.acknowledged.keys()].flatMap((id) => grid.logOf(id) ?? [])
      preemptedCount += logs.filter((event) => event.type === 'retrying' && event.cause === 'preemption').length
    }
    expect(preemptedCount).toBeGreaterThan(0)
  })
})
