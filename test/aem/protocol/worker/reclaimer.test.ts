import { describe, expect, test } from 'vitest'
import type { JobId, LendingPort, UnitId } from '../../../../aem/protocol/index.ts'
import type { AfterPause } from '../../../../aem/protocol/ports/index.ts'
import { VACATE_MS } from '../../../../aem/protocol/worker/reclaimer.ts'
import type { Plain } from '../../../../overlay/index.ts'
import { ALWAYS, type Machine } from '../../../../sim/jobs/index.ts'
import { JobGrid } from '../job-grid.ts'

const LONG = 'exit 0 in 3000000'
const NO_RETRIES = { nodeLoss: 0, exit: 0 }

type Terms = { -readonly [Key in keyof LendingPort]: LendingPort[Key] }

function termsFor(machine: Machine): Terms {
  return {
    limits: undefined,
    pause: undefined,
    refusal: undefined,
    graceMsMax: 120_000,
    marks: new Map<UnitId, AfterPause>(),
    overuseOf: () => undefined,
    isSuspended: (unitId) => machine.suspended.has(unitId),
  }
}

/** Builds a grid in which jobs are submitted at `origin` and can run only on `lender`, until `origin` is undrained. */
async function lendingGrid({ seed = 1, lossShare = 0, losesMarks = false, hasExactSearch = false } = {}) {
  const all = new Map<Machine, Terms>()
  const grid = new JobGrid({
    ...{ seed, lossShare, hasExactSearch, machineCount: 2, cores: 2 },
    portsOf(machine) {
      const lending = all.get(machine) ?? termsFor(machine)
      if (losesMarks) lending.marks = new Map()
      all.set(machine, lending)
      const capacity = {
        memoryBytes: 2 ** 34,
        get cores() {
          return lending.limits?.cores ?? 2
        },
      }
      return { lending, capacity }
    },
  })
  for (const [name, check] of Object.entries(ALWAYS)) grid.sim.invariant(name, () => check(grid), { everyMs: 1_000 })
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  await grid.sim.run(100)
  const [origin, lender] = grid.ids as [string, string]
  const machine = grid.machines.get(lender)!
  const run = (ms: number) => grid.sim.run(ms)
  const change = async (terms: Partial<Terms>): Promise<void> => {
    Object.assign(all.get(machine)!, terms)
    grid.sim.act(0, () => void grid.services.get(lender)!.reclaim())
    await run(10)
  }
  const reason = 'paused by its owner'
  grid.drain(origin)
  await run(10)
  return {
    ...{ grid, all, origin, lender, machine, run, change },
    pause: (moveInMs = Infinity) => change({ pause: { reason, moveAtMs: grid.wallMs + moveInMs }, refusal: reason }),
    pauseFlexibly: (forMs?: number) =>
      change({
        pause: { reason, moveAtMs: 0, isFlexible: true, untilMs: forMs && grid.wallMs + forMs },
        refusal: reason,
      }),
    resume: () => change({ pause: undefined, refusal: undefined }),
    /** Returns the jobs whose processes are using the lender's CPU. */
    active: () => machine.running.filter(({ unitId }) => !machine.suspended.has(unitId)).map(({ jobId }) => jobId),
    async start(description: Record<string, Plain> = {}): Promise<JobId> {
      const id = grid.submit(origin, { run: LONG, ...description })
      await run(2_000)
      return id
    },
    async restart(): Promise<void> {
      grid.crash(lender)
      grid.restart(lender)
      await run(2_000)
    },
  }
}

describe('a departing node', () => {
  test('is not vacant until the final copy of a resumable unit is logged', async () => {
    const { grid, lender, start, pause } = await lendingGrid()
    const id = await start({ resume: true })
    const agent = grid.services.get(lender)!
    await pause(0)
    expect(await grid.sim.until(() => agent.unevacuatedCount() === 0, 11_000)).toBe(true)
    expect(grid.view(id)!.checkpoints?.kept).toHaveLength(1)
  })

  test('stops waiting for a controller that asks for no copy', async () => {
    const { grid, origin, lender, start, pause, run } = await lendingGrid()
    await start({ resume: true })
    await start()
    grid.crash(origin)
    await pause(0)
    await run(18_000)
    expect(grid.services.get(lender)!.unevacuatedCount()).toBe(1)
    await run(30_000)
    expect(grid.services.get(lender)!.unevacuatedCount()).toBe(0)
  })
})

describe('a node whose owner takes it out of the grid', () => {
  const RETIRING = { isRetiring: true, refusal: 'its owner is taking it out of the grid' }
  const ONCE = { run: 'exit 0 in 200000', retry: { 'node-loss': 0 } }

  test('moves the jobs that may restart, and lets the others finish', async () => {
    const { grid, lender, start, change, active, run } = await lendingGrid()
    const [once, movable] = [await start(ONCE), await start()]
    await run(90_000)
    await change(RETIRING)
    await run(5_000)
    expect(active()).toEqual([once])
    expect(grid.view(movable)).toMatchObject({ state: 'queued', retried: NO_RETRIES })
    await run(150_000)
    expect(grid.view(once)).toMatchObject({ state: 'done', attempt: 1 })
    expect(grid.services.get(lender)!.unevacuatedCount()).toBe(0)
  })

  test('evicts only the jobs that may restart if their controller is silent', async () => {
    const { grid, origin, machine, start, change, run } = await lendingGrid()
    const once = await start({ 'on-node-loss': 'wait' })
    await start()
    grid.crash(origin)
    await change(RETIRING)
    await run(60_000)
    expect(machine.running.map(({ jobId }) => jobId)).toEqual([once])
  })

  test("keeps its owner's pause in force", async () => {
    const { start, change, pauseFlexibly, resume, active, run } = await lendingGrid()
    const once = await start(ONCE)
    await pauseFlexibly()
    await change(RETIRING)
    await run(30_000)
    expect(active()).toEqual([])
    await resume()
    expect(active()).toEqual([once])
  })
})

test('a starved unit keeps running, and moves only once another node is free', async () => {
  const { grid, origin, start, change, active, run } = await lendingGrid({ hasExactSearch: true })
  const id = await start()
  await run(60_000)
  const starve = async (): Promise<void> => {
    await change({ starvedMsOf: () => 61_000 })
    await run(5_000)
  }
  await starve()
  expect(active()).toEqual([id])
  grid.undrain(origin)
  await run(10_000)
  await starve()
  expect(grid.view(id)).toMatchObject({ state: 'running', units: [{ node: origin }], retried: NO_RETRIES })
})

test.each([1, 2, 3, 4, 5, 6])('a starved unit does not start again on the same node (seed %i)', async (seed) => {
  const { grid, origin, start, change, run } = await lendingGrid({ seed, hasExactSearch: true })
  const id = await start()
  grid.undrain(origin)
  await run(60_000)
  await change({ starvedMsOf: () => 70_000 })
  await run(10_000)
  expect(grid.view(id)).toMatchObject({ state: 'running', attempt: 2, units: [{ node: origin }] })
})

test('a job that dies of a lowered limit uses no retry, and waits for a node that takes it', async () => {
  const { grid, origin, start, change, run } = await lendingGrid()
  const id = await start({ run: 'exit 137 in 20000' })
  await change({ noteExit: () => 'lends less memory', blockerOf: () => 'it lends too little' })
  await run(300_000)
  expect(grid.view(id)).toMatchObject({ state: 'queued', retried: NO_RETRIES })
  grid.undrain(origin)
  const isMoved = (): boolean => grid.view(id)!.state === 'running' && grid.view(id)!.units[0]!.node === origin
  expect(await grid.sim.until(isMoved, 120_000)).toBe(true)
})

describe('a short pause', () => {
  test('suspends jobs at once, admits none, and resumes them in the same attempt', async () => {
    const { grid, start, pause, resume, active, run } = await lendingGrid()
    const first = await start()
    await pause(120_000)
    expect(active()).toEqual([])
    const second = await start()
    await run(100_000)
    expect(grid.view(second)!.state).toBe('queued')
    await resume()
    expect(active()).toEqual([first])
    await run(60_000)
    expect(active()).toEqual([first, second])
    expect(grid.view(first)).toMatchObject({ state: 'running', attempt: 1 })
  })

  test("cannot be ended by the job's owner", async () => {
    const { grid, origin, machine, start, pause, resume, active, run } = await lendingGrid()
    const id = await start({ checkpoint: { signal: 'USR1', within: '30s' } })
    await pause()
    for (const action of ['suspend', 'resume', 'signal', 'checkpoint'] as const) {
      grid.sign(action, id, origin, action === 'signal' ? { signal: 'CONT' } : {})
      for (let step = 0; step < 30; step++) {
        await run(100)
        expect(active()).toEqual([])
      }
    }
    expect(machine.signals).toEqual([])
    await resume()
    await run(1_000)
    expect(active()).toEqual([id])
    expect(machine.signals.map(({ signal }) => signal)).toEqual(['USR1'])
  })

  test('leaves a job suspended that its owner had suspended, even after a restart', async () => {
    const { grid, origin, start, pause, resume, restart, active, run } = await lendingGrid()
    const [suspended, other] = [await start(), await start()]
    grid.sign('suspend', suspended, origin)
    await run(1_000)
    await pause()
    await restart()
    expect(active()).toEqual([])
    await resume()
    expect(active()).toEqual([other])
  })
})

describe('a long pause', () => {
  test('moves a job more often than it may be retried', async () => {
    const { grid, machine, start, pause, resume, run } = await lendingGrid()
    const id = await start()
    for (let round = 0; round < 5; round++) {
      await pause(5_000)
      await run(8_000)
      expect(machine.running).toEqual([])
      await resume()
      await run(60_000)
    }
    expect(grid.view(id)).toMatchObject({ state: 'running', retried: NO_RETRIES })
    expect(machine.started).toHaveLength(6)
  })

  test('lets a job write a checkpoint, from which it continues elsewhere', async () => {
    const { grid, origin, machine, start, pause, active, run } = await lendingGrid()
    const id = await start({ checkpoint: { signal: 'USR1', within: '20s' } })
    grid.undrain(origin)
    await pause(5_000)
    await run(10_000)
    expect(active()).toEqual([id])
    await run(30_000)
    expect(machine.running).toEqual([])
    expect(grid.machines.get(origin)!.started[0]!.doneMs).toBeGreaterThan(0)
    expect(grid.view(id)).toMatchObject({ state: 'running', retried: NO_RETRIES })
  })

  test('saves all units of a job with tasks before it leaves', async () => {
    const { grid, origin, machine, start, pause, resume, run } = await lendingGrid()
    grid.undrain(origin)
    await run(10)
    const id = await start({ nodes: 2, tasks: 2, checkpoint: { signal: 'USR1', within: '5s' } })
    await pause(1_000)
    await run(20_000)
    expect([machine.running.length, machine.signals.length]).toEqual([0, 1])
    await resume()
    await run(90_000)
    expect(machine.running).toMatchObject([{ saved: { checkpoint: 1 } }])
    expect(grid.view(id)).toMatchObject({ state: 'running', retried: NO_RETRIES })
  })

  test.each([
    ['a job', {}, VACATE_MS.plain],
    ['a job with checkpoints', { checkpoint: true }, 45_000],
    [
      'a job without a lease',
      { checkpoint: true, 'on-node-loss': 'wait', retry: { 'node-loss': 1 } },
      VACATE_MS.checkpoint,
    ],
  ])('evicts %s whose controller is down, without charging a retry', async (_, description, withinMs) => {
    const { grid, origin, machine, start, pause, restart, run } = await lendingGrid()
    const id = await start(description)
    grid.crash(origin)
    await pause(0)
    await run(withinMs + 2_000)
    expect(machine.running).toEqual([])
    await restart()
    grid.undrain(origin)
    grid.restart(origin)
    await run(60_000)
    expect(grid.view(id)).toMatchObject({ state: 'running', retried: NO_RETRIES, units: [{ node: origin }] })
    expect([...machine.unitLogs.values()].map((log) => log.at(-1)!.type)).toEqual(['settled'])
  })

  test('keeps a job that may stay while its controller is down for longer than the lease', async () => {
    const { grid, origin, machine, start, pause, run } = await lendingGrid()
    await start()
    grid.crash(origin)
    await pause(600_000)
    await run(120_000)
    expect(machine.running).toHaveLength(1)
  })

  test('keeps a reservation until its period begins', async () => {
    const { grid, origin, lender, pause, run } = await lendingGrid()
    grid.reserve(origin, { inMs: 300_000, forMs: 600_000 })
    await run(2_000)
    await pause(0)
    await run(290_000)
    expect(grid.services.get(lender)!.capacityReport().reserved).toHaveLength(1)
    await run(20_000)
    expect(grid.services.get(lender)!.capacityReport().reserved).toBeUndefined()
  })
})

describe('a pause without a deadline', () => {
  test.each([
    ['keeps work that is longer than the wait', {}, 6, 5, 'free', true],
    ['moves work that is shorter than the wait', {}, 2, 5, 'free', false],
    ['moves long work that has checkpoints', { checkpoint: true }, 6, 5, 'free', false],
    ['keeps a job that has nowhere to go', {}, 2, 600, 'drained', true],
    ['keeps a job that may not run twice', { retry: { 'node-loss': 0 } }, 0, 600, 'free', true],
    ['keeps a job out of a queue during a short wait', {}, 2, 5, 'busy', true],
    ['moves a job to a queue for a long wait', {}, 2, 60, 'busy', false],
    ['gives up seconds of work for a long wait', {}, 0, 60, 'drained', false],
  ])('%s', async (_, description, workMinutes, pauseMinutes, otherNode, stays) => {
    const { grid, origin, machine, start, pauseFlexibly, resume, active, run } = await lendingGrid({
      hasExactSearch: true,
    })
    const id = await start(description)
    if (otherNode !== 'drained') grid.undrain(origin)
    if (otherNode === 'busy') await start({ cores: 2 })
    await run(workMinutes * 60_000)
    await pauseFlexibly(pauseMinutes * 60_000)
    expect(active()).toEqual([])
    await run(60_000)
    expect(machine.running).toHaveLength(stays ? 1 : 0)
    await resume()
    await run(60_000)
    expect(grid.view(id)).toMatchObject({ state: 'running', attempt: stays ? 1 : 2, retried: NO_RETRIES })
    expect(machine.suspended.size).toBe(0)
  })

  test.each([1, 2])('moves only as many jobs as fit into %i free cores', async (freeCores) => {
    const { grid, origin, machine, start, pauseFlexibly, run } = await lendingGrid({ hasExactSearch: true })
    await start()
    await start()
    grid.undrain(origin)
    if (freeCores === 1) await start()
    await pauseFlexibly(300_000)
    await run(60_000)
    expect(machine.running).toHaveLength(2 - freeCores)
  })

  test('moves a job once it has waited as long as it ran, if the end is unknown', async () => {
    const { grid, origin, machine, start, pauseFlexibly, run } = await lendingGrid({ hasExactSearch: true })
    const id = await start()
    grid.undrain(origin)
    await run(200_000)
    await pauseFlexibly()
    await run(190_000)
    expect(machine.running).toHaveLength(1)
    await run(30_000)
    expect(grid.view(id)).toMatchObject({ state: 'running', units: [{ node: origin }] })
  })

  test('frees the memory when the owner then sets a deadline', async () => {
    const { machine, start, pause, pauseFlexibly, run } = await lendingGrid({ hasExactSearch: true })
    await start()
    await pauseFlexibly()
    await run(30_000)
    expect(machine.running).toHaveLength(1)
    await pause(0)
    await run(2_000)
    expect(machine.running).toEqual([])
  })
})

test('an evicted job leaves without using a retry, stays away, and blocks no other job', async () => {
  const { grid, machine, start, change, active, run } = await lendingGrid()
  const [evicted, other] = [await start(), await start()]
  await change({ isEvicted: (id) => id === evicted })
  expect(active()).toEqual([other])
  await run(120_000)
  expect(machine.running).toHaveLength(1)
  const next = await start({ run: 'exit 0 in 100' })
  expect(grid.view(next)!.state).toBe('done')
  await change({ isEvicted: () => false })
  await run(120_000)
  expect(grid.view(evicted)).toMatchObject({ state: 'running', retried: NO_RETRIES })
})

test.each([true, false])('a pause spares only the member whom it exempts: %s', async (isExempt) => {
  const { grid, start, change, active } = await lendingGrid()
  const first = await start()
  await change({ pause: { reason: 'paused outside its hours', exempts: isExempt ? grid.view(first)!.owner : 'bob' } })
  const second = await start()
  expect(active()).toEqual(isExempt ? [first, second] : [])
  expect(grid.view(second)!.state).toBe(isExempt ? 'running' : 'queued')
})

describe('the grace period', () => {
  const pause = { reason: 'paused by its owner', moveAtMs: 0 }

  test.each([
    ['is honoured in a pause', '90s', { pause }, 90_000],
    ['is honoured when the offer is lowered', '30s', { limits: { cores: 0 } }, 30_000],
    ["ends at the owner's limit", '10m', { pause, graceMsMax: 22_000 }, 22_000],
    ['is short for a unit over the disk limit', '10m', { limits: {}, overuseOf: () => 'lends less disk' }, 5_000],
  ])('%s', async (_, grace, terms, expectedMs) => {
    const { grid, machine, start, change, active, run } = await lendingGrid()
    const id = await start({ grace })
    await change({ ...terms, refusal: pause.reason })
    await run(expectedMs - 1_000)
    expect(active()).toEqual([id])
    await run(4_000)
    expect(machine.running).toEqual([])
    expect(grid.view(id)).toMatchObject({ state: 'queued', retried: NO_RETRIES })
  })

  test('also applies to tasks whose command runs on another node', async () => {
    const { grid, all, origin, start, run } = await lendingGrid()
    grid.undrain(origin)
    await run(1_000)
    const id = await start({ nodes: 2, tasks: 2, grace: '60s' })
    const node = grid.view(id)!.units[1]!.node!
    const holder = grid.machines.get(node)!
    Object.assign(all.get(holder)!, { pause, refusal: pause.reason })
    grid.sim.act(0, () => void grid.services.get(node)!.reclaim())
    await run(55_000)
    expect([holder.running.length, holder.suspended.size]).toEqual([1, 0])
    await run(10_000)
    expect(holder.running).toEqual([])
    expect(grid.view(id)).toMatchObject({ state: 'queued', retried: NO_RETRIES })
  })
})

describe('a lower offer', () => {
  test('moves the newest job, which returns when the offer is raised', async () => {
    const { grid, start, change, active, run } = await lendingGrid()
    const [older, newer] = [await start(), await start()]
    await change({ limits: { cores: 1 } })
    expect(active()).toEqual([older])
    await run(30_000)
    expect(grid.view(newer)).toMatchObject({ state: 'queued', retried: NO_RETRIES })
    await change({ limits: undefined })
    await run(30_000)
    expect(active()).toEqual([older, newer])
  })

  test("may delete a finished unit's files, but not at once", async () => {
    const { grid, lender, machine, start, run } = await lendingGrid()
    await start({ run: 'exit 0 in 100' })
    const discard = () => grid.services.get(lender)!.discard(machine.started[0]!.order.unitId)
    expect(await discard()).toBe(false)
    await run(60_000)
    expect(await discard()).toBe(true)
    expect(machine.processes.size).toBe(0)
  })

  test('gives up only the reservations that no longer fit', async () => {
    const { grid, origin, lender, change, run } = await lendingGrid()
    for (const inMs of [300_000, 310_000, 900_000]) grid.reserve(origin, { inMs })
    await run(5_000)
    const [first, , last] = grid.services.get(lender)!.capacityReport().reserved!
    await change({ limits: { cores: 1 } })
    await run(5_000)
    expect(grid.services.get(lender)!.capacityReport().reserved).toEqual([first, last])
  })
})

describe('random pauses, restarts and lost messages', () => {
  async function simulate(seed: number, losesMarks: boolean): Promise<void> {
    const lending = await lendingGrid({ seed, lossShare: 0.05, losesMarks })
    const { grid, machine, run, active } = lending
    const { rng } = grid.sim
    const ids = [await lending.start(), await lending.start({ checkpoint: true })]
    for (let round = 0; round < 8; round++) {
      await run(rng.below(40_000))
      await lending.pause(rng.below(30_000))
      if (rng.below(2) === 0) await lending.restart()
      await run(2_000 + rng.below(20_000))
      expect(active(), 'no job runs during a pause').toEqual([])
      await lending.resume()
      await run(2_000)
      expect(active(), 'no job stays suspended').toHaveLength(machine.running.length)
    }
    await run(180_000)
    for (const id of ids) expect(grid.view(id)).toMatchObject({ state: 'running', retried: NO_RETRIES })
  }

  test.each([1, 2, 3, 4, 5, 6])('cost no job a retry (seed %i)', (seed) => simulate(seed, false))

  test('expose a daemon that forgets which units it has suspended', async () => {
    await expect(simulate(1, true)).rejects.toThrow('no job stays suspended')
  })
})
