import { describe, expect, test } from 'vitest'
import { isFinal, viewOf, type JobId } from '../../../../aem/protocol/index.ts'
import { ALWAYS, isFrozen } from '../../../../sim/jobs/index.ts'
import { SLOW } from '../../../support/long-test.ts'
import { searchSeeds } from '../../../support/planted-bugs.ts'
import { SEED } from '../../../support/seed.ts'
import { faultyGrid, runFaults } from '../faults.ts'
import { JobGrid, type GridOptions } from '../job-grid.ts'

const TRUE_STATES = 'a reported state matches the process'

/** Compares each process that is able to run with what its job's log says. */
function checkStates(grid: JobGrid): string | undefined {
  for (const machine of grid.machines.values())
    for (const process of machine.started.filter((one) => !one.exit && one.endedMs === Infinity && !isFrozen(one))) {
      const { jobId, unitId, index, leaseMs } = process.order
      const log = grid.logOf(jobId)!
      const view = viewOf(log)!
      const unit = view.units[index]?.unitId === unitId ? view.units[index] : undefined
      const isSuspended = machine.suspended.has(unitId)
      const isOver = isFinal(view.state) || unit?.state === 'exited'
      // Nothing can stop a unit without a lease on a silent machine.
      if (isOver && !isSuspended && leaseMs !== undefined) return `${unitId} runs, and its job is ${view.state}`
      // A unit that starts after a suspension is suspended as soon as that is known.
      const isCovered =
        log.findLastIndex(({ type }) => type === 'suspended' || type === 'resumed') >
        log.findLastIndex(
          (event) => (event.type === 'unit-started' || event.type === 'unit-found') && event.unit === index,
        )
      const isSettled = unit?.state === 'running' && isCovered && !view.suspending && !view.cancelling && !view.retrying
      if (isSettled && !isOver && isSuspended !== (view.state === 'suspended'))
        return `${unitId} is ${isSuspended ? 'suspended' : 'running'}, and its job is ${view.state}`
    }
  return undefined
}

/** Suspends, resumes and cancels eight jobs during a minute of faults. */
async function actDuringFaults(seed: number, options: Partial<GridOptions>): Promise<JobGrid> {
  const grid = faultyGrid(seed, options)
  grid.sim.invariant(TRUE_STATES, () => checkStates(grid), { everyMs: 100 })
  const { rng } = grid.sim
  for (let job = 0; job < 8; job++) {
    const at = grid.ids[rng.below(grid.ids.length)]!
    grid.sim.act(rng.below(10_000), () => {
      const id = grid.submit(at, { run: 'exit 0 after 40000', nodes: 1 + rng.below(2) })
      for (let count = 0; count < 6; count++)
        grid.sim.act(rng.below(40_000), () => grid.sign(count % 2 ? 'resume' : 'suspend', id, at))
      if (job % 2 === 0)
        for (const untilMs of [20_000, 40_000]) grid.sim.act(untilMs - rng.below(20_000), () => grid.cancel(id, at))
      for (const afterMs of [100_000, 150_000]) grid.sim.act(afterMs, () => grid.sign('resume', id, at))
    })
  }
  await runFaults(grid, seed)
  return grid
}

describe(TRUE_STATES, () => {
  test.each([2, 3, 5])('in a grid of %i', SLOW, async (machineCount) => {
    const types = new Set<string>()
    const wanted = ['suspended', 'resumed', 'cancelling']
    // In a small grid, the faults can keep most jobs from starting.
    for (let seed = SEED; seed < SEED + 2 || (seed < SEED + 20 && !wanted.every((type) => types.has(type))); seed++) {
      const grid = await actDuringFaults(seed, { machineCount, isReplicated: machineCount > 2 })
      for (const id of grid.acknowledged.keys()) for (const { type } of grid.logOf(id)!) types.add(type)
    }
    expect([...types]).toEqual(expect.arrayContaining(wanted))
  })

  test.each<[string, Partial<GridOptions>]>([
    [
      'a worker that only says that it suspends',
      { wrapPorts: (_, { launcher }) => ({ launcher: Object.assign(launcher, { suspend: async () => {} }) }) },
    ],
    ['a unit that outlives its lease', { bugs: { ignoresLeases: true } }],
  ])('detects %s', SLOW, async (_, options) => {
    const ignores = ({ message }: Error): boolean => !message.includes(TRUE_STATES)
    const search = searchSeeds((seed) => actDuringFaults(seed, options), { last: 40, ignores })
    await expect(search).rejects.toThrow(TRUE_STATES)
  })
})

/** Starts a job on a machine that has no replica of its log. */
async function runningJob(options: Partial<GridOptions> = {}) {
  const excluded = new Set<string>()
  const grid = new JobGrid({
    ...{ seed: 1, machineCount: 5, cores: 1, isReplicated: true, leaseMs: 45_000, ...options },
    wrapPorts: (_, { nodes }) => ({
      nodes: {
        ...nodes,
        find: (query, limits) =>
          nodes.find(query, { ...limits, except: new Set([...(limits.except ?? []), ...excluded]) }),
      },
    }),
  })
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  for (const [name, check] of Object.entries(ALWAYS)) grid.sim.invariant(name, () => check(grid), { everyMs: 5_000 })
  const origin = grid.ids[0]!
  const replicas = grid.replicasOf(origin)[0]!
  for (const id of replicas) excluded.add(id)
  await grid.sim.until(() => grid.isFullyReplicated(origin), 10_000)
  const id: JobId = grid.submit(origin, { run: 'exit 0 in 900000' })
  await grid.sim.run(35_000)
  const view = () => viewOf(grid.logOf(id)!)!
  const controller = () => replicas.find((node) => grid.controls(node, origin))!
  return { grid, id, origin, view, controller, worker: view().units[0]!.node! }
}

test('a suspension that cannot reach the worker fails, stays pending, and takes effect when it returns', async () => {
  const { grid, id, view, controller, worker } = await runningJob()
  grid.partition([[worker]])
  const reply = grid.services.get(controller())!.perform('suspend', id, grid.statement('job.suspend', { jobId: id }))
  const failure = reply.catch((thrown) => thrown)
  await grid.sim.run(10_000)
  expect(await failure).toMatchObject({
    code: 'PEER_UNREACHABLE',
    message: expect.stringContaining('not suspended yet'),
  })
  expect(view()).toMatchObject({ state: 'running', reason: expect.stringMatching(/^being suspended; waiting for/) })
  grid.heal()
  await grid.sim.run(20_000)
  expect([view().state, view().suspending, grid.machines.get(worker)!.suspended.size]).toEqual([
    'suspended',
    undefined,
    1,
  ])
})

test.each([
  ['requeue', {}, 'retrying'],
  ['event', { name: 'step' }, 'sent'],
  ['signal', { signal: 'USR1' }, 'signalled'],
  ['suspend', {}, 'suspending'],
] as const)('%s takes effect once, although it is repeated at the next controller', async (action, body, type) => {
  const { grid, id, origin, controller } = await runningJob()
  const statement = grid.statement(`job.${action}`, { jobId: id, ...body })
  const replies = [grid.services.get(controller())!.perform(action, id, statement)]
  await grid.sim.run(2_000)
  grid.sign('resume', id, origin)
  await grid.sim.run(2_000)
  grid.crash(controller())
  await grid.sim.run(10_000)
  replies.push(grid.services.get(controller())!.perform(action, id, statement))
  await grid.sim.run(2_000)
  expect(await Promise.all(replies)).toMatchObject([{ id }, { id }])
  expect(grid.logOf(id)!.filter((event) => event.type === type && !('isOn' in event && !event.isOn))).toHaveLength(1)
})

describe('the wait for a silent worker', () => {
  async function waitMs(takeoverGapMs: number): Promise<number> {
    const { grid, view, controller, worker } = await runningJob()
    grid.crash(worker)
    const fromMs = grid.sim.nowMs
    for (let atMs = takeoverGapMs; atMs < 300_000; atMs += takeoverGapMs)
      grid.sim.act(atMs, () => grid.pause(controller(), 5_000))
    await grid.sim.until(() => view().attempt === 2, 300_000)
    const takeoversCount = grid.logOf(view().id)!.filter(({ type }) => type === 'taken-over').length
    expect(takeoversCount > 0).toBe(takeoverGapMs < Infinity)
    return grid.sim.nowMs - fromMs
  }

  test('does not start again at a takeover', SLOW, async () => {
    expect(await waitMs(36_000)).toBeLessThan((await waitMs(Infinity)) + 5_000)
  })

  test('would let attempts overlap if a successor counted from too early', SLOW, async () => {
    const { grid, id, origin, controller, worker } = await runningJob({ bugs: { backdatesClosures: true } })
    grid.crash(worker)
    grid.sign('requeue', id, origin)
    await grid.sim.run(15_000)
    grid.pause(controller(), 5_000)
    await expect(grid.sim.run(60_000)).rejects.toThrow('ran at the same time')
  })
})
