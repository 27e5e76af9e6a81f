import { afterEach, describe, expect, test, vi } from 'vitest'
import { QuotaGate } from '../../../../aem/protocol/quota/index.ts'
import { Quotas, quotaPeriodAt, RoostError, type Handover } from '../../../../overlay/index.ts'
import { gpu } from '../../../support/gpus.ts'
import { BOB, CAROL, QuotaGrid } from './quota-grid.ts'

const ONE = { machineCount: 1 }
afterEach(() => void vi.restoreAllMocks())

describe('cores and GPUs', () => {
  test('a job waits with the figures, and starts soon after a job from another node ends', async () => {
    const lab = await QuotaGrid.start({ cores: 4 })
    await lab.submit(30, { cores: 3 })
    const waiting = await lab.submit(30, { cores: 2 }, { at: 1 })
    expect(lab.why(waiting)).toBe('the quota of bob is 4 cores: 3 in use, 2 requested')
    expect(lab.states(await lab.submit(5))).toEqual(['running'])
    await lab.wait(29)
    expect(lab.states(waiting)).toEqual(['running'])
  })

  test.each([{ cores: 2, nodes: 3 }, { gpus: 1 }, { cores: 2, limits: { time: '1h' } }])(
    '%j is refused at submission',
    async (fields) => {
      const lab = await QuotaGrid.start({ cores: 4, gpus: 0, coreHours: 1 }, ONE)
      expect(lab.states(await lab.submit(9, fields))).toEqual([undefined])
      expect(lab.states(await lab.submit(9, fields, { user: CAROL }))).not.toEqual([undefined])
    },
  )

  test("a job counts against the default and all of its owner's groups", async () => {
    const lab = await QuotaGrid.start({ cores: 'unlimited' })
    await lab.quotas.set({}, { cores: 2 })
    await lab.quotas.set({ group: 'physics' }, { cores: 5 })
    await lab.submit(99, { cores: 3 })
    await lab.submit(99, { cores: 2 }, { user: CAROL })
    expect(lab.why(await lab.submit(9, {}, { user: CAROL }))).toMatch(/^the quota of carol is 2 cores/)
    const waiting = await lab.submit(99)
    expect(lab.why(waiting)).toBe('the quota of group physics is 5 cores: 5 in use, 1 requested')
    await lab.quotas.change({ groups: new Map([['physics', [BOB]]]) })
    await lab.wait(1)
    expect(lab.states(waiting)).toEqual(['running'])
  })

  test('workers enforce the quota against a controller that ignores it', async () => {
    vi.spyOn(QuotaGate.prototype, 'applies').mockReturnValue(false)
    const lab = await QuotaGrid.start({ cores: 2 })
    await lab.submit(99, { array: '1-6' })
    await lab.wait(5)
    expect(lab.running(BOB)).toHaveLength(2)
  })

  test('gangs that compete for a whole quota all finish', async () => {
    const lab = await QuotaGrid.start({ cores: 3 })
    const ids = lab.grid.ids.map((at) => lab.grid.submit(at, { run: 'exit 0 in 5000', nodes: 3 }))
    await lab.wait(30)
    expect(lab.states(...ids)).toEqual(['done', 'done', 'done'])
  })

  test('a waiting array polls about once a second, and then keeps its quota busy', async () => {
    const lab = await QuotaGrid.start({ cores: 2 })
    await lab.submit(40, { cores: 2 })
    const id = await lab.submit(2, { array: '1-40' })
    const [reads, commands] = [vi.spyOn(Quotas.prototype, 'read'), vi.spyOn(Quotas.prototype, 'execute')]
    await lab.wait(30)
    expect(reads.mock.calls.length + commands.mock.calls.length).toBeLessThan(60)
    expect(lab.why(id)).toMatch(/2 in use/)
    await lab.wait(60)
    expect(lab.states(id)).toEqual(['done'])
  })

  test('an exclusive job counts as the whole node, and a shared GPU as a fraction', async () => {
    const lab = await QuotaGrid.start({ cores: 5, gpus: 0.5 }, { gpus: [gpu(0, 'A100', 40)] })
    const id = await lab.submit(99, { array: '1-3', gpus: { count: 1, memory: '10GiB' } })
    expect(lab.why(id)).toBe('the quota of bob is 0.5 GPUs: 0.5 in use, 0.25 requested')
    expect(lab.why(await lab.submit(9, { exclusive: true }))).toBe('the quota of bob is 5 cores: 2 in use, 4 requested')
  })

  test('running and suspended jobs outlive a new quota, and count against it', async () => {
    const lab = await QuotaGrid.start(undefined, ONE)
    const first = await lab.submit(999, { cores: 3 })
    lab.grid.sign('suspend', first, lab.grid.ids[0]!)
    await lab.quotas.set({ member: BOB }, { cores: 1 })
    const second = await lab.submit(99)
    await lab.wait(300)
    expect(lab.why(second)).toBe('the quota of bob is 1 core: 3 in use, 1 requested')
    await lab.quotas.set({ member: BOB })
    await lab.wait(1)
    expect(lab.running(BOB)).toHaveLength(2)
  })

  test('removing a quota starts all waiting jobs at once', async () => {
    const lab = await QuotaGrid.start({ cores: 1 })
    await lab.submit(99, { array: '1-12' })
    await lab.quotas.set({ member: BOB })
    await lab.wait(2)
    expect(lab.running(BOB)).toHaveLength(12)
  })

  test('a growing job adds only the units that fit', async () => {
    const lab = await QuotaGrid.start({ cores: 2 })
    const id = await lab.submit(99)
    lab.grid.sign('resize', id, lab.grid.ids[0]!, { count: 3 })
    await lab.wait(5)
    expect(lab.running(BOB)).toHaveLength(2)
    expect(lab.why(id)).toBe('the quota of bob is 2 cores: 2 in use, 1 requested')
  })

  test('jobs that are handed over count against the heir', async () => {
    const lab = await QuotaGrid.start({ cores: 4 }, ONE)
    await lab.submit(99, { cores: 3 }, { user: CAROL })
    await lab.quotas.change({ handovers: new Map([[CAROL, { heir: BOB } as Handover]]) })
    expect((await lab.quotas.use(BOB)).cores).toBe(3)
  })
})

describe("a group's quota", () => {
  async function startGroup(cores: number): Promise<QuotaGrid> {
    const lab = await QuotaGrid.start()
    await lab.quotas.set({ group: 'physics' }, { cores })
    return lab
  }
  const MATE = { user: CAROL, at: 1 }

  test.each([
    [{ array: '1-30' }, { cores: 2 }],
    [{ array: '1-500' }, { cores: 2 }],
    [{ array: '1-500', limits: { time: '1m' } }, { cores: 2 }],
    [{ array: '1-500', limits: { time: '1h' } }, { nodes: 2 }],
    [{ array: '1-30' }, { cores: 1 }],
  ])('the elements of %j do not keep %j waiting', async (array, job) => {
    const lab = await startGroup(2)
    await lab.submit(3)
    await lab.submit(7, array)
    await lab.wait(12)
    const id = await lab.submit(1, job, MATE)
    await lab.wait(12)
    expect(lab.states(id)).toEqual(['done'])
    const usedSeconds = lab.coreSeconds(BOB)
    await lab.wait(20)
    expect(lab.coreSeconds(BOB) - usedSeconds).toBeGreaterThan(36)
  })

  test('a job passes a waiting one only if it ends before that can start', async () => {
    const lab = await startGroup(2)
    await lab.submit(999, { limits: { time: '1h' } })
    await lab.submit(9, { cores: 2 }, MATE)
    const long = await lab.submit(9, { limits: { time: '2h' } })
    expect(lab.why(long)).toBe('the quota of group physics is 2 cores: 1 in use, 3 requested')
    expect(lab.states(await lab.submit(9, { limits: { time: '5m' } }))).toEqual(['running'])
  })

  test('a job that waits for an endless one lets others pass after 10 minutes', async () => {
    const lab = await startGroup(2)
    await lab.submit(9_999)
    await lab.submit(9, { cores: 2 }, MATE)
    const small = await lab.submit(9)
    await lab.wait(620)
    expect(lab.states(small)).toEqual(['done'])
  })

  test("a job that waits for its owner's quota, or is cancelled, holds nothing back", async () => {
    const lab = await startGroup(3)
    await lab.quotas.set({ member: CAROL }, { cores: 2 })
    await lab.submit(999, {}, MATE)
    await lab.submit(9, { cores: 2 }, MATE)
    expect(lab.states(await lab.submit(999))).toEqual(['running'])
    lab.grid.sign('cancel', await lab.submit(9, { cores: 3 }), lab.grid.ids[0]!)
    await lab.wait(6)
    expect(lab.states(await lab.submit(9))).toEqual(['running'])
  })
})

describe('core-hours', () => {
  test('a gang without a time limit is stopped when they run out, and the next period starts the waiting job', async () => {
    const lab = await QuotaGrid.start({ coreHours: 0.05, period: 'day' })
    const id = await lab.submit(9_999, { nodes: 2 })
    await lab.wait(110)
    expect(lab.grid.view(id)).toMatchObject({
      state: 'timeout',
      reason: expect.stringContaining(
        'the quota of bob is 0.05 core-hours until 2030-01-02 00:00 UTC, and it is used up',
      ),
    })
    expect(lab.coreSeconds(BOB)).toSatisfy((seconds: number) => seconds > 170 && seconds <= 180)
    const waiting = await lab.submit(99)
    expect(lab.why(waiting)).toMatch(/used or prepaid/)
    for (const node of lab.grid.ids) lab.grid.sim.jumpWall(node, 86_400_000)
    await lab.wait(2)
    expect(lab.states(waiting)).toEqual(['running'])
  })

  test('a job that runs across midnight pays each day its part', async () => {
    const lab = await QuotaGrid.start({ coreHours: 0.02, period: 'day' }, ONE)
    const { sim, wallMs, ids } = lab.grid
    sim.jumpWall(ids[0]!, quotaPeriodAt('day', wallMs).untilMs - wallMs - 60_000)
    const id = await lab.submit(110)
    await lab.wait(120)
    expect(lab.states(id)).toEqual(['done'])
    expect((await lab.quotas.use(BOB)).coreHours).toBeCloseTo(50_000, -3)
  })

  test('a time limit is prepaid, and the rest is refunded', async () => {
    const lab = await QuotaGrid.start({ coreHours: 1 }, ONE)
    const ids = [await lab.submit(20, { limits: { time: '40m' } }), await lab.submit(20, { limits: { time: '40m' } })]
    expect(lab.states(...ids)).toEqual(['running', 'queued'])
    await lab.wait(45)
    expect(await lab.quotas.use(BOB)).toMatchObject({ coreHours: expect.closeTo(40_000, -3), prepaid: 0 })
  })

  test('a job continues after its quota is removed', async () => {
    const lab = await QuotaGrid.start({ coreHours: 0.01 }, ONE)
    const id = await lab.submit(300)
    await lab.quotas.set({ member: BOB })
    await lab.wait(300)
    expect(lab.states(id)).toEqual(['done'])
  })

  test.each([false, true])('a job stops without a daemon, or without a shim: batch node %s', async (clusters) => {
    const lab = await QuotaGrid.start({ coreHours: 0.02 }, { ...ONE, clusters })
    await lab.submit(999)
    if (!clusters) lab.grid.crash(lab.grid.ids[0]!)
    await lab.wait(200)
    expect(lab.coreSeconds(BOB)).toSatisfy((seconds: number) => seconds > 30 && seconds <= 72)
  })
})

describe('reservations', () => {
  test('count during their period only, and cover the jobs in them', async () => {
    const lab = await QuotaGrid.start({ cores: 2 }, ONE)
    const ids = []
    for (const inMs of [120_000, 150_000, 600_000]) {
      ids.push(lab.grid.reserve(lab.grid.ids[0]!, { inMs, cores: 2 }))
      await lab.wait(1)
    }
    expect(ids.map((id) => lab.grid.view(id)!.placement)).toEqual(['placed', 'none', 'placed'])
    expect(lab.grid.view(ids[1]!)).toMatchObject({
      state: 'cancelled',
      reason: expect.stringContaining('2 reserved or in use at'),
    })
    const jobs = [
      await lab.submit(9, { limits: { time: '30s' } }),
      await lab.submit(9),
      await lab.submit(9, { cores: 2, reservation: ids[0] }),
    ]
    await lab.wait(140)
    expect(lab.states(...jobs)).toEqual(['done', 'queued', 'done'])
  })

  test('stop a job that is late after a suspension', async () => {
    const lab = await QuotaGrid.start({ cores: 2 }, ONE)
    lab.grid.reserve(lab.grid.ids[0]!, { inMs: 400_000, cores: 2 })
    await lab.wait(1)
    const id = await lab.submit(20, { limits: { time: '30s' } })
    lab.grid.sign('suspend', id, lab.grid.ids[0]!)
    await lab.wait(350)
    expect(lab.running(BOB)).toHaveLength(1)
    await lab.wait(45)
    expect(lab.grid.view(id)!.reason).toMatch(/a reservation needs it now/)
  })
})

describe('failures', () => {
  test('a restarted worker keeps the grants of running units, and frees the others', async () => {
    const lab = await QuotaGrid.start({ cores: 4, coreHours: 9 }, ONE)
    const ids = [await lab.submit(5), await lab.submit(400, { cores: 2 })]
    lab.grid.crash(lab.grid.ids[0]!)
    await lab.wait(10)
    lab.grid.restart(lab.grid.ids[0]!)
    await lab.wait(5)
    expect((await lab.quotas.use(BOB)).cores).toBe(2)
    await lab.wait(400)
    expect(lab.states(...ids)).toEqual(['done', 'done'])
  })

  test('the ledger survives the loss of the first machine, frees its grants and replaces it', async () => {
    const lab = await QuotaGrid.start({ cores: 4 }, { machineCount: 4 })
    const first = lab.grid.ids[0]!
    await lab.submit(999, { nodes: 4 }, { at: 1 })
    lab.grid.powerLoss(first)
    const waiting = await lab.submit(999, { cores: 4 }, { at: 1 })
    await lab.wait(120)
    expect(lab.why(waiting)).toBe(
      `the quota of bob is 4 cores: 1 in use, 4 requested; this includes units on unreachable nodes (${first})`,
    )
    await lab.wait(95)
    expect(lab.states(waiting)).toEqual(['running'])
    expect(new Set(await lab.quotas.replicas())).toEqual(new Set(lab.grid.ids.slice(1)))
  })

  test('a frozen unit gives up its share, and continues once that is free again', async () => {
    const lab = await QuotaGrid.start({ cores: 2 })
    const [first, second, third] = lab.grid.ids
    for (const node of [first!, second!]) lab.grid.drain(node)
    const frozen = await lab.submit(100, { cores: 2, retry: { 'node-loss': 0 } })
    lab.grid.undrain(first!)
    lab.grid.partition([[third!]])
    await lab.wait(240)
    const other = await lab.submit(60, { cores: 2 })
    lab.grid.heal()
    await lab.wait(40)
    expect(lab.running(BOB).map(({ jobId }) => jobId)).toEqual([other])
    await lab.wait(120)
    expect(lab.states(frozen, other)).toEqual(['done', 'done'])
  })

  test('a batch node keeps its share until it is revoked, because its jobs go on without it', async () => {
    const lab = await QuotaGrid.start({ cores: 2 }, { machineCount: 2, clusters: true })
    await lab.submit(999, { nodes: 2 })
    lab.grid.crash(lab.grid.ids[1]!)
    await lab.wait(400)
    expect((await lab.quotas.use(BOB)).cores).toBe(2)
    lab.quotas.removed.add(lab.grid.ids[1]!)
    await lab.wait(10)
    expect((await lab.quotas.use(BOB)).cores).toBe(1)
  })

  test.each([
    { cores: 99, reason: /free/ },
    { cores: 12, reason: /^the quota of bob/ },
  ])('queued jobs stop blaming the ledger once it answers again: $reason', async ({ cores, reason }) => {
    const lab = await QuotaGrid.start({ cores })
    await lab.submit(9_999, { nodes: 3, cores: 4 })
    const outage = vi.spyOn(Quotas.prototype, 'client', 'get').mockImplementation(() => {
      throw new RoostError('GROUP_UNREACHABLE', 'timed out')
    })
    const waiting = [await lab.submit(9), await lab.submit(9)]
    await lab.wait(10)
    for (const id of waiting) expect(lab.grid.view(id)!.reason).toMatch(/^the quota ledger is unavailable/)
    outage.mockRestore()
    await lab.wait(15)
    for (const id of waiting) expect(lab.grid.view(id)!.reason).toMatch(reason)
  })

  test('a lost majority stops only members with a quota, and a new ledger counts their use again', async () => {
    const lab = await QuotaGrid.start({ cores: 3, coreHours: 9 })
    await lab.submit(30)
    await lab.wait(35)
    for (const node of lab.grid.ids.slice(1)) lab.grid.drain(node)
    await lab.submit(999, { cores: 2 })
    for (const node of lab.grid.ids.slice(1)) lab.grid.powerLoss(node)
    const waiting = await lab.submit(999, { array: '1-40' })
    expect(lab.states(await lab.submit(9, {}, { user: CAROL }))).toEqual(['running'])
    await lab.wait(10)
    expect(lab.why(waiting)).toMatch(/^the quota ledger is unavailable/)
    await lab.quotas.createLedger(lab.grid.ids[0]!)
    expect(lab.running(BOB).map(({ cores }) => cores)).toEqual([2, 1])
    expect((await lab.quotas.use(BOB)).coreHours / 1_000).toBeCloseTo(lab.coreSeconds(BOB), -1)
  })
})
