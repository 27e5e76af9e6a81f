import { expect, test } from 'vitest'
import { elementEvents, viewOf, type JobView } from '../../../../aem/protocol/index.ts'
import { RoostError, type PeerId, type Plain } from '../../../../overlay/index.ts'
import { ALWAYS, isFrozen, usedMs } from '../../../../sim/jobs/index.ts'
import { JobGrid, type GridOptions } from '../job-grid.ts'

const MINUTE_MS = 60_000
const RUN_MS = 20 * MINUTE_MS

interface Scene extends Partial<GridOptions> {
  readonly job?: Record<string, Plain>
  readonly ranMs?: number
  /** Whether controllers know all nodes. */
  readonly isOneCell?: boolean
}

/** Starts a job from a node that runs none, and then cuts off the node of its first unit. */
async function silence({ job, ranMs = 10 * MINUTE_MS, isOneCell, wrapPorts, ...options }: Scene = {}) {
  const removed = new Set<PeerId>()
  let origin!: PeerId
  const allNodes = () =>
    grid.ids.map((id) => ({ id, name: id, attributes: { Cores: 1, JobCores: Number(id !== origin) } }))
  const grid: JobGrid = new JobGrid({
    ...{ seed: 1, machineCount: 3, cores: 1, ...options },
    wrapPorts: (node, { ...ports }) => ({
      nodes: {
        ...ports.nodes,
        find: (query, { except = [], timeoutMs }) =>
          ports.nodes.find(query, { timeoutMs, except: new Set([...except, origin]) }),
      },
      isNodeRemoved: (id) => removed.has(id),
      ...(isOneCell && { allNodes }),
      ...wrapPorts?.(node, ports),
    }),
  })
  origin = grid.ids[0]!
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  for (const [name, check] of Object.entries(ALWAYS)) grid.sim.invariant(name, () => check(grid), { everyMs: 30_000 })
  await grid.sim.run(100)
  const id = grid.submit(origin, { run: `exit 0 in ${RUN_MS}`, ...job })
  await grid.sim.run(ranMs)
  const view = (): JobView => viewOf(grid.logOf(id)!)!
  const node = view().units[0]?.node ?? grid.ids[1]!
  const process = grid.machines.get(node)!.started.at(-1)!
  grid.partition([[node]])
  const wait = (minutes: number) => grid.sim.run(minutes * MINUTE_MS)
  const finish = async (): Promise<JobView> => {
    grid.heal()
    await wait(25)
    return view()
  }
  return { grid, id, origin, node, process, removed, view, wait, finish }
}

test.each([1, 2])(
  'a job of %i units continues after five minutes of silence, although a node is free',
  async (nodes) => {
    const { grid, id, process, view, wait, finish } = await silence({ machineCount: 4, job: { nodes } })
    await wait(5)
    expect(isFrozen(process)).toBe(true)
    expect(view().reason).toMatch(new RegExp(`^waiting for .* silent since .* it moves from .*roost job requeue ${id}`))
    grid.heal()
    await wait(1)
    expect(view().reason).toContain(`${nodes} running`)
    expect(await finish()).toMatchObject({ state: 'done', attempt: 1 })
    expect(usedMs(process)).toBe(RUN_MS)
  },
)

test('a job moves once the silence has outlasted its work, even if its controller restarts', async () => {
  const { grid, origin, process, view, wait, finish } = await silence()
  await wait(9)
  grid.crash(origin)
  grid.restart(origin)
  await wait(1)
  expect(view().attempt).toBe(1)
  await wait(2)
  expect(view()).toMatchObject({ state: 'running', attempt: 2 })
  await finish()
  expect(process).toMatchObject({ exit: { kind: 'unleased' }, frozen: [{ untilMs: Infinity }] })
})

test.each<[string, Scene]>([
  ['has only just started', { ranMs: 5_000 }],
  ['has just saved a checkpoint', { ranMs: 10 * MINUTE_MS + 5_000, job: { checkpoint: { every: '5m' } } }],
  ['is on a worker that does not freeze', { agent: { frozenMsMax: 0 } }],
  ['has an outdated log replica', { wrapPorts: () => ({ readsLeaseTerms: () => false }) }],
])('a job that %s moves when its lease ends', async (_, scene) => {
  const { view, wait } = await silence(scene)
  await wait(1.25)
  expect(view().attempt).toBe(2)
})

test.each<[string, Scene]>([
  ['another node', { machineCount: 2 }],
  ['retries', { job: { retry: { 'node-loss': 0 } } }],
])('a job without %s waits through a long stop of its daemon', async (_, scene) => {
  const { grid, node, wait, finish } = await silence({ ...scene, ranMs: 5_000 })
  grid.crash(node)
  await wait(60)
  grid.restart(node)
  expect(await finish()).toMatchObject({ state: 'done', attempt: 1 })
})

test("both sides give up at the worker's bound", async () => {
  const { process, view, wait } = await silence({
    agent: { frozenMsMax: 3 * MINUTE_MS },
    job: { retry: { 'node-loss': 0 } },
  })
  await wait(5)
  expect([view().state, process.exit?.kind]).toEqual(['lost', 'unleased'])
})

test.each(['requeue', 'cancel', 'removal'] as const)('%s ends the wait', async (action) => {
  const { grid, id, origin, node, removed, view, wait } = await silence()
  await wait(2)
  if (action === 'removal') removed.add(node)
  else grid.sign(action, id, origin)
  await wait(0.5)
  expect(view()).toMatchObject(action === 'cancel' ? { state: 'cancelled' } : { state: 'running', attempt: 2 })
})

test('a lease is not renewed after a failed write of its loss, which may count after a restart', async () => {
  const { process, wait, grid } = await silence({
    ranMs: 5_000,
    wrapPorts: (_, { jobs }) => ({
      jobs: {
        ...jobs!,
        async append(id, events) {
          await jobs!.append(id, events)
          if (events[0]?.type === 'unit-lost') throw new RoostError('STORE_FAILED', 'not acknowledged')
        },
      },
    }),
  })
  await wait(2)
  grid.heal()
  await wait(1)
  expect(process).toMatchObject({ exit: { kind: 'unleased' }, frozen: [{ untilMs: Infinity }] })
})

test('a long element that started in a range is waited for', async () => {
  const job = { run: `exit 0 in 50, from 199 exit 0 in ${RUN_MS}`, array: '0-199' }
  const { grid, id, wait, finish } = await silence({ machineCount: 2, job })
  await wait(5)
  await finish()
  expect(grid.logOf(id)!.findLast(({ type }) => type === 'range-leased')).toMatchObject({
    indexes: expect.stringMatching(/199$/),
  })
  expect(viewOf(elementEvents(grid.logOf(id)!, 199))).toMatchObject({ state: 'done', attempt: 1 })
})

test.each([1, 2])('a job of %i units that no other node could run keeps running', async (nodes) => {
  const { process, view, wait, finish } = await silence({ machineCount: 1 + nodes, isOneCell: true, job: { nodes } })
  await wait(11)
  expect(view().reason).toContain('keeps running there')
  expect(process).toMatchObject({ exit: { code: 0 }, frozen: [] })
  expect(await finish()).toMatchObject({ state: 'done', attempt: 1 })
})

test('a job that another node could run has a lease', async () => {
  expect((await silence({ isOneCell: true, ranMs: 1_000 })).view().units[0]).toHaveProperty('leaseMs')
})

test.each([false, true])('an awaited unit on a removed node is not retried (requeued: %s)', async (isRequeued) => {
  const { grid, id, origin, node, process, removed, view, wait } = await silence({ machineCount: 2, isOneCell: true })
  if (isRequeued) grid.sign('requeue', id, origin)
  removed.add(node)
  await wait(3)
  expect(process.exit).toBe(undefined)
  expect(view()).toMatchObject({ state: 'lost', attempt: 1, reason: expect.stringContaining('may still be running') })
})

test('an awaited unit is retried after a reboot of its node', async () => {
  const { grid, node, wait, finish } = await silence({ machineCount: 2, isOneCell: true })
  grid.crash(node)
  grid.machines.get(node)!.loseProcesses()
  await wait(2)
  grid.restart(node)
  expect(await finish()).toMatchObject({ state: 'done', retried: { nodeLoss: 1 } })
})

test('an awaited unit is stopped when its node learns of a cancellation that it has missed', async () => {
  const { grid, id, origin, process, wait, finish } = await silence({ machineCount: 2, isOneCell: true })
  grid.sign('cancel', id, origin)
  await wait(2)
  expect(await finish()).toMatchObject({ state: 'cancelled' })
  expect(process.exit).toEqual({ kind: 'signalled', signal: 'TERM' })
})
