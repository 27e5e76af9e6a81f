import { describe, expect, test } from 'vitest'
import type { JobId } from '../../../../aem/protocol/index.ts'
import type { Process } from '../../../../sim/jobs/index.ts'
import { assertInvariants, faultyGrid, runFaults } from '../faults.ts'
import { JobGrid, type Bugs } from '../job-grid.ts'
import { seedsFrom } from '../../../support/seed.ts'
import { SLOW } from '../../../support/long-test.ts'

/** Returns all processes started for a job in start order, each with the progress that it resumed from. */
function startsOf(grid: JobGrid, id: JobId): Process[] {
  const started = [...grid.machines.values()].flatMap((machine) => machine.started)
  return started.filter(({ order }) => order.jobId === id).toSorted((one, other) => one.beganMs - other.beganMs)
}

async function running(
  seed: number,
  description: Readonly<Record<string, string | number | boolean | Readonly<Record<string, string>>>>,
): Promise<{ grid: JobGrid; home: string; id: JobId }> {
  const grid = new JobGrid({ seed, machineCount: 4, cores: 2 })
  // Disable disk faults, because these tests do not retry their requests.
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  await grid.sim.run(100)
  const origin = grid.ids[0]!
  const id = grid.submit(origin, { checkpoint: true, cores: 2, ...description })
  await until(grid, () => grid.view(id)?.units.every(({ state }) => state === 'running') === true)
  return { grid, home: origin, id }
}

async function until(grid: JobGrid, isSo: () => boolean, withinMs = 300_000): Promise<void> {
  expect(await grid.sim.until(isSo, withinMs)).toBe(true)
}

test('a program that exits with 85 is checkpointed and resumed until it exits with another code', async () => {
  const { grid, id } = await running(1, { run: 'exit 0 in 10000 by 3000', nodes: 2 })
  await until(grid, () => grid.view(id)?.state === 'done')
  const starts = startsOf(grid, id).filter(({ order }) => order.index === 0)
  expect(starts.map(({ doneMs }) => doneMs)).toEqual([0, 3_000, 6_000, 9_000])
  expect(grid.view(id)).toMatchObject({ retried: { nodeLoss: 0, exit: 0 }, checkpoints: { lastNumber: 3 } })
})

test('array elements are checkpointed individually, and checkpointing the array covers all running ones', async () => {
  const grid = new JobGrid({ seed: 10, machineCount: 4, cores: 2 })
  await grid.sim.run(100)
  const origin = grid.ids[0]!
  const id = grid.submit(origin, { run: 'exit 0 in 20000 by 9000', array: '1-3', checkpoint: true })
  await until(grid, () => grid.view(id)?.state === 'running')
  await grid.sim.run(4_000)
  grid.sign('checkpoint', id, origin)
  await until(grid, () => grid.view(id)?.state === 'done')
  const begun = [1, 2, 3].map((element) => startsOf(grid, `${id}_${element}`).map(({ doneMs }) => doneMs))
  expect(begun).toEqual([1, 2, 3].map(() => [0, 9_000, 18_000]))
  const log = grid.logOf(id)!.flatMap((event) => (event.type === 'elements' ? event.events : []))
  expect(log.filter(({ event }) => event.type === 'checkpointed')).toHaveLength(9)
})

test('a gang fails if only some of its units exit with 85', async () => {
  const { grid, home: origin, id } = await running(2, { run: 'exit 0 in 20000 by 4000', nodes: 2 })
  const { node } = grid.view(id)!.units[1]!
  // Make one unit exit with a different status.
  const [process] = grid.machines.get(node!)!.started
  grid.sign('signal', id, origin, { signal: 'TERM', units: [1] })
  await until(grid, () => process!.exit !== undefined)
  await until(grid, () => grid.view(id)?.state === 'failed')
  expect(grid.view(id)).toMatchObject({ exitCode: 85, attempt: 1 })
  expect(grid.view(id)?.checkpoints).toBe(undefined)
})

test('a job keeps running after a checkpoint and resumes from it after losing its node', async () => {
  const { grid, home: origin, id } = await running(3, { run: 'exit 0 in 100000' })
  await grid.sim.run(20_000)
  grid.sign('checkpoint', id, origin)
  await until(grid, () => grid.view(id)?.checkpoints?.kept.length === 1)
  expect(grid.view(id)).toMatchObject({ state: 'running', attempt: 1 })
  const { node } = grid.view(id)!.units[0]!
  await grid.sim.run(20_000)
  if (node !== origin) grid.powerLoss(node!)
  else grid.sign('restart', id, origin)
  await until(grid, () => grid.view(id)?.state === 'done')
  const [, again] = startsOf(grid, id)
  expect(again!.doneMs).toBeGreaterThan(20_000)
  expect(again!.doneMs).toBeLessThan(25_000)
})

test('takes periodic checkpoints and keeps the last three', async () => {
  const { grid, id } = await running(4, { run: 'exit 0 in 100000', checkpoint: { every: '20s' } })
  await until(grid, () => grid.view(id)?.state === 'done')
  const { kept, lastNumber } = grid.view(id)!.checkpoints!
  expect({ lastNumber, kept: kept.map(({ number }) => number) }).toEqual({ lastNumber: 4, kept: [2, 3, 4] })
})

test('signals the program and gives it time to save before the checkpoint', async () => {
  const {
    grid,
    home: origin,
    id,
  } = await running(5, {
    run: 'exit 0 in 100000',
    checkpoint: { signal: 'USR1', within: '30s' },
  })
  grid.sign('checkpoint', id, origin)
  await grid.sim.run(29_000)
  const { node } = grid.view(id)!.units[0]!
  expect(grid.machines.get(node!)!.signals).toMatchObject([{ signal: 'USR1' }])
  expect(grid.view(id)!.checkpoints!.kept).toEqual([])
  await until(grid, () => grid.view(id)!.checkpoints!.kept.length === 1, 10_000)
})

test('a gang keeps running without a checkpoint while one unit cannot be saved', async () => {
  const { grid, home: origin, id } = await running(6, { run: 'exit 0 in 100000', nodes: 3 })
  const away = grid.view(id)!.units.find(({ node }) => node !== origin)!.node!
  grid.pause(away, 90_000)
  grid.machines.get(away)!.work.kept.clear()
  grid.sign('checkpoint', id, origin)
  await grid.sim.run(5_000)
  expect(grid.view(id)!.checkpoints).toMatchObject({ kept: [], making: { reason: 'requested by the owner' } })
  expect(grid.view(id)!.state).toBe('running')
})

test('migrating and draining move a job to another node with its progress', async () => {
  const { grid, home: origin, id } = await running(7, { run: 'exit 0 in 200000' })
  const at = (): string => grid.view(id)!.units[0]!.node!
  const been = [at()]
  for (const action of ['migrate', 'drain']) {
    const before = at()
    if (action === 'migrate') grid.sign('migrate', id, origin)
    else grid.drain(before, { movesOut: true })
    await until(grid, () => grid.view(id)!.state === 'running' && at() !== before)
    been.push(at())
  }
  expect(new Set(been).size).toBeGreaterThan(1)
  await until(grid, () => grid.view(id)?.state === 'done')
  const worked = startsOf(grid, id)
  expect(worked).toHaveLength(3)
  expect(worked.map(({ doneMs }) => doneMs > 0)).toEqual([false, true, true])
})

test('the owner can restart a job from an earlier checkpoint', async () => {
  const { grid, home: origin, id } = await running(8, { run: 'exit 0 in 200000', checkpoint: { every: '10s' } })
  await until(grid, () => grid.view(id)?.checkpoints?.kept.length === 3)
  const restart = (checkpoint: number): Promise<unknown> =>
    grid.sim.runTask(
      () => grid.services.get(origin)!.perform('restart', id, grid.statement('job.restart', { jobId: id, checkpoint })),
      20_000,
    )
  await expect(restart(7)).rejects.toMatchObject({ code: 'CONFLICT', message: expect.stringContaining('1, 2, 3') })
  await restart(1)
  await until(grid, () => startsOf(grid, id).length === 2)
  const [, again] = startsOf(grid, id)
  expect(again!.doneMs).toBeLessThan(15_000)
})

test('a job that has not enabled checkpoints cannot be checkpointed', async () => {
  const { grid, home: origin, id } = await running(9, { run: 'exit 85 in 60000', checkpoint: false })
  const action = grid.sim.runTask(
    () => grid.services.get(origin)!.perform('checkpoint', id, grid.statement('job.checkpoint', { jobId: id })),
    20_000,
  )
  await expect(action).rejects.toMatchObject({ code: 'CONFLICT' })
  await until(grid, () => grid.view(id)?.state === 'failed')
  expect(grid.view(id)?.exitCode).toBe(85)
})

describe('a job with tasks on several nodes', () => {
  const GANG = { run: 'exit 0 in 300000', nodes: 2, tasks: 2, checkpoint: { signal: 'USR1', within: '5s' } }
  const frozenCount = (grid: JobGrid): number => [...grid.machines.values()].filter((one) => one.suspended.size).length
  const signalsCount = (grid: JobGrid): number => [...grid.machines.values()].flatMap(({ signals }) => signals).length
  const hasFailed = (grid: JobGrid, id: JobId): boolean =>
    grid.logOf(id)!.some(({ type }) => type === 'checkpoint-failed')

  /** Starts a checkpoint, and returns as soon as all units are frozen. */
  async function frozen(): ReturnType<typeof running> {
    const started = await running(11, { ...GANG, nodes: 3, tasks: 3, 'on-node-loss': 'wait' })
    const { grid, id, home } = started
    grid.sign('checkpoint', id, home)
    await grid.sim.run(5_000)
    for (let waitedMs = 0; frozenCount(grid) < 3 && waitedMs < 5_000; waitedMs += 5) await grid.sim.run(5)
    expect(frozenCount(grid)).toBe(3)
    return started
  }

  test('is saved on all nodes when its command exits with 85', async () => {
    const { grid, id } = await running(11, { ...GANG, run: 'exit 0 in 10000 by 6000' })
    await until(grid, () => grid.view(id)?.state === 'done')
    expect(startsOf(grid, id).map(({ order }) => order.saved?.checkpoint)).toEqual([undefined, undefined, 1, 1])
  })

  test('leaves a draining node as a whole, without running on', async () => {
    const { grid, id } = await running(11, GANG)
    grid.drain(grid.view(id)!.units[1]!.node!, { movesOut: true })
    await until(grid, () => startsOf(grid, id).length === 4)
    const [killed, restored] = [{ exit: { signal: 'KILL' } }, { order: { saved: { checkpoint: 1 } } }]
    expect(startsOf(grid, id)).toMatchObject([killed, killed, restored, restored])
    expect(signalsCount(grid)).toBe(2)
  })

  test('moves to the only spare node', async () => {
    const { grid, id, home } = await running(11, { ...GANG, nodes: 3, tasks: 3 })
    grid.sign('migrate', id, home)
    await until(grid, () => startsOf(grid, id).length === 6)
    expect([...grid.machines.values()].filter(({ started }) => started.length === 0)).toHaveLength(0)
  })

  test('thaws if its controller falls silent, which fails the round', async () => {
    const { grid, id, home } = await frozen()
    grid.partition([[home], grid.ids.filter((node) => node !== home)])
    await until(grid, () => frozenCount(grid) === 0)
    grid.heal()
    await until(grid, () => hasFailed(grid, id))
    expect(grid.view(id)).toMatchObject({ state: 'running', attempt: 1, checkpoints: { kept: [] } })
  })

  test('is not signalled again after its workers and its controller restart', async () => {
    const { grid, id, home } = await frozen()
    for (const node of grid.ids) grid.crash(node)
    for (const node of grid.ids) grid.restart(node)
    await until(grid, () => hasFailed(grid, id))
    expect([signalsCount(grid), frozenCount(grid)]).toEqual([3, 0])
    await grid.sim.run(1_000)
    grid.sign('migrate', id, home)
    await until(grid, () => grid.view(id)?.state === 'done', 400_000)
    await grid.sim.run(10_000)
    expect(grid.view(id)).toMatchObject({ attempt: 2, checkpoints: { kept: [{ number: 2, unitsCount: 3 }] } })
    assertInvariants(grid, 11)
  })
})

describe.each([
  ['with a local log', { isReplicated: false }],
  ['with a replicated log', { isReplicated: true }],
])('jobs %s whose workers and controllers crash at random times', (_where, options) => {
  test.each(seedsFrom(2_000, 3, 6))(
    'seed %i never runs a job twice concurrently or repeats checkpointed work',
    SLOW,
    async (seed) => {
      const grid = await faultRun(seed, options)
      const saved = [...grid.acknowledged.keys()].filter((id) => grid.view(id)?.checkpoints?.kept.length)
      expect(saved.length).toBeGreaterThan(0)
    },
  )
})

test('the invariants detect replicas that discard checkpoints', async () => {
  const broken = faultRun(2_000, { bugs: { forgetfulSavers: true } })
  await expect(broken).rejects.toThrow('checkpointed work is not repeated')
})

test.each(seedsFrom(2_002, 2, 6))('seed %i restarts gangs only from consistent cuts', SLOW, async (seed) => {
  expect(await gangRun(seed)).toBeGreaterThan(0)
})

test('the invariants detect units that thaw before all are captured', SLOW, async () => {
  await expect(gangRun(2_000, { thawsEarly: true })).rejects.toThrow('a cut taken while another unit ran')
})

/** Checkpoints, moves and restarts long-running gangs during and after faults. Returns how many units were restored. */
async function gangRun(seed: number, bugs: Bugs = {}): Promise<number> {
  const grid = faultyGrid(seed, { bugs, isReplicated: true })
  const checkpoint = { every: '8s', signal: 'USR1', within: '1s' }
  const gang = { run: 'exit 0 in 60000', nodes: 2, checkpoint, retry: { 'node-loss': 100 } }
  for (const [job, at] of grid.ids.entries())
    grid.sim.act(1_000 + job * 1_000, () => {
      const id = grid.submit(at, { ...gang, ...(job % 2 === 0 && { tasks: 2 }) })
      for (const action of ['migrate', 'restart', 'migrate', 'restart'] as const)
        grid.sim.act(grid.sim.rng.below(90_000), () => grid.sign(action, id, at))
    })
  await runFaults(grid, seed)
  return [...grid.acknowledged.keys()].flatMap((id) => startsOf(grid, id)).filter(({ order }) => order.saved).length
}

/** Runs a minute of faults while jobs checkpoint themselves and are checkpointed, migrated and restarted. */
async function faultRun(seed: number, options: { bugs?: Bugs; isReplicated?: boolean } = {}): Promise<JobGrid> {
  const grid = faultyGrid(seed, options)
  const { rng } = grid.sim
  for (let job = 0; job < 8; job++) {
    const at = grid.ids[rng.below(grid.ids.length)]!
    grid.sim.act(rng.below(10_000), () => {
      const by = rng.below(2) === 0 ? ` by ${8_000 + rng.below(5_000)}` : ''
      const description = {
        run: `exit 0 in ${10_000 + rng.below(20_000)}${by}`,
        nodes: 1 + rng.below(3),
        cores: 1 + rng.below(2),
        checkpoint: rng.below(2) === 0 ? true : { every: '4s' },
        retry: { 'node-loss': 100 },
        ...(job % 3 === 0 && { tasks: { 'per-node': 1 } }),
      }
      const jobId = grid.submit(at, description)
      for (const action of ['checkpoint', 'migrate', 'restart'] as const)
        if (rng.below(2) === 0) grid.sim.act(rng.below(40_000), () => grid.sign(action, jobId, at))
    })
  }
  await runFaults(grid, seed)
  return grid
}
