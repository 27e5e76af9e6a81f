import { expect, test, vi } from 'vitest'
import { limitsOf } from '../../../../plugins/fleet/commands/rollout/start.ts'
import { EMPTY_RECORD, FleetClient, FleetReplica, SIGNED_ACTIONS } from '../../../../plugins/fleet/protocol/index.ts'
import { VERSION_BYTES_MAX, type Signed } from '../../../../plugins/fleet/protocol/index.ts'
import type { DefinedValue } from '../../../../overlay/index.ts'
import { fleetLog, fleetSnapshot, sender } from '../../../golden/fleet-examples.ts'
import { FleetSim } from './fleet-sim.ts'
import type { SimMachine as M } from './sim-machine.ts'

const REBOOT = { change: { type: 'action', name: 'reboot' } } as const

async function sixMachines(): Promise<[FleetSim, M, M, M, M, M, M]> {
  const grid = await FleetSim.create(1, 6)
  return [grid, ...grid.machines] as never
}

const drained = ({ machines }: FleetSim): string[] => machines.filter(({ isOut }) => isOut).map((one) => one.name())

test('a failure stops a rollout, returns waiting machines to service, and is retried once for each resume', async () => {
  const [grid, n0, n1] = await sixMachines()
  n0.isBroken = true
  n1.jobsMs = Infinity
  await grid.start({ batchCount: 2 })
  expect(await grid.after(40)).toMatchObject({ state: 'failed', counts: { failed: 1, pending: 5 } })
  expect(drained(grid)).toEqual(['n0'])
  await grid.control('resume')
  expect(await grid.after(40)).toMatchObject({ state: 'failed' })
  expect([n0.runs, n0.drained.size]).toEqual([[1, 1], 1])

  n0.isBroken = false
  n1.jobsMs = 0
  await grid.store(2)
  await grid.start({ id: 2 })
  expect(await grid.after(100)).toMatchObject({ state: 'completed', counts: { done: 6 } })
  expect(drained(grid)).toEqual([])
})

test('pause and cancel end drains, and a request cannot be replayed', async () => {
  const [grid, n0] = await sixMachines()
  n0.jobsMs = Infinity
  await grid.start()
  expect((await grid.after(5)).waitingFor).toBe('n0: 1 job is still running')
  await expect(grid.start({ id: 2, ...REBOOT })).rejects.toThrow('rollout 1 has not ended')
  for (const [verb, state, names] of [
    ['pause', 'paused', []],
    ['resume', 'running', ['n0']],
    ['cancel', 'cancelled', []],
  ] as const) {
    await grid.control(verb)
    expect([(await grid.after(5)).state, drained(grid)]).toEqual([state, names])
    await expect(grid.control('pause', { sequence: 1 })).rejects.toMatchObject({ code: 'CONFLICT' })
  }
  await expect(grid.control('resume')).rejects.toThrow('was cancelled')
  expect(n0.runs).toEqual([])
})

test('a dead machine keeps its slot until it is skipped, and one that was off catches up', async () => {
  const [grid, , , , n3, n4] = await sixMachines()
  n3.jobsMs = Infinity
  grid.crash(n4)
  await grid.start()
  await grid.sim.until(() => n3.isOut, 100_000)
  grid.crash(n3)
  expect(await grid.after(100)).toMatchObject({ state: 'running', counts: { draining: 1 } })
  grid.referee.limits = { batchCount: 2, minAvailableCount: 0 }
  await grid.control('skip', { nodes: [n3.id] })
  expect(await grid.after(60)).toMatchObject({ state: 'completed', counts: { done: 4, skipped: 1, missed: 1 } })
  for (const machine of [n3, n4]) grid.restart(machine)
  await grid.after(30)
  expect([n3.version, n4.version, drained(grid)]).toEqual([0, 1, []])
})

test('a machine stays up if its group has lost a replica during the drain, or has only two', async () => {
  const [grid, n0, , , n3, n4] = await sixMachines()
  grid.addGroup('volume.home', [n0, n3, n4])
  grid.addGroup('volume.pair', [n3, n4])
  n0.jobsMs = 45_000
  await grid.start()
  await grid.after(5)
  grid.crash(n4)
  expect((await grid.after(50)).waitingFor).toBe('n0: volume home cannot count on n4, and would lose its majority')
  grid.restart(n4)
  expect((await grid.after(70)).waitingFor).toBe('n3: volume pair has only two replicas, and would lose its majority')
  await grid.control('resume', { allowsOutage: true })
  expect((await grid.after(40)).state).toBe('completed')
})

test('a sleeping machine blocks neither its batch, its groups nor an action', async () => {
  const [grid, n0, , , n3, n4] = await sixMachines()
  grid.addGroup('volume.home', [n0, n3, n4])
  grid.sleepers.add(n3.id)
  n3.jobsMs = Infinity
  await grid.start()
  await grid.sim.until(() => n3.isOut, 100_000)
  grid.crash(n3)
  // The sleeping machine still counts as drained.
  grid.referee.limits = { batchCount: 2, minAvailableCount: 0 }
  expect(await grid.after(80)).toMatchObject({ state: 'completed', counts: { done: 5, missed: 1 } })
  await grid.start({ id: 2, ...REBOOT })
  grid.referee.limits = { batchCount: 2, minAvailableCount: 0 }
  expect(await grid.after(300)).toMatchObject({ state: 'completed', counts: { done: 5, missed: 1 } })
  n3.jobsMs = 0
  grid.restart(n3)
  await grid.after(90)
  expect([n3.version, drained(grid)]).toEqual([1, []])
})

test('a group that has lost its quorum holds back nothing, but one that is electing a leader does', async () => {
  const [grid, n0, , , n3, n4] = await sixMachines()
  grid.addGroup('volume.home', [n0, n3, n4])
  grid.leaderless.add('volume.home')
  grid.crash(n4)
  await grid.start()
  expect((await grid.after(80)).waitingFor).toContain('n0: volume home cannot count on n3 and n4')
  grid.crash(n3)
  expect(await grid.after(60)).toMatchObject({ state: 'completed', counts: { done: 4, missed: 2 } })
})

test('the only replica of a group holds back a reboot, but not a profile', async () => {
  const grid = await FleetSim.create(1, 1)
  grid.addGroup('jobs.a', grid.machines)
  await grid.start()
  expect((await grid.after(20)).state).toBe('completed')
  await grid.start({ id: 2, ...REBOOT })
  expect((await grid.after(5)).waitingFor).toBe('n0: a job log has only one replica, and would lose its majority')
  await grid.control('resume', { id: 2, allowsOutage: true })
  expect((await grid.after(20)).state).toBe('completed')
})

test('repairs and rollouts share one budget', async () => {
  const [grid, n0, , , n3, n4, n5] = await sixMachines()
  grid.addGroup('jobs.a', [n0, n3, n4])
  const wanted = { ...EMPTY_RECORD, sequence: 1, permits: [{ rule: 'r', limit: 6, drains: true, mayGoDown: true }] }
  const refusal = async (machine: M) => (await grid.run((client) => client.repair(wanted), machine)).refusals[0]?.reason
  const both = await grid.run(() => Promise.all([n3, n4].map((machine) => grid.daemon(machine).client.repair(wanted))))
  expect(both.flatMap(({ granted }) => granted.permits)).toHaveLength(1)
  for (const machine of grid.machines) machine.jobsMs = Infinity
  await grid.start({ minAvailableCount: 4 })
  await grid.after(5)
  expect(drained(grid)).toEqual(['n1'])
  expect(await refusal(grid.machines[1]!)).toBe('rollout 1 is changing this machine')
  expect(await refusal(n5)).toBe('only 4 of 6 machines are in service, and rollout 1 keeps at least 4')
})

test('a machine that waits for its jobs can still repair itself', async () => {
  const [grid, n0] = await sixMachines()
  n0.jobsMs = Infinity
  await grid.start()
  expect((await grid.after(5)).waitingFor).toBe('n0: 1 job is still running')
  const permits = [false, true].map((drains) => ({ rule: `r-${drains}`, limit: 1, drains, mayGoDown: false }))
  const { granted } = await grid.run((client) => client.repair({ ...EMPTY_RECORD, sequence: 1, permits }), n0)
  expect(granted.permits).toEqual(permits)
})

test('a machine that died in a cancelled rollout can be skipped in the next', async () => {
  const [grid, n0, , , n3, n4] = await sixMachines()
  grid.addGroup('volume.home', [n0, n3, n4])
  n0.update = async () => grid.crash(n0)
  await grid.start()
  expect((await grid.after(30)).counts).toMatchObject({ updating: 1 })
  await grid.control('cancel')
  vi.spyOn(grid.referee, 'beforeGoingDown').mockReturnValue()
  vi.spyOn(grid.referee, 'beforeDrain').mockReturnValue()
  await grid.start({ id: 2, ...REBOOT, allowsOutage: true })
  await grid.control('skip', { id: 2, nodes: [n0.id] })
  expect(await grid.after(120)).toMatchObject({ state: 'completed', counts: { done: 5, skipped: 1 } })
})

test('a machine that loses its record of steps does not repeat the change', async () => {
  const [grid, , , , n3] = await sixMachines()
  await grid.start(REBOOT)
  await grid.sim.until(() => !grid.sim.isUp(n3.id), 100_000)
  n3.steps = {}
  expect([(await grid.after(60)).state, n3.runs]).toEqual(['completed', [1]])
})

test('an order from the future is refused, because it would block all later ones', async () => {
  const grid = await FleetSim.create(1, 1)
  const sign = grid.sign.bind(grid)
  vi.spyOn(grid, 'sign').mockImplementationOnce((action, body) => {
    const signed = sign(action, body)
    return { ...signed, statement: { ...signed.statement, atMs: Date.UTC(2100, 0) } }
  })
  await expect(grid.start()).rejects.toThrow('dated in the future')
  await grid.start()
})

test('the golden log and the golden snapshot still lead to the same state', () => {
  const ports = { self: sender, requireAdmin() {}, group: () => undefined }
  const [replayed, restored] = [new FleetReplica(ports), new FleetReplica(ports)]
  for (const [at, command] of fleetLog.entries()) replayed.state.apply(command, { peer: sender, index: at + 1 })
  restored.restore()(fleetSnapshot as unknown as DefinedValue)
  for (const replica of [replayed, restored]) expect([...replica.snapshot()]).toEqual([fleetSnapshot])
})

test('a machine runs only an order that an admin signed for it, and only once, whatever the group says', async () => {
  const [grid, n0, , , n3] = await sixMachines()
  const limits = { batchCount: 1, minAvailableCount: 0, drains: true, allowsOutage: false }
  const order = (where: string, signer?: string) =>
    grid.sign(SIGNED_ACTIONS.start, { id: 1, ...REBOOT, where, ...limits }, signer)
  const [older, valid] = [order('n3'), order('n3')]
  await expect(grid.run((client) => client.start(order('', n0.id), [{ id: n3.id, name: '' }]))).rejects.toThrow(
    'not an admin',
  )
  await expect(grid.run((client) => client.execute({ type: 'release', ended: [] }))).rejects.toThrow('only the leader')
  await expect(
    grid.run(() => grid.daemon(n3).participant.answer(n0.id, { slot: 1, signedAtMs: 1, verb: 'drain' })),
  ).rejects.toThrow('does not confirm')

  grid.referee.limits = limits
  using assignment = vi.spyOn(FleetClient.prototype, 'assignment')
  let number = 0
  const offer = async (signed: Signed, resume?: Signed): Promise<number> => {
    const slot = { node: n3.id, number: ++number, rollout: 1, phase: 'updating' } as const
    assignment.mockResolvedValue({ leader: n0.id, turn: { slot, isWanted: true, signed, ...(resume && { resume }) } })
    for (const verb of ['drain', 'update'] as const)
      await grid.run(() =>
        grid.daemon(n3).participant.answer(n0.id, { slot: number, signedAtMs: signed.statement.atMs, verb }),
      )
    await grid.sim.run(10_000)
    return n3.runs.length
  }
  const control = (verb: string, signer?: string) =>
    grid.sign(SIGNED_ACTIONS.control, { id: 1, sequence: 1, verb }, signer)
  n3.isBroken = true
  expect([await offer(order('n3', n0.id)), await offer(order('n4'))]).toEqual([0, 0])
  expect([await offer(valid), await offer(valid), await offer(older)]).toEqual([1, 1, 1])
  expect([await offer(valid, control('pause')), await offer(valid, control('resume', n0.id))]).toEqual([1, 1])
  expect([await offer(valid, control('resume')), await offer(valid, control('resume'))]).toEqual([2, 2])

  // A group that was created afresh reuses numbers, which must not make a new order pass for one that has run.
  expect(await offer(order('n3'))).toBe(3)
  number--
  expect(await offer(order('n3'))).toBe(4)
})

test('versions are stored in order and in parts, are pruned unless deployed, and survive a snapshot', async () => {
  const [grid, n0] = await sixMachines()
  n0.jobsMs = Infinity
  await grid.start()
  for (let version = 2; version <= 104; version++) await grid.store(version)
  const content = Uint8Array.from({ length: 50_000 }, (_, index) => index % 251)
  await expect(grid.store(104)).rejects.toMatchObject({ code: 'CONFLICT' })
  await expect(grid.store(105, new Uint8Array(VERSION_BYTES_MAX + 1))).rejects.toMatchObject({
    code: 'MESSAGE_TOO_LARGE',
  })
  await grid.store(105, content)
  expect(Buffer.compare((await grid.run((client) => client.version()))!.content, content)).toBe(0)
  expect((await grid.run((client) => client.versions())).slice(0, 2)).toMatchObject([{ version: 1 }, { version: 6 }])

  await grid.run((client) => client.repair({ ...EMPTY_RECORD, sequence: 1, escalated: ['r'] }), n0)
  const copy = new FleetReplica({ self: n0.id, requireAdmin() {}, group: () => undefined })
  Array.from(grid.replica.snapshot(), copy.restore())
  expect(copy.state).toEqual(grid.replica.state)
  expect([copy.state.slots.size, copy.state.repairs.active().length]).toEqual([1, 1])
})

test('percentages round to the safe side, and impossible limits are refused', () => {
  expect(limitsOf({ batch: '10%', minAvailable: '50%' }, 29)).toEqual({ batchCount: 2, minAvailableCount: 15 })
  expect(limitsOf({ batch: '10%' }, 3)).toEqual({ batchCount: 1, minAvailableCount: 0 })
  for (const batch of ['0', '0%', '101%', '1.5', '-1', '']) expect(() => limitsOf({ batch }, 9)).toThrow('--batch')
  expect(() => limitsOf({ minAvailable: '8' }, 8)).toThrow('leaves none of the 8')
})
