import { describe, expect, test } from 'vitest'
import { elementEvents, stateText, viewOf, type JobView } from '../../../../aem/protocol/index.ts'
import { availabilityAttributes, RoostError, type PeerId, type Plain } from '../../../../overlay/index.ts'
import { ALWAYS, isFrozen, usedMs } from '../../../../sim/jobs/index.ts'
import { JobGrid, type GridOptions } from '../job-grid.ts'

const MINUTE_MS = 60_000
const RUN_MS = 20 * MINUTE_MS

interface Scene extends Partial<GridOptions> {
  readonly job?: Record<string, Plain>
  readonly ranMs?: number
  /** Whether controllers know all nodes. */
  readonly isOneCell?: boolean
  /** The availabilities that the controller sees, and whether it sees every other node as down. */
  readonly view?: { own: string; other: string; isAlone: boolean }
}

/** Starts a job from a node that runs none, and then cuts off the node of its first unit. */
async function silence({ job, ranMs = 10 * MINUTE_MS, isOneCell, view: seen, wrapPorts, ...options }: Scene = {}) {
  const removed = new Set<PeerId>()
  let origin!: PeerId
  const allNodes = () =>
    grid.ids.map((id) => ({ id, name: id, attributes: { Cores: 1, JobCores: Number(id !== origin) } }))
  const grid: JobGrid = new JobGrid({
    ...{ seed: 1, machineCount: 3, cores: 1, ...options },
    wrapPorts: (node, { ...ports }) => ({
      nodes: {
        ...ports.nodes,
        ...(seen && {
          get: (id) => {
            const kind = id === origin ? seen.own : seen.other
            return { ...ports.nodes.get(id), attributes: availabilityAttributes({ kind, share: 1, isStated: true }) }
          },
          list: () =>
            grid.ids.map((id) => ({ id, state: id === origin || !seen.isAlone ? 'alive' : 'dead', attributes: {} })),
        }),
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
  'a job of %i units keeps running through five minutes of silence, although a node is free',
  async (nodes) => {
    const { grid, id, process, view, wait, finish } = await silence({ machineCount: 4, job: { nodes } })
    await wait(5)
    expect(view().reason).toMatch(new RegExp(`^waiting for .* is frozen there by .* it moves from .*${id}`))
    grid.heal()
    await wait(1)
    expect(view().reason).toContain(`${nodes} running`)
    expect(await finish()).toMatchObject({ state: 'done', attempt: 1 })
    expect([usedMs(process), process.frozen]).toEqual([RUN_MS, []])
  },
)

test('a unit runs for as long as its work took, and its job moves soon after it has frozen', async () => {
  const { process, view, wait, finish } = await silence({ job: { run: `exit 0 in ${2 * RUN_MS}` } })
  await wait(10)
  expect([isFrozen(process), view().attempt]).toEqual([false, 1])
  await wait(1.25)
  expect([isFrozen(process), view().attempt]).toEqual([true, 2])
  await finish()
  expect(process).toMatchObject({ exit: { kind: 'unleased' }, frozen: [{ untilMs: Infinity }] })
})

test('a controller that restarts every five minutes still moves a silent job, and not too early', async () => {
  const { grid, origin, view, wait } = await silence({ job: { run: `exit 0 in ${3 * RUN_MS}` } })
  const attempts = []
  for (let restarts = 0; restarts < 4; restarts++) {
    await wait(5)
    attempts.push(view().attempt)
    grid.crash(origin)
    grid.restart(origin)
  }
  expect(attempts).toEqual([1, 1, 2, 2])
})

test('the invariant against overlapping attempts detects a new controller that forgets extended leases', async () => {
  const { grid, origin, id, wait } = await silence({
    wrapPorts: (_, { jobs }) => ({
      jobs: {
        ...jobs!,
        read: async (...asked) =>
          (await jobs!.read(...asked)).map((event) => (event.type === 'leased' ? { ...event, leaseMs: 1_000 } : event)),
      },
    }),
  })
  grid.sign('requeue', id, origin)
  await wait(1)
  grid.crash(origin)
  grid.restart(origin)
  await expect(wait(5)).rejects.toThrow('ran at the same time')
})

test.each<[string, Scene]>([
  ['has only just started', { ranMs: 5_000 }],
  ['is on a worker that does not freeze', { agent: { frozenMsMax: 0 } }],
])('a job that %s moves when its lease ends', async (_, scene) => {
  const { view, wait } = await silence(scene)
  await wait(1.25)
  expect(view().attempt).toBe(2)
})

test('a job that saves checkpoints moves within one interval', async () => {
  const { view, wait } = await silence({ ranMs: 15 * MINUTE_MS + 5_000, job: { checkpoint: { every: '5m' } } })
  await wait(6.25)
  expect(view().attempt).toBe(2)
})

test('a frozen job that no other node has taken says how to move it', async () => {
  const { process, view, wait } = await silence({ machineCount: 2, job: { run: `exit 0 in ${2 * RUN_MS}` } })
  await wait(12)
  expect(isFrozen(process)).toBe(true)
  expect(view().reason).toMatch(/stays frozen there .* it moves from .*roost job requeue/)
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

test("a job without retries never freezes, and counts as lost at the worker's bound", async () => {
  const { process, view, wait, finish } = await silence({
    agent: { frozenMsMax: 3 * MINUTE_MS },
    job: { retry: { 'node-loss': 0 } },
  })
  await wait(2.5)
  expect(view().reason).toContain('may not be restarted, so it keeps running there')
  await wait(2.5)
  expect(view()).toMatchObject({ state: 'lost', reason: expect.stringContaining('may still be running') })
  await finish()
  expect(process).toMatchObject({ exit: { signal: 'TERM' }, frozen: [] })
})

test('a job that waits for its node is not started again after a power cut', async () => {
  const { grid, node, finish } = await silence({ job: { 'on-node-loss': 'wait' } })
  grid.crash(node)
  grid.machines.get(node)!.loseProcesses()
  grid.restart(node)
  expect(await finish()).toMatchObject({ state: 'lost', attempt: 1 })
})

test('a cancelled job ends, and the next singleton starts, only when its lease has stopped it', async () => {
  const singleton = { name: 'nightly', singleton: true }
  const { grid, id, origin, process, view, wait } = await silence({ job: singleton, ranMs: 8 * MINUTE_MS })
  const next = grid.submit(origin, { ...singleton, run: 'exit 0 in 1000' })
  await wait(2)
  grid.sign('cancel', id, origin)
  await wait(5)
  expect([stateText(view()), isFrozen(process), grid.view(next)!.state]).toEqual(['cancelling', false, 'queued'])
  expect(view().reason).toMatch(/^being cancelled: .* where the job (is frozen by|may be running until) /)
  await wait(6)
  expect([view().state, isFrozen(process), grid.view(next)!.state]).toEqual(['cancelled', true, 'done'])
  const successor = [...grid.machines.values()].flatMap(({ started }) => started).find((one) => one !== process)!
  expect(successor.beganMs).toBeGreaterThan(process.frozen[0]!.fromMs)
})

describe.each<[string, Scene]>([
  ['with a lease', {}],
  ['that may not be restarted', { job: { retry: { 'node-loss': 0 } } }],
  ['that waits for its node', { job: { 'on-node-loss': 'wait' } }],
  ['that is an array', { job: { array: '1' } }],
])('the cancellation of a job %s on a silent node is pending', (_, scene) => {
  test.each(['returns', 'is removed', 'is declared dead'])('until the node %s', async (outcome) => {
    const { grid, id, origin, process, removed, view, wait } = await silence(scene)
    const node = [...grid.machines].find(([, { started }]) => started.length > 0)![0]
    const running = process ?? grid.machines.get(node)!.started[0]!
    grid.partition([[node]])
    grid.sign('cancel', id, origin, { reason: 'wrong input' })
    await wait(5)
    expect([stateText(view()), running.exit]).toEqual(['cancelling', undefined])
    if (outcome === 'returns') grid.heal()
    else if (outcome === 'is removed') removed.add(node)
    else grid.sign('cancel', id, origin, { force: true })
    await wait(1)
    expect(view()).toMatchObject({ state: 'cancelled', reason: 'wrong input' })
    expect(running.exit !== undefined).toBe(outcome === 'returns')
  })
})

test('a job moves at once from a machine that is declared dead', async () => {
  let isDead = false
  const { grid, node, view, wait } = await silence({ wrapPorts: () => ({ isNodeDead: () => isDead }) })
  grid.powerLoss(node)
  await wait(2)
  expect(view().attempt).toBe(1)
  isDead = true
  await wait(0.5)
  expect(view()).toMatchObject({ state: 'running', attempt: 2 })
})

test.each(['requeue', 'removal'] as const)('%s moves a job as soon as its lease has ended', async (action) => {
  const { grid, id, origin, node, removed, view, wait } = await silence({
    machineCount: 2 + Number(action === 'requeue'),
  })
  await wait(2)
  if (action === 'removal') removed.add(node)
  else grid.sign(action, id, origin)
  await wait(8)
  expect(view()).toMatchObject({ attempt: 1, units: [{ state: 'running' }] })
  if (action === 'requeue') expect(view().reason).toMatch(/^restarting: .*; waiting for .* is frozen by 2/)
  await wait(1.5)
  expect(view()).toMatchObject(action === 'removal' ? { state: 'queued' } : { state: 'running', attempt: 2 })
})

test.each([
  ['unknown', 'unknown', 1],
  ['sometimes', 'always', 1],
  ['always', 'always', 1],
  ['always', 'sometimes', 2],
])(
  'a controller that is %s and reaches nobody, with a worker that is %s, makes %i attempts',
  async (own, other, attempt) => {
    const view = { own, other, isAlone: true }
    const scene = await silence({ ranMs: 5_000, view })
    await scene.wait(10)
    expect(scene.view().attempt).toBe(attempt)
    if (attempt === 1) expect(scene.view().reason).toContain('reaches no other')
    view.isAlone = false
    await scene.wait(1)
    expect(scene.view().attempt).toBe(2)
  },
)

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

test('a job waits for a worker that is up with another protocol version, although a node is free', async () => {
  const apart = new Set<PeerId>()
  const { node, process, view, wait, finish } = await silence({
    ranMs: 2 * MINUTE_MS,
    wrapPorts: (_, { nodes }) => ({
      nodes: { ...nodes, get: (id) => (apart.has(id) ? { state: 'left', protocol: 1 } : nodes.get(id)) },
    }),
  })
  apart.add(node)
  await wait(30)
  expect([isFrozen(process), view().attempt]).toEqual([true, 1])
  apart.clear()
  expect(await finish()).toMatchObject({ state: 'done', attempt: 1 })
})
