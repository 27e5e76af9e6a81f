import { encode } from 'cborg'
import { describe, expect, test } from 'vitest'
import {
  elementEvents,
  elementIdOf,
  groupsOf,
  isFinal,
  parseJobEvent,
  publicEvent,
  type JobEvent,
  type JobId,
  type JobView,
} from '../../../../aem/protocol/index.ts'
import { countOf } from '../../../../aem/protocol/model/index.ts'
import type { PeerId, Plain } from '../../../../overlay/index.ts'
import { ALWAYS, FINALLY, type Machine } from '../../../../sim/jobs/index.ts'
import { seedsFrom, sweep } from '../../../support/seed.ts'
import { assertInvariants, faultyGrid, runFaults } from '../faults.ts'
import { JobGrid, type GridOptions } from '../job-grid.ts'
import { SLOW } from '../../../support/long-test.ts'

const SEED = 11

/** An array on three machines with two cores each. */
class Run {
  readonly grid: JobGrid
  readonly origin: PeerId
  id: JobId = ''

  private constructor(options: Partial<GridOptions>) {
    this.grid = new JobGrid({ seed: SEED, machineCount: 3, cores: 2, ...options })
    this.origin = this.grid.ids[0]!
    for (const machine of this.grid.machines.values()) machine.diskFaultShare = 0
  }

  static async start(job: Record<string, Plain> = {}, options: Partial<GridOptions> = {}): Promise<Run> {
    const run = new Run(options)
    await run.grid.sim.run(100)
    if (options.isReplicated) await run.until(() => run.grid.isFullyReplicated(run.origin))
    run.id = run.grid.submit(run.origin, { run: 'exit 0 in 30', array: '1-200', ...job })
    await run.until(() => run.view !== undefined)
    return run
  }

  get view(): JobView {
    return this.grid.view(this.id)!
  }

  get log(): readonly JobEvent[] {
    return this.grid.logOf(this.id)!
  }

  get started(): Machine['started'] {
    return [...this.grid.machines.values()].flatMap(({ started }) => started)
  }

  get loggedCount(): number {
    return [...this.grid.machines.values()].reduce((sum, { unitLogs }) => sum + unitLogs.size, 0)
  }

  get groups(): Record<string, string> {
    return Object.fromEntries(groupsOf(this.view.array!).map(({ state, indexes }) => [state, indexes]))
  }

  async until(isSo: () => boolean): Promise<void> {
    await this.grid.sim.until(isSo, 400_000)
    expect(isSo()).toBe(true)
  }

  /** Waits until a node other than the controller holds a range of at least 8 elements. */
  async range(): Promise<{ node: PeerId; elements: readonly number[] }> {
    const find = () =>
      this.view.array!.ranges.find(({ node, elements }) => node !== this.origin && elements.length >= 8)
    await this.grid.sim.until(() => find() !== undefined && this.started.length > 60, 10_000)
    return find()!
  }

  async end(): Promise<void> {
    await this.until(() => isFinal(this.view?.state ?? 'queued'))
    await this.grid.sim.run(20_000)
    assertInvariants(this.grid, SEED)
  }
}

test('short elements share commits, and look like any others to clients', async () => {
  const run = await Run.start({ run: 'exit 0 in 100, every 250 exit 3 in 1, from 2 exit 0 in 1', array: '1-600' })
  await run.end()
  expect(run.groups).toEqual({ done: '1-249,251-499,501-600', failed: '250,500' })
  expect(run.view.reason).toBe('598 done, 2 failed; element 250: unit 0: exited with 3')
  expect(run.log.length).toBeLessThan(600 / 3)
  expect(encode(run.log).length).toBeLessThan(600 * 120)
  const shown = run.log.map((event) => parseJobEvent(JSON.parse(JSON.stringify(publicEvent(event)))))
  expect(new Set(shown.map(({ type }) => type))).toEqual(new Set(['submitted', 'elements', 'ended']))
  const fieldsOf = (element: number) =>
    elementEvents(shown, element).map((event) => [
      event.type,
      ...Object.keys(event)
        .filter((key) => key !== 'leaseMs')
        .sort(),
    ])
  expect(fieldsOf(400)).toEqual(fieldsOf(1).filter(([type]) => type !== 'queued'))
  const element = await run.grid.sim.runTask(
    () => run.grid.services.get(run.origin)!.find(elementIdOf(run.id, 500)),
    1_000,
  )
  const { order } = run.started.find((process) => process.order.array?.index === 500)!
  expect(element).toMatchObject({
    state: 'failed',
    exitCode: 3,
    units: [{ node: order.peers[0], unitId: order.unitId }],
  })
})

test('an array of a million elements runs with a few kilobytes of state, and can be cancelled', async () => {
  const run = await Run.start({ array: '1-1000000' })
  await run.range()
  expect(encode(run.view.array!.pages).length).toBeLessThan(4_096)
  run.grid.cancel(run.id, run.origin)
  await run.until(() => run.view.state === 'cancelled')
  const { length } = run.started
  await run.grid.sim.run(10_000)
  expect(run.started).toHaveLength(length)
  expect(run.groups['cancelled']).toMatch(/-1000000$/)
})

test.each([
  [10_000, 'running'],
  [10_001, 'cancelled'],
])('with a full log, an array of %i elements is %s', async (count, state) => {
  const run = await Run.start({ array: `1-${count}`, run: 'exit 0 in 200' })
  await run.until(() => run.view.array!.ranges.length > 0)
  // A write that is under way replaces the view, so repeat until a later view has inherited the size.
  const logBytes = 512 * 1024 ** 2
  await run.until(() => run.view.array!.logBytes > logBytes || !Object.assign(run.view.array!, { logBytes }))
  await run.grid.sim.run(6_000)
  expect(run.view.state).toBe(state)
  if (state === 'running') return
  expect(run.view.reason).toContain('log is full')
  expect(run.view.exitCode).toBeGreaterThan(0)
  expect(countOf(run.view.array!, 'done')).toBe(run.started.length)
})

test('an element whose inputs take longer than its lease starts while its session continues', async () => {
  const run = await Run.start({ run: 'exit 0 in 300', array: '1-1000' }, { machineCount: 1, leaseMs: 10_000 })
  await run.until(() => run.view.array!.ranges.length > 0)
  const id = elementIdOf(run.id, run.view.array!.ranges[0]!.elements.at(-1)!)
  run.grid.machines.get(run.origin)!.stagingMs.set(id, 12_000)
  await run.grid.sim.run(22_000)
  expect(run.started.filter(({ order }) => order.jobId === id)).toMatchObject([
    { order: { attempt: 1 }, exit: { code: 0 } },
  ])
})

test('idle nodes steal from a node whose elements have become slow', async () => {
  const run = await Run.start({ run: 'exit 0 in 1, from 261 exit 0 in 1, from 231 exit 0 in 700', array: '1-300' })
  await run.end()
  const slow = run.started.filter(({ beganMs, endedMs }) => endedMs - beganMs > 500)
  expect(run.log.map(({ type }) => type)).toContain('range-returned')
  // Six cores need 5 rounds for 30 elements, and one node would need 15.
  expect(
    Math.max(...slow.map(({ endedMs }) => endedMs)) - Math.min(...slow.map(({ beganMs }) => beganMs)),
  ).toBeLessThan(8 * 700)
})

test('leased elements are retried, time out, and can be seen and signalled while they run', async () => {
  const job = {
    run: 'exit 0 in 30, every 150 exit 0 in 900000, every 170 exit 4 in 30',
    retry: { exit: 1, codes: [4] },
    limits: { time: '2m' },
  }
  const run = await Run.start(job)
  await run.grid.sim.run(20_000)
  expect(run.groups).toMatchObject({ running: '150', failed: '170' })
  run.grid.sign('signal', elementIdOf(run.id, 150), run.origin, { signal: 'USR1' })
  await run.end()
  expect(run.groups['timeout']).toBe('150')
  expect(run.started).toHaveLength(201)
  expect([...run.grid.machines.values()].flatMap(({ signals }) => signals)).toEqual([
    { unitId: `${run.id}_150.1.0`, signal: 'USR1' },
  ])
})

test('a leased element that is cancelled never starts', async () => {
  const run = await Run.start()
  const element = (await run.range()).elements.at(-1)!
  run.grid.cancel(elementIdOf(run.id, element), run.origin)
  await run.end()
  expect(run.groups['cancelled']).toBe(String(element))
  expect(run.started).toHaveLength(199)
})

test('holding an array recalls its ranges', async () => {
  const run = await Run.start()
  await run.range()
  run.grid.sign('hold', run.id, run.origin)
  await run.grid.sim.run(150)
  const { length } = run.started
  await run.grid.sim.run(20_000)
  expect([run.view.state, run.view.array!.ranges, run.started.length]).toEqual(['held', [], length])
  run.grid.sign('release', run.id, run.origin)
  await run.end()
  expect(run.groups).toEqual({ done: '1-200' })
})

test.each([
  ['a gang that needs every core', { nodes: 3, cores: 2 }, 2_000],
  ['a second array', { array: '1-150' }, 6_000],
])('%s gets its turn', async (_what, job, withinMs) => {
  const run = await Run.start({ array: '1-1000000' })
  await run.range()
  const [other, sinceMs] = [run.grid.submit(run.grid.ids[1]!, { run: 'exit 0 in 30', ...job }), run.grid.sim.nowMs]
  await run.grid.sim.until(() => run.grid.view(other)?.state === 'done', 10_000)
  expect(run.grid.sim.nowMs - sinceMs).toBeLessThan(withinMs)
})

test('an array without a retry after the loss of a node is placed element by element', async () => {
  const run = await Run.start({ array: '1-100', retry: { 'node-loss': 0 } })
  await run.until(() => run.view.state === 'done')
  expect(run.view.array!.hasLeased).toBeUndefined()
})

test('elements need no logs of their own', SLOW, async () => {
  const run = await Run.start({})
  await run.end()
  expect(run.loggedCount).toBeLessThan(60)
})

test.each([1, 3])('an array with a limit of %i runs in ranges', async (limit) => {
  const run = await Run.start({ array: `1-150%${limit}` })
  await run.end()
  expect(run.groups).toEqual({ done: '1-150' })
  expect(run.loggedCount).toBeLessThan(30)
  const order = run.started.sort((one, other) => one.beganMs - other.beganMs).map(({ order }) => order.array!.index)
  if (limit === 1) expect(order).toEqual(order.toSorted((one, other) => one - other))
})

/** Stops a worker in the middle of a range, and starts it again. */
async function interrupted(fault: 'crash' | 'powerLoss', options: Partial<GridOptions>, array = '1-200'): Promise<Run> {
  const run = await Run.start({ array }, options)
  const { node } = await run.range()
  await run.grid.sim.run(100)
  run.grid[fault](node)
  await run.grid.sim.run(2_000)
  run.grid.restart(node)
  await run.grid.sim.run(20_000)
  return run
}

test('after a power loss, claimed elements are retried as lost, within the concurrency limit', SLOW, async () => {
  const run = await interrupted('powerLoss', {}, '1-200%4')
  await run.end()
  expect(run.groups).toEqual({ done: '1-200' })
  expect(run.started.filter(({ order }) => order.attempt === 2).length).toBeGreaterThan(4)
})

test.each(['worker', 'controller'])(
  'a restart of the %s repeats nothing and waits for no lease',
  SLOW,
  async (role) => {
    const run = await Run.start({}, { isReplicated: true })
    const { node } = await run.range()
    const victim = role === 'worker' ? node : run.origin
    run.grid.crash(victim)
    await run.grid.sim.run(8_000)
    run.grid.restart(victim)
    await run.grid.sim.run(20_000)
    expect(run.groups).toEqual({ done: '1-200' })
    await run.end()
    expect(run.started.map(({ order }) => order.jobId)).toHaveLength(200)
  },
)

/** Cuts a node off just after it has started a long element from a range. */
async function partitioned(options: Partial<GridOptions>): Promise<Run> {
  const run = await Run.start({ run: 'exit 0 in 30, every 70 exit 0 in 200000', array: '1-280' }, options)
  const find = () => run.started.find(({ order }) => order.array!.index % 70 === 0 && order.peers[0] !== run.origin)
  await run.until(() => find() !== undefined)
  run.grid.partition([find()!.order.peers])
  await run.grid.sim.run(120_000)
  run.grid.heal()
  return run
}

test('the ranges of an unreachable node run elsewhere once their leases have expired', async () => {
  const run = await partitioned({})
  await run.end()
  expect(run.groups).toEqual({ done: '1-280' })
  expect(run.started.map(({ exit }) => exit?.kind)).toContain('unleased')
})

describe('the invariants detect', () => {
  test.each([
    ['claims that are not durable', 'powerLoss', { losesClaims: true }],
    ['a recovery that skips the journals', 'crash', { skipsJournals: true }],
  ] as const)('%s', SLOW, async (_what, fault, bugs) => {
    const { grid } = await interrupted(fault, { bugs })
    expect(ALWAYS['no unit runs twice']!(grid)).toMatch(/started again/)
  })

  test('a worker that takes more slots than it was granted', SLOW, async () => {
    const run = await Run.start({ array: '1-100%1' }, { bugs: { exceedsSlots: true } })
    await run.until(() => isFinal(run.view.state))
    expect(ALWAYS['an array keeps to its concurrency limit']!(run.grid)).toMatch(/ran at once/)
  })

  test('a worker that outstays its lease', async () => {
    const { grid } = await partitioned({ bugs: { stretchesRanges: true } })
    expect(ALWAYS['attempts of a job never overlap']!(grid)).toMatch(/ran at the same time/)
  })

  test('a controller that takes a range back without asking', async () => {
    const run = await Run.start({}, { bugs: { stealsUnasked: true } })
    const { node } = await run.range()
    await run.grid.sim.run(100)
    run.grid.crash(node)
    await run.grid.sim.run(20_000)
    expect(ALWAYS['no unit runs twice']!(run.grid)).toMatch(/started again/)
    expect(FINALLY['an element starts only where the log has placed it']!(run.grid)).toMatch(/does not show/)
  })

  test.each([true, false])('results that are acknowledged before they are stored: %s', async (lyingDisk) => {
    const run = await Run.start({ array: '1-5000', run: 'exit 0 in 200' }, { bugs: { lyingDisk } })
    await run.grid.sim.run(6_000)
    for (const id of run.grid.ids) run.grid.powerLoss(id)
    await run.grid.sim.run(5_000)
    expect(run.grid.machines.get(run.origin)!.acknowledgedResults.size).toBeGreaterThan(50)
    expect(FINALLY['an acknowledged result is never lost']!(run.grid) !== undefined).toBe(lyingDisk)
  })
})

describe.each(sweep([true], [false, true]))(
  'arrays under crashes, power cuts, partitions and pauses, replicated: %s',
  (isReplicated) => {
    test.each(seedsFrom(2_000, 1, 40))('seed %i satisfies all invariants', SLOW, async (seed) => {
      const grid = faultyGrid(seed, { isReplicated, cores: 2, lossShare: 0.01 })
      const { rng } = grid.sim
      grid.machines.get(grid.ids[1]!)!.hasRunners = false
      for (const [turn, at] of grid.ids.slice(0, 3).entries())
        grid.sim.act(3_000 + 10_000 * turn, () => {
          const run = 'exit 0 after 400, every 47 exit 0 after 20000, every 13 exit 3 after 100'
          const id = grid.submit(
            at,
            { run, array: turn === 1 ? '1-130%4' : '1-130', retry: { exit: rng.below(2) } },
            { watched: true },
          )
          grid.sim.act(rng.below(8_000), () =>
            grid.cancel(rng.below(4) === 0 ? id : elementIdOf(id, 40 + rng.below(90)), at),
          )
        })
      await runFaults(grid, seed)
      expect(grid.errors.filter((error) => error.includes('TypeError'))).toEqual([])
      expect([...grid.acknowledged.keys()].some((id) => grid.view(id)?.array?.hasLeased)).toBe(true)
    })
  },
)
