import { describe, expect, test } from 'vitest'
import { readDescription, viewOf, type JobView, type UnitOrder } from '../../../../aem/protocol/index.ts'
import type { Plain } from '../../../../overlay/index.ts'
import { ALWAYS } from '../../../../sim/jobs/invariants.ts'
import { SLOW } from '../../../support/long-test.ts'
import { update } from '../actions/update-grid.ts'
import { JobGrid, type GridOptions } from '../job-grid.ts'

const ONE_ACTIVE = 'a standby service has at most one active copy'
const STANDBY = { name: 'db', standby: true }

async function serve(job: Record<string, Plain>, options: Partial<GridOptions> = {}) {
  const grid = new JobGrid({ seed: 1, machineCount: 4, cores: 4, ...options })
  const origin = grid.ids[0]!
  const machines = [...grid.machines.values()]
  for (const machine of machines) machine.diskFaultShare = 0
  await grid.sim.run(100)
  if (options.isReplicated) await grid.sim.until(() => grid.isFullyReplicated(origin), 120_000)
  const description = { run: 'exit 0 in 100000000', nodes: 3, service: { name: 'web' }, ...job }
  const id = grid.submit(origin, description, { watched: true, lateMs: 500_000 })
  await grid.sim.run(10_000)
  return {
    grid,
    origin,
    id,
    view: (): JobView => grid.view(id)!,
    running: (): UnitOrder[] => machines.flatMap(({ running }) => running),
    published: (): string[] => machines.flatMap(({ published }) => [...published]),
    violations: (): string[] => Object.values(ALWAYS).flatMap((check) => check(grid) ?? []),
  }
}

test.each([
  [{ service: 'My Web' }, /service.name: expected only a-z/],
  [{ service: { standby: true } }, /needs a name/],
  [{ service: { name: 'a', helth: {} } }, /service.helth: no such field/],
  [{ service: { name: 'a', health: { path: 'up\r\n' } } }, /URL path/],
  [{ service: { name: 'a', health: { path: '/', command: 'true' } } }, /cannot be combined/],
  [{ service: 'a', array: '1-3' }, /cannot be combined/],
  [{ service: 'a', nodes: 33 }, /at most 32 copies/],
])('refuses %j', (fields, message) => {
  expect(() => readDescription({ run: 'true', ...fields })).toThrow(message)
})

test('withdraws and replaces an unhealthy copy, and leaves the others alone', async () => {
  const { grid, id, origin, view, published } = await serve({})
  const [first, sick, third] = view().units
  expect(new Set(view().units.map(({ node }) => node)).size).toBe(3)
  grid.machines.get(sick!.node!)!.unhealthy.add(sick!.unitId!)
  await grid.sim.run(6_000)
  expect(published().sort()).toEqual([first!.unitId, third!.unitId])
  expect(grid.services.get(origin)!.service(id)!.view).toMatchObject({
    reason: '2 of 3 copies running, 1 unhealthy',
    units: [
      { health: 'healthy' },
      { health: 'unhealthy', reason: 'unhealthy: it does not answer' },
      { health: 'healthy' },
    ],
  })
  await grid.sim.run(15_000)
  expect(published().sort()).toEqual([first!.unitId, third!.unitId, `${id}.4.1`])
  expect(grid.logOf(id)!.filter(({ type }) => type === 'unit-exited')).toMatchObject([
    { unit: 1, exit: { reason: 'unhealthy: it does not answer' } },
  ])
})

test('vouches for the use of a volume only by the node of a copy, and only until the service ends', async () => {
  const { grid, id, origin, view } = await serve({ service: STANDBY })
  const [active, standby] = view().units
  const request = { type: 'sign-permit', unitId: standby!.unitId!, home: origin, volume: 'state' } as const
  const ask = async (from: string) => (await grid.services.get(origin)!.answer(from, request)).type
  expect([await ask(standby!.node!), await ask(active!.node!)]).toEqual(['permit', 'refused'])
  grid.cancel(id, origin)
  await grid.sim.run(20_000)
  expect(await ask(standby!.node!)).toBe('refused')
})

test('shares nodes if it must, resizes, and ends at its time limit', async () => {
  const { grid, id, origin, view, running } = await serve({ limits: { time: '50s' } }, { machineCount: 2 })
  for (const count of [5, 1, 2]) {
    grid.sign('resize', id, origin, { count })
    await grid.sim.run(10_000)
    expect(
      running()
        .map(({ index }) => index)
        .sort(),
    ).toEqual([...Array(count).keys()])
  }
  await grid.sim.run(25_000)
  expect(view()).toMatchObject({ state: 'cancelled', reason: 'it reached its time limit' })
  expect(running()).toEqual([])
})

describe('under faults', SLOW, () => {
  test('can be extended while a lost copy has no replacement', async () => {
    const { grid, id, view } = await serve({ cores: 4, limits: { time: '200s' } }, { machineCount: 3 })
    grid.powerLoss(grid.ids[2]!)
    await grid.sim.run(90_000)
    await update(grid, id, { timeMs: 600_000 })
    await grid.sim.run(150_000)
    expect(view().reason).toMatch(/^2 of 3 copies running/)
  })

  test('spreads out when a node returns, and leaves one that drains', async () => {
    const { grid, view, running } = await serve({}, { machineCount: 3 })
    const nodesCount = (): number => new Set(running().map(({ peers, index }) => peers[index])).size
    grid.crash(grid.ids[2]!)
    await grid.sim.run(90_000)
    expect(view().reason).toBe('3 of 3 copies running')
    grid.restart(grid.ids[2]!)
    await grid.sim.run(90_000)
    expect([running().length, nodesCount()]).toEqual([3, 3])
    grid.drain(grid.ids[1]!, { movesOut: true })
    await grid.sim.run(90_000)
    expect([running().length, nodesCount()]).toEqual([3, 2])
  })

  test('a crash loop backs off, and keeps a bounded log that a new controller can read', async () => {
    const { grid, id, origin, view, violations } = await serve(
      { run: 'exit 1 in 100', nodes: 16 },
      { isReplicated: true },
    )
    await grid.sim.run(500_000)
    expect(view().attempt).toBeLessThan(16 * 14)
    expect(view().lastNumber).toBeGreaterThan(650)
    expect(grid.logOf(id)!.length).toBeLessThan(480)
    expect(viewOf(grid.logOf(id)!)).toMatchObject({ units: view().units, size: 16 })
    const { attempt } = view()
    grid.powerLoss(origin)
    await grid.sim.run(150_000)
    expect(view().attempt).toBeGreaterThanOrEqual(attempt + 16)
    expect(view().units).toHaveLength(16)
    grid.cancel(id, origin)
    await grid.sim.run(60_000)
    expect(grid.feeds.get(id)!.at(-1)).toMatchObject({ type: 'ended', state: 'cancelled' })
    expect(violations()).toEqual([])
  })

  /** Cuts off, crashes, powers off and suspends the active copy's machine in turn, and brings it back each time. */
  async function harass(options: Partial<GridOptions>) {
    const service = await serve({ service: STANDBY }, { isReplicated: true, ...options })
    const { grid, view } = service
    for (const fault of ['partition', 'crash', 'powerLoss', 'sleep'] as const) {
      const { node = grid.ids[0]! } = view().units[view().activeUnit ?? 0]!
      const forMs = 40_000 + grid.sim.rng.below(80_000)
      if (fault === 'partition') grid.partition([[node], grid.ids.filter((id) => id !== node)])
      else if (fault !== 'sleep') grid[fault](node)
      else {
        grid.machines.get(node)!.sleep()
        grid.pause(node, forMs)
      }
      await grid.sim.run(forMs)
      if (fault === 'sleep') grid.machines.get(node)!.wake()
      grid.heal()
      grid.restart(node)
      await grid.sim.run(60_000)
    }
    return service
  }

  test.each([1, 2, 3, 4])('one copy is active at a time (seed %i)', async (seed) => {
    const { view, running, published, violations } = await harass({ seed, lossShare: 0.01, duplicateShare: 0.02 })
    expect(violations()).toEqual([])
    expect(view().reason).toBe('1 of 3 copies running, 2 on standby')
    expect(running()).toHaveLength(1)
    expect(published()).toEqual([view().units[view().activeUnit!]!.unitId])
  })

  test.each(['startsStandbys', 'ignoresLeases', 'thawsUnrenewed'])('the invariant catches %s', async (bug) => {
    const { grid } = await harass({ bugs: { [bug]: true } })
    expect(ALWAYS[ONE_ACTIVE]!(grid)).toMatch(/were both active/)
  })
})
