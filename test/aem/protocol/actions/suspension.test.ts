import { expect, test } from 'vitest'
import { unitIdOf } from '../../../../aem/protocol/base/ids.ts'
import { groupsOf } from '../../../../aem/protocol/model/array-progress.ts'
import { JobGrid } from '../job-grid.ts'

async function runningGang(seed: number): Promise<{ grid: JobGrid; home: string; id: string; nodes: string[] }> {
  const grid = new JobGrid({ seed, machineCount: 3, cores: 4 })
  await grid.sim.run(100)
  const origin = grid.ids[0]!
  const id = grid.submit(origin, { run: 'exit 0 after 60000', nodes: 2 })
  expect(
    await grid.sim.until(() => grid.view(id)?.units.every(({ state }) => state === 'running') === true, 20_000),
  ).toBe(true)
  return { grid, home: origin, id, nodes: grid.view(id)!.units.map(({ node }) => node!) }
}

test('suspend and resume reach all nodes across restarts', async () => {
  const { grid, home: origin, id, nodes } = await runningGang(1)
  const suspendedFlags = (): boolean[] =>
    nodes.map((node, index) => grid.machines.get(node)!.suspended.has(unitIdOf(id, grid.view(id)!.attempt, index)))
  // A node that is down receives the request when it returns.
  const away = nodes.find((node) => node !== origin)!
  grid.crash(away)
  grid.sign('suspend', id, origin, { reason: 'the night is for others' })
  await grid.sim.run(2_000)
  expect(grid.view(id)).toMatchObject({ state: 'running', suspending: { isOn: true } })
  grid.restart(away)
  expect(await grid.sim.until(() => grid.view(id)?.state === 'suspended', 60_000)).toBe(true)
  expect([grid.view(id)?.reason, suspendedFlags()]).toEqual(['the night is for others', [true, true]])
  await grid.sim.run(200_000)
  expect(grid.view(id)?.state).toBe('suspended')
  // The action is logged before nodes are notified, so the restarted controller sends it again.
  grid.sign('resume', id, origin)
  expect(await grid.sim.until(() => grid.view(id)?.suspending?.isOn === false, 20_000)).toBe(true)
  grid.crash(origin)
  grid.restart(origin)
  expect(await grid.sim.until(() => grid.view(id)?.state === 'done', 60_000)).toBe(true)
  expect(suspendedFlags()).toEqual([false, false])
})

test('a suspended job can be cancelled', async () => {
  const { grid, home: origin, id } = await runningGang(2)
  grid.sign('suspend', id, origin)
  await grid.sim.run(5_000)
  grid.sign('cancel', id, origin)
  expect(await grid.sim.until(() => grid.view(id)?.state === 'cancelled', 20_000)).toBe(true)
  expect([...grid.machines.values()].flatMap(({ running }) => running)).toEqual([])
})

test('a suspended job that loses a node does not run until it is resumed', async () => {
  const { grid, home: origin, id, nodes } = await runningGang(5)
  grid.sign('suspend', id, origin)
  expect(await grid.sim.until(() => grid.view(id)?.state === 'suspended', 5_000)).toBe(true)
  grid.crash(nodes.find((node) => node !== origin)!)
  await grid.sim.run(600_000)
  expect(grid.view(id)).toMatchObject({ attempt: 1, state: 'held', reason: expect.stringContaining('job resume') })
  grid.sign('resume', id, origin)
  expect(await grid.sim.until(() => grid.view(id)?.state === 'done', 300_000)).toBe(true)
})

test.each([
  ['a suspension that its node never confirmed holds the next attempt', false, 'held'],
  ['a job that is resumed while its attempt is ending runs again', true, 'done'],
])('%s', async (_, isResumed, state) => {
  const { grid, home: origin, id, nodes } = await runningGang(5)
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  grid.crash(nodes.find((node) => node !== origin)!)
  for (const action of ['suspend', 'requeue'] as const) {
    grid.sign(action, id, origin)
    await grid.sim.run(1_000)
  }
  expect(grid.view(id)?.retrying).toBeDefined()
  if (isResumed) grid.sign('resume', id, origin)
  await grid.sim.run(600_000)
  expect(grid.view(id)?.state).toBe(state)
})

test('a suspended element stays held through a restart of its controller, until the array is resumed', async () => {
  const grid = new JobGrid({ seed: 4, machineCount: 3, cores: 1 })
  await grid.sim.run(100)
  const origin = grid.ids[0]!
  const id = grid.submit(origin, { run: 'exit 0 after 60000', array: '1-2' })
  await grid.sim.run(10_000)
  for (const action of ['suspend', 'requeue'] as const) {
    grid.sign(action, `${id}_2`, origin)
    await grid.sim.run(15_000)
  }
  grid.crash(origin)
  grid.restart(origin)
  await grid.sim.run(600_000)
  expect(groupsOf(grid.view(id)!.array!)).toContainEqual(expect.objectContaining({ state: 'queued', indexes: '2' }))
  grid.sign('resume', id, origin)
  expect(await grid.sim.until(() => grid.view(id)?.state === 'done', 300_000)).toBe(true)
})

test('a signal reaches each selected unit once, even if the request is repeated', async () => {
  const { grid, home: origin, id, nodes } = await runningGang(3)
  const heard = (): number[] => nodes.map((node) => grid.machines.get(node)!.signals.length)
  const statement = grid.statement('job.signal', { jobId: id, signal: 'USR1' })
  for (let times = 0; times < 3; times++)
    await grid.sim.runTask(() => grid.services.get(origin)!.perform('signal', id, statement), 20_000)
  expect(heard()).toEqual([1, 1])
  grid.sign('signal', id, origin, { signal: 'USR2', units: [1] })
  await grid.sim.run(5_000)
  expect(heard()).toEqual([1, 2])
  const unknown = grid.statement('job.signal', { jobId: id, signal: 'NONE' })
  const sent = grid.sim.runTask(() => grid.services.get(origin)!.perform('signal', id, unknown), 20_000)
  await expect(sent).rejects.toMatchObject({ code: 'MESSAGE_MALFORMED' })
  const toMissingUnit = grid.statement('job.signal', { jobId: id, signal: 'USR1', units: [99] })
  const undelivered = grid.sim.runTask(() => grid.services.get(origin)!.perform('signal', id, toMissingUnit), 20_000)
  await expect(undelivered).rejects.toMatchObject({ code: 'CONFLICT' })
})

test('suspends one array element or all of them, and reports their states', async () => {
  const grid = new JobGrid({ seed: 4, machineCount: 3, cores: 4 })
  await grid.sim.run(100)
  const origin = grid.ids[0]!
  const id = grid.submit(origin, { run: 'exit 0 after 30000', array: '1-5' })
  const states = (): Record<string, string> =>
    Object.fromEntries(groupsOf(grid.view(id)!.array!).map(({ state, indexes }) => [state, indexes]))
  expect(await grid.sim.until(() => grid.view(id) !== undefined && states()['running'] === '1-5', 20_000)).toBe(true)
  grid.sign('suspend', `${id}_2`, origin)
  await grid.sim.run(5_000)
  expect(states()).toEqual({ running: '1,3-5', suspended: '2' })
  grid.sign('suspend', id, origin)
  await grid.sim.run(90_000)
  expect(states()).toEqual({ suspended: '1-5' })
  grid.sign('resume', id, origin)
  expect(await grid.sim.until(() => grid.view(id)?.state === 'done', 60_000)).toBe(true)
})

test.each([false, true])('a suspended array starts nothing, and resuming keeps a real hold: %s', async (isHeld) => {
  const grid = new JobGrid({ seed: 4, machineCount: 1, cores: 2 })
  await grid.sim.run(100)
  const origin = grid.ids[0]!
  grid.submit(origin, { run: 'exit 0 after 20000' })
  await grid.sim.run(2_000)
  const id = grid.submit(origin, { run: 'exit 0 after 30000', array: '1-3' })
  const states = (): Record<string, string> =>
    Object.fromEntries(groupsOf(grid.view(id)!.array!).map(({ state, indexes }) => [state, indexes]))
  await grid.sim.run(5_000)
  grid.sign('suspend', id, origin)
  await grid.sim.run(60_000)
  expect(states()).toEqual({ suspended: '1', queued: '2-3' })
  if (isHeld) grid.sign('hold', id, origin)
  await grid.sim.run(1_000)
  grid.sign('resume', id, origin)
  await grid.sim.run(120_000)
  expect(states()).toEqual(isHeld ? { done: '1', queued: '2-3' } : { done: '1-3' })
})
