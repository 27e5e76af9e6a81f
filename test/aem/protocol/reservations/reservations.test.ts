import { describe, expect, test } from 'vitest'
import type { JobId, JobView, UnitView } from '../../../../aem/protocol/index.ts'
import type { PeerId } from '../../../../overlay/index.ts'
import { ALWAYS, FINALLY } from '../../../../sim/jobs/index.ts'
import { assertInvariants, faultyGrid, TIMELY_FAULT_KINDS, runFaults } from '../faults.ts'
import { JobGrid, type Bugs, type GridOptions } from '../job-grid.ts'
import { seedsFrom } from '../../../support/seed.ts'
import { searchSeeds } from '../../../support/planted-bugs.ts'
import { SLOW } from '../../../support/long-test.ts'

const MINUTE_MS = 60_000

async function quietGrid(options: Partial<GridOptions> = {}): Promise<JobGrid> {
  const grid = new JobGrid({ seed: 1, machineCount: 2, cores: 4, ...options })
  for (const [name, check] of Object.entries(ALWAYS)) grid.sim.invariant(name, () => check(grid), { everyMs: 50 })
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  await grid.sim.run(100)
  return grid
}

/** Extracts the earliest available time from a rejection. */
function earliestIn({ reason }: JobView): number {
  return Date.parse(/the earliest available time is (\S+ \S+ UTC)/.exec(reason)![1]!)
}

function beganMs(grid: JobGrid, jobId: JobId): number | undefined {
  const started = [...grid.machines.values()].flatMap((machine) => machine.started)
  return started.find(({ order }) => order.jobId === jobId)?.beganMs
}

describe('a reservation', () => {
  test('gets all its nodes or none, and a conflict reports the earliest available time', async () => {
    const grid = await quietGrid()
    const [at] = grid.ids as [PeerId]
    const first = grid.reserve(at, { inMs: 10 * MINUTE_MS, forMs: 10 * MINUTE_MS, nodes: 1, cores: 3 })
    await grid.sim.run(1_000)
    expect(grid.view(first)).toMatchObject({ state: 'running', units: [{ state: 'running' }] })
    const { untilMs } = grid.view(first)!.reserved!
    const both = grid.reserve(at, { inMs: 15 * MINUTE_MS, forMs: 10 * MINUTE_MS, nodes: 2, cores: 2 })
    const beside = grid.reserve(at, { inMs: 15 * MINUTE_MS, forMs: 10 * MINUTE_MS, nodes: 2 })
    await grid.sim.run(1_000)
    expect(grid.view(beside)!.state).toBe('running')
    const refused = grid.view(both)!
    expect(refused).toMatchObject({ state: 'cancelled', exitCode: 6 })
    expect(refused.reason).toContain('3 cores reserved from 2030-01-01 00:10:01 UTC until 2030-01-01 00:20:01 UTC for')
    expect(earliestIn(refused)).toBe(untilMs)
    const later = grid.reserve(at, { inMs: untilMs - grid.wallMs, forMs: 10 * MINUTE_MS, nodes: 2, cores: 2 })
    await grid.sim.run(1_000)
    expect(grid.view(later)!.state).toBe('running')
  })

  test('blocks jobs that could overlap it, and starts its own jobs on time', async () => {
    const grid = await quietGrid({ machineCount: 1 })
    const [at] = grid.ids as [PeerId]
    const reservation = grid.reserve(at, { inMs: 10 * MINUTE_MS, forMs: 10 * MINUTE_MS, cores: 3 })
    await grid.sim.run(1_000)
    const { fromMs, untilMs } = grid.view(reservation)!.reserved!
    const simMs = (wallMs: number): number => wallMs - grid.wallMs + grid.sim.nowMs
    const [beginMs, endMs] = [simMs(fromMs), simMs(untilMs)]
    const own = grid.submit(at, { run: 'exit 0 in 5000', cores: 3, reservation })
    const endless = grid.submit(at, { run: 'exit 0 in 5000', cores: 2 })
    const short = grid.submit(at, { run: 'exit 0 in 5000', cores: 4, limits: { time: '5m' } })
    const beside = grid.submit(at, { run: 'exit 0 in 1000' })
    await grid.sim.run(5 * MINUTE_MS)
    expect([short, beside, endless, own].map((jobId) => grid.view(jobId)!.state)).toEqual([
      'done',
      'done',
      'queued',
      'queued',
    ])
    expect(grid.view(own)!.reason).toContain('its reservation begins at')
    await grid.sim.run(20 * MINUTE_MS)
    expect(beganMs(grid, own)).toBeGreaterThanOrEqual(beginMs)
    expect(beganMs(grid, own)).toBeLessThan(beginMs + 5_000)
    expect(beganMs(grid, endless)).toBeGreaterThanOrEqual(endMs)
    expect(grid.view(reservation)).toMatchObject({ state: 'done', reason: 'the reserved period has ended' })
  })

  test('cannot use cores of units without a time limit, and reports that', async () => {
    const grid = await quietGrid({ machineCount: 1 })
    const [at] = grid.ids as [PeerId]
    const endless = grid.submit(at, { run: 'exit 0 in 5000000', cores: 2 })
    await grid.sim.run(1_000)
    const asked = { inMs: 10 * MINUTE_MS, cores: 3 }
    const hollow = grid.reserve(at, asked)
    await grid.sim.run(1_000)
    expect(grid.view(hollow)!.reason).toContain('no available time was found')
    expect(grid.view(hollow)!.reason).toContain('2 of 4 cores are used by units without a time limit')
    grid.cancel(endless, at)
    await grid.sim.run(10_000)
    const sound = grid.reserve(at, asked)
    await grid.sim.run(1_000)
    expect(grid.view(sound)!.state).toBe('running')
  })

  test('stops its jobs and frees its cores when it expires or is cancelled', async () => {
    const grid = await quietGrid({ machineCount: 1 })
    const [at] = grid.ids as [PeerId]
    for (const isCancelled of [false, true]) {
      const reservation = grid.reserve(at, { inMs: 0, forMs: 2 * MINUTE_MS, cores: 4 })
      const inside = grid.submit(at, { run: 'exit 0 in 5000000', cores: 4, reservation })
      await grid.sim.run(MINUTE_MS)
      expect(grid.view(inside)!.state).toBe('running')
      expect(grid.services.get(at)!.attributes()).toMatchObject({ FreeCores: 0 })
      if (isCancelled) grid.cancel(reservation, at)
      await grid.sim.run(isCancelled ? 15_000 : 80_000)
      expect(grid.view(inside)).toMatchObject({
        state: 'timeout',
        reason: 'unit 0: stopped: its reservation has ended',
      })
      expect(grid.view(reservation)!.state).toBe(isCancelled ? 'cancelled' : 'done')
      expect(grid.services.get(at)!.attributes()).toMatchObject({ FreeCores: 4 })
    }
  })

  test('can be used and cancelled only by its owner', async () => {
    const grid = await quietGrid({ machineCount: 1 })
    const [at] = grid.ids as [PeerId]
    const reservation = grid.reserve(at, { inMs: 0, forMs: 10 * MINUTE_MS }, { user: `${at}x` })
    await grid.sim.run(1_000)
    grid.cancel(reservation, at)
    const reservedJob = grid.submit(at, { run: 'exit 0 in 1000', reservation })
    await grid.sim.run(5_000)
    expect(grid.view(reservation)!.state).toBe('running')
    expect(grid.view(reservedJob)).toMatchObject({
      state: 'cancelled',
      reason: 'its reservation belongs to another member',
    })
  })

  test('is modified on all nodes or none, without interrupting its jobs', async () => {
    const grid = await quietGrid()
    const [at] = grid.ids as [PeerId]
    const reservation = grid.reserve(at, { inMs: 0, forMs: 5 * MINUTE_MS, nodes: 2, cores: 4 })
    const inside = grid.submit(at, { run: `exit 0 in ${8 * MINUTE_MS}`, nodes: 2, reservation })
    await grid.sim.run(5_000)
    const { fromMs, untilMs } = grid.view(reservation)!.reserved!
    const next = grid.reserve(at, { inMs: 11 * MINUTE_MS, cores: 4 })
    await grid.sim.run(5_000)
    grid.sign('modify', reservation, at, { reserved: { fromMs, untilMs: untilMs + 10 * MINUTE_MS } })
    await grid.sim.run(5_000)
    expect(grid.view(reservation)!.reserved).toEqual({ fromMs, untilMs })
    grid.sign('modify', reservation, at, { reserved: { fromMs, untilMs: untilMs + 5 * MINUTE_MS } })
    await grid.sim.run(9 * MINUTE_MS)
    expect(grid.view(reservation)).toMatchObject({
      state: 'running',
      reserved: { fromMs, untilMs: untilMs + 5 * MINUTE_MS },
    })
    expect(grid.view(inside)!.state).toBe('done')
    await grid.sim.run(5 * MINUTE_MS)
    expect([reservation, next].map((jobId) => grid.view(jobId)!.state)).toEqual(['done', 'done'])
  })

  test('promptly reports a lost node and replaces it', async () => {
    const grid = await quietGrid({ machineCount: 4, isReplicated: true })
    const origin = grid.ids[0]!
    await grid.sim.until(() => grid.isFullyReplicated(origin), 10_000)
    const reservation = grid.reserve(origin, { inMs: 10 * MINUTE_MS, nodes: 2, cores: 3 })
    await grid.sim.run(2_000)
    const lost = grid.view(reservation)!.units.find(({ node }) => node !== origin)!
    grid.crash(lost.node!)
    await grid.sim.run(10_000)
    expect(grid.view(reservation)!.units[lost.index]).toMatchObject({ state: 'lost' })
    await grid.sim.run(3 * MINUTE_MS)
    const kept = grid.view(reservation)!.units.filter(({ state }) => state === 'running')
    expect(kept.map(({ node }) => grid.sim.isUp(node!))).toEqual([true, true])
  })

  test('survives a brief outage of a node', async () => {
    const grid = await quietGrid({ machineCount: 3 })
    const [origin, other] = grid.ids as [PeerId, PeerId]
    const reservation = grid.reserve(origin, { inMs: 10 * MINUTE_MS, nodes: 3, cores: 3 })
    await grid.sim.run(2_000)
    grid.crash(other)
    await grid.sim.run(10_000)
    expect(
      grid
        .view(reservation)!
        .units.map(({ state }) => state)
        .toSorted(),
    ).toEqual(['lost', 'running', 'running'])
    grid.restart(other)
    await grid.sim.run(5_000)
    expect(grid.view(reservation)!.units.map(({ state }) => state)).toEqual(['running', 'running', 'running'])
  })
})

test.each(seedsFrom(1, 2, 6))('seed %i: jobs in a reservation start on time on busy nodes', SLOW, async (seed) => {
  const grid = await quietGrid({ seed, machineCount: 4, lossShare: 0.05 })
  const { rng } = grid.sim
  const origin = grid.ids[0]!
  const reservation = grid.reserve(origin, { inMs: 5 * MINUTE_MS, forMs: 5 * MINUTE_MS, nodes: 3, cores: 4 })
  await grid.sim.run(10_000)
  const { fromMs } = grid.view(reservation)!.reserved!
  const inside = grid.submit(grid.ids[1]!, { run: 'exit 0 in 60000', nodes: 3, cores: 4, reservation })
  for (let count = 0; count < 60; count++)
    grid.sim.act(rng.below(5 * MINUTE_MS), () => {
      const time = rng.below(4) === 0 ? {} : { limits: { time: 1 + rng.below(200) } }
      const run = `exit 0 after ${1 + rng.below(200_000)}`
      const other = grid.submit(origin, { run, cores: 1 + rng.below(4), nodes: 1 + rng.below(2), ...time })
      // Suspending a job pauses its time limit, so it outlasts its expected end.
      if (rng.below(4) === 0) grid.sim.act(10_000, () => grid.sign('suspend', other, origin))
    })
  const beginMs = grid.sim.nowMs + fromMs - grid.wallMs
  await grid.sim.run(8 * MINUTE_MS)
  expect(beganMs(grid, inside)).toBeGreaterThanOrEqual(beginMs)
  expect(beganMs(grid, inside)).toBeLessThan(beginMs + 30_000)
  expect(grid.view(inside)!.state).toBe('done')
})

describe.each([
  ['with a local log', { isReplicated: false }, 12],
  ['with a replicated log', { isReplicated: true }, 6],
])('reservations %s under loss, duplication, crashes, power cuts, partitions and pauses', (_where, options, length) => {
  test.each(seedsFrom(2_000, length / 3, length))('seed %i satisfies all invariants', SLOW, async (seed) => {
    const grid = await faultRun(seed, options)
    expect(grid.acknowledged.size).toBeGreaterThan(0)
  })
})

describe('each invariant detects an injected bug', () => {
  const INJECTED_BUGS: readonly (readonly [string, Bugs])[] = [
    ['no core is reserved twice', { overcommitFactor: 3 }],
    ['no core is reserved twice', { shortMemory: true }],
    ['a confirmed reservation holds unless its node dies', { ignoresFailedConfirm: true }],
  ]
  test.each(INJECTED_BUGS)('%s: %o', SLOW, async (promise, bugs) => {
    const run = (seed: number): Promise<JobGrid> => faultRun(seed, { bugs })
    const ignores = ({ message }: Error): boolean =>
      !message.includes(promise) && Object.keys({ ...ALWAYS, ...FINALLY }).some((name) => message.includes(name))
    await expect(searchSeeds(run, { last: 40, ignores })).rejects.toThrow(promise)
  })

  test.each([
    ['keeps', {}, undefined],
    ['breaks', { deafControllers: true }, expect.stringContaining('which is away')],
  ])(
    'the grid %s the guarantee that a lost reserved node is reported promptly, with %o',
    async (_how, bugs, broken) => {
      const grid = await quietGrid({ bugs })
      const [origin, other] = grid.ids as [PeerId, PeerId]
      grid.reserve(origin, { inMs: 10 * MINUTE_MS, nodes: 2 })
      await grid.sim.run(2_000)
      expect(unreportedLoss(grid)).toBeUndefined()
      grid.crash(other)
      await grid.sim.run(REPORTED_MS + 1_000)
      expect(unreportedLoss(grid)).toEqual(broken)
    },
  )
})

/** Allows a few seconds for failure detection, plus the timeout of a request to the dead node. */
const REPORTED_MS = 15_000

/**
 * Runs 12 reservations, with jobs inside and outside them, through faults and recovery. Rejects if an invariant fails.
 */
async function faultRun(seed: number, options: { bugs?: Bugs; isReplicated?: boolean } = {}): Promise<JobGrid> {
  const grid = faultyGrid(seed, options)
  const { rng } = grid.sim
  grid.sim.invariant('the owner is notified immediately if a reserved node dies', () => unreportedLoss(grid), {
    everyMs: 500,
  })
  for (let count = 0; count < 12; count++) {
    const at = grid.ids[rng.below(grid.ids.length)]!
    grid.sim.act(rng.below(40_000), () => {
      const asked = { inMs: rng.below(MINUTE_MS), forMs: 1_000 * (1 + rng.below(90)), nodes: 1 + rng.below(3) }
      const reservation = grid.reserve(at, { ...asked, cores: 1 + rng.below(3) })
      const within = { run: `exit 0 after ${1 + rng.below(20_000)}`, nodes: 1 + rng.below(2), reservation }
      const other = grid.ids[rng.below(grid.ids.length)]!
      // A user submits into a reservation only after it has been acknowledged.
      if (rng.below(2) === 0)
        grid.sim.act(3_000, () => void (grid.acknowledged.has(reservation) && grid.submit(other, within)))
      if (rng.below(4) === 0) grid.sim.act(rng.below(60_000), () => grid.cancel(reservation, at))
      if (rng.below(3) === 0)
        grid.sim.act(rng.below(30_000), () => {
          const before = grid.acknowledged.has(reservation) ? grid.view(reservation)?.reserved : undefined
          const byMs = 1_000 * (rng.below(60) - 20)
          if (before) grid.sign('modify', reservation, at, { reserved: { ...before, untilMs: before.untilMs + byMs } })
        })
      const time = rng.below(2) === 0 ? { limits: { time: '20s' } } : {}
      const run = `exit 0 after ${1 + rng.below(15_000)}`
      grid.submit(at, { run, nodes: 1 + rng.below(2), cores: 1 + rng.below(3), ...time })
    })
  }
  await runFaults(grid, seed, TIMELY_FAULT_KINDS)
  assertInvariants(grid, seed)
  return grid
}

/** Describes a reserved node that has been down for `REPORTED_MS` without a working controller reporting it, if any. */
function unreportedLoss(grid: JobGrid): string | undefined {
  for (const jobId of grid.acknowledged.keys()) {
    const view = grid.view(jobId)
    const isAble = grid.inChargeMs(jobId) > REPORTED_MS
    if (!isAble || !view?.reserved || view.placement !== 'placed' || view.endedAtMs !== undefined) continue
    const isUnreported = ({ state, node, isGivenBack }: UnitView): boolean =>
      state === 'running' && !isGivenBack && grid.awayMs(node!) > REPORTED_MS
    const unit = view.units.find(isUnreported)
    if (unit) return `${unit.unitId} is on ${unit.node}, which is away`
  }
  return undefined
}
