import { describe, expect, test } from 'vitest'
import { withUpdates } from '../../../../aem/client/index.ts'
import { publicEvent, readDescription, viewOf } from '../../../../aem/protocol/index.ts'
import { amend } from '../../../../aem/protocol/jobspec/index.ts'
import { ALWAYS } from '../../../../sim/jobs/index.ts'
import { SLOW } from '../../../support/long-test.ts'
import { seedsFrom } from '../../../support/seed.ts'
import type { Bugs } from '../job-grid.ts'
import { CAROL, QuotaGrid } from '../quota/quota-grid.ts'
import { nextRevision, update, UpdateGrid } from './update-grid.ts'

const MINUTE = { limits: { time: 60 } }

describe('a running job', () => {
  test.each([
    [60, 120_000, 'done'],
    [60, 0, 'done'],
    [120, 30_000, 'timeout'],
    [null, 30_000, 'timeout'],
  ])('with a limit of %s s changed to %d ms ends as %s, even after a restart', async (time, timeMs, state) => {
    const grid = await UpdateGrid.start({ machineCount: 2 })
    const id = await grid.add(90, { nodes: 2, limits: { time } })
    await update(grid, id, { timeMs })
    for (const node of grid.ids) grid.crash(node)
    for (const node of grid.ids) grid.restart(node)
    await grid.wait(100)
    expect(grid.view(id)).toMatchObject({ state, attempt: 1 })
    expect(grid.errors).toEqual([])
  })

  test.each<[RegExp, (grid: UpdateGrid) => unknown]>([
    [/1 core reserved from/, (grid) => grid.reserve(grid.ids[0]!, { inMs: 200_000 })],
    [/maintenance starts in/, (grid) => grid.drain(grid.ids[1]!, { inMs: 200_000 })],
    [/does not answer/, (grid) => grid.pause(grid.ids[1]!, 15_000)],
  ])('keeps its limit on every node if one says %s', async (reason, obstruct) => {
    const grid = await UpdateGrid.start({ machineCount: 2 })
    const id = await grid.add(90, { nodes: 2, ...MINUTE })
    obstruct(grid)
    await grid.wait(1)
    await expect(update(grid, id, { timeMs: 300_000 })).rejects.toThrow(reason)
    await grid.wait(65)
    expect(grid.view(id)!.update).toBeUndefined()
    for (const { started } of grid.machines.values()) expect(started).toMatchObject([{ limitMs: 60_000 }])
  })

  test('keeps later reservations out of its added time', async () => {
    const grid = await UpdateGrid.start()
    await update(grid, await grid.add(90, MINUTE), { timeMs: 300_000 })
    const reservation = grid.reserve(grid.ids[0]!, { inMs: 200_000 })
    await grid.wait(1)
    expect(grid.view(reservation)!.state).toBe('cancelled')
  })

  test('refuses other changes, other members and a limit that has passed', async () => {
    const grid = await UpdateGrid.start()
    const id = await grid.add(9, MINUTE)
    await expect(update(grid, id, { cores: 2, timeMs: 90_000 })).rejects.toThrow('its cores cannot change')
    await expect(update(grid, id, { timeMs: 90_000 }, CAROL)).rejects.toMatchObject({ code: 'DENIED' })
    await expect(update(grid, id, { timeMs: 12 })).rejects.toThrow('has already passed')
    await grid.wait(10)
    await expect(update(grid, id, { timeMs: 90_000 })).rejects.toThrow('it has ended')
  })

  test('is extended only by core-hours that its quota has left', async () => {
    const lab = await QuotaGrid.start({ coreHours: 1 }, { machineCount: 1 })
    await lab.submit(99, { limits: { time: '30m' } })
    const id = await lab.submit(99, { limits: { time: '10m' } })
    await expect(update(lab.grid, id, { timeMs: 40 * 60_000 })).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
    await update(lab.grid, id, { timeMs: 20 * 60_000 })
  })
})

describe('a queued job', () => {
  test('cannot outgrow its reservation', async () => {
    const grid = await UpdateGrid.start({ cores: 4 })
    const reservation = grid.reserve(grid.ids[0]!, { inMs: 20_000, forMs: 120_000, cores: 2 })
    await grid.wait(1)
    const id = await grid.add(9, { reservation, ...MINUTE })
    await expect(update(grid, id, { cores: 3 })).rejects.toThrow('its reservation has 2 cores')
    await expect(update(grid, id, { timeMs: 121_000 })).rejects.toThrow('its reservation ends at')
    await update(grid, id, { cores: 2, memoryBytes: 1_024, timeMs: 120_000 })
    await grid.wait(35)
    expect(grid.view(id)!.state).toBe('done')
  })

  test('keeps its position and earlier changes, and moves up with its priority', async () => {
    const grid = await UpdateGrid.start({ cores: 2 })
    await grid.add(20, { cores: 2 })
    const [first, second, third] = [await grid.add(1), await grid.add(1, { cores: 2 }), await grid.add(1, { cores: 2 })]
    await update(grid, first, { cores: 2 })
    await update(grid, first, { memoryBytes: 4096 })
    await update(grid, third, { priority: 5 })
    await grid.wait(30)
    expect([...grid.machines.values()][0]!.started.slice(1).map(({ order }) => order.jobId)).toEqual([
      third,
      first,
      second,
    ])
    expect(grid.ordersOf(first)).toMatchObject([{ cores: 2, memoryBytes: 4096, revision: 2 }])
  })

  test('starts once it fits, and keeps the new values private', async () => {
    const grid = await UpdateGrid.start()
    const id = await grid.add(9, { cores: 64 })
    await update(grid, id, { cores: 1, where: 'Secret =!= 1' })
    await grid.wait(1)
    expect(grid.view(id)!.state).toBe('running')
    expect(JSON.stringify(grid.logOf(id)!.map(publicEvent))).not.toMatch(/Secret|"type":"updated"/)
  })

  test('is repeated by a rerun with its changes', () => {
    const raw = { run: 'x', array: '1-9%2', tasks: 2, limits: { time: 9, memory: 99 }, env: { SLURM_MEM_PER_CPU: '1' } }
    const changes = { timeMs: 0, memoryBytes: 512, cores: 8, atOnce: 3 }
    const description = amend(readDescription(raw), { revision: 1, changes })
    expect([description.limits, description.tasks, description.env]).toEqual([
      { memoryBytes: 512 },
      { count: 2, cores: 4 },
      {},
    ])
    expect({ ...readDescription(withUpdates(raw, { changes, description } as never)), revision: 1 }).toEqual(
      description,
    )
  })
})

describe('an array', () => {
  test('extends its running and waiting elements, and follows its throttle', async () => {
    const grid = await UpdateGrid.start({ cores: 3 })
    const [machine] = grid.machines.values()
    const id = await grid.add(20, { array: '1-6%1', limits: { time: 10 } })
    await update(grid, id, { timeMs: 30_000, atOnce: 0 })
    await grid.wait(1)
    expect(machine!.running).toHaveLength(3)
    await update(grid, id, { atOnce: 1 })
    await grid.wait(25)
    expect(machine!.running).toHaveLength(1)
    await grid.wait(60)
    expect(grid.view(id)!.state).toBe('done')
  })

  test('lets one running element have a limit of its own', async () => {
    const grid = await UpdateGrid.start({ cores: 2 })
    const id = await grid.add(20, { array: '1-2', limits: { time: 5 } })
    await update(grid, id, { timeMs: 10_000 })
    await update(grid, `${id}_2`, { timeMs: 30_000 })
    await update(grid, id, { priority: 1 })
    await grid.wait(25)
    const { started } = [...grid.machines.values()][0]!
    expect(Object.fromEntries(started.map(({ order, exit }) => [order.array!.index, exit?.kind]))).toEqual({
      1: 'timeout',
      2: 'exited',
    })
  })

  test('goes back to ranges, with its new throttle and terms', SLOW, async () => {
    const grid = await UpdateGrid.start({ machineCount: 2, cores: 4 })
    const id = await grid.add(0, { run: 'exit 0 in 50, every 290 exit 0 in 4000', array: '1-300%1' })
    expect(await grid.sim.until(() => grid.view(id)!.array!.ranges.length > 0, 9_000)).toBe(true)
    await update(grid, id, { atOnce: 3, memoryBytes: 4096 })
    await grid.wait(40)
    const machines = [...grid.machines.values()]
    const started = machines.flatMap((machine) => machine.started)
    const runningAt = (atMs: number) => started.filter(({ beganMs, endedMs }) => beganMs <= atMs && atMs < endedMs)
    expect([grid.view(id)!.state, started.length]).toEqual(['done', 300])
    expect(Math.max(...started.map(({ beganMs }) => runningAt(beganMs).length))).toBe(3)
    expect(started.filter(({ order }) => order.array!.index > 100 && order.memoryBytes !== 4096)).toEqual([])
    expect(machines.reduce((sum, { unitLogs }) => sum + unitLogs.size, 0)).toBeLessThan(150)
  })

  test('starts no leased element with the old terms', SLOW, async () => {
    const grid = await UpdateGrid.start({ machineCount: 2 })
    const id = await grid.add(0.05, { array: '1-200' })
    expect(await grid.sim.until(() => grid.view(id)!.array!.ranges.length > 0, 9_000)).toBe(true)
    const { array } = await update(grid, id, { memoryBytes: 4096 })
    expect(array!.ranges).toEqual([])
    await grid.wait(1)
    const old = (): unknown[] => grid.ordersOf(id).filter(({ revision }) => !revision)
    const before = old()
    await grid.wait(60)
    expect([grid.view(id)!.state, old(), grid.ordersOf(id).length]).toEqual(['done', before, 200])
  })
})

describe('updates that race with placement, crashes and failovers', SLOW, () => {
  const SEEDS = seedsFrom(1, 6, 200)

  /** Returns the first violation: a unit whose terms differ from its job's log. */
  async function play(seed: number, bugs: Bugs = {}): Promise<string | undefined> {
    const grid = await UpdateGrid.start({
      seed,
      bugs,
      machineCount: 4,
      cores: 8,
      isReplicated: true,
      lossShare: 0.02,
      duplicateShare: 0.05,
    })
    const { sim, ids } = grid
    for (const [name, check] of Object.entries(ALWAYS)) sim.invariant(name, () => check(grid), { everyMs: 1_000 })
    for (let round = 0; round < 8; round++) {
      const id = grid.submit(ids[0]!, { run: 'exit 0 in 9000000', nodes: 1 + (round % 3), limits: { time: '1h' } })
      const send = (): void =>
        grid.sign('update', id, ids[0]!, nextRevision(grid.view(id), { timeMs: 3e6 + sim.rng.below(1e6) }))
      for (const atMs of [sim.rng.below(200), 3_000]) sim.act(atMs, send)
      const victims = [ids[0]!, ids[sim.rng.below(4)]!].slice(sim.rng.below(2))
      sim.act(3_000 + sim.rng.below(120), () => victims.forEach((node) => grid.crash(node)))
      sim.act(4_000 + sim.rng.below(9_000), () => victims.forEach((node) => grid.restart(node)))
      await grid.wait(20)
    }
    await grid.wait(90)
    for (const { order, limitMs, exit } of [...grid.machines.values()].flatMap(({ started }) => started)) {
      const log = grid.logOf(order.jobId)!
      const placedAt = log.findIndex((event) => event.type === 'placed' && event.attempt === order.attempt)
      if (order.revision !== viewOf(log.slice(0, placedAt))!.update?.revision) return 'an old revision was placed'
      if (!exit && limitMs !== viewOf(log)!.description.limits.timeMs) return 'a time limit is not the logged one'
    }
    return undefined
  }

  test.each(SEEDS)('leave every unit with the terms in its log, with seed %d', async (seed) => {
    expect(await play(seed)).toBeUndefined()
  })

  test.each(['ignoresNewLimits', 'commitsOnRestart'])('expose the planted bug %s', async (bug) => {
    let violation: string | undefined
    for (let seed = 1; seed <= 20 && !violation; seed++) violation = await play(seed, { [bug]: true })
    expect(violation).toBe('a time limit is not the logged one')
  })
})
