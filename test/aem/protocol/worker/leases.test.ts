import { describe, expect, test } from 'vitest'
import { elementEvents, viewOf, type JobView } from '../../../../aem/protocol/index.ts'
import { CONFIRMED_MS_MAX } from '../../../../aem/protocol/base/timing.ts'
import { CONTROLLER_TIMEOUT_REASON } from '../../../../aem/protocol/model/unit-log.ts'
import type { Plain } from '../../../../overlay/index.ts'
import { JobGrid, type Bugs } from '../job-grid.ts'
import { ALWAYS } from '../../../../sim/jobs/index.ts'
import { SLOW } from '../../../support/long-test.ts'

const LEASE_MS = 20_000
/** Longer than a lease plus the waits that follow its expiry. */
const CUT_MS = 60_000

interface Scene {
  readonly isReplicated?: boolean
  readonly bugs?: Bugs
  readonly job?: { readonly [field: string]: Plain }
  readonly clusters?: boolean
}

/**
 * Starts long jobs and partitions one worker from the grid. With replicated logs, the submit node is partitioned with
 * it, which causes a failover. Returns the final state of the jobs that ran on that worker.
 */
async function cutOff({
  isReplicated = false,
  bugs = {},
  job = {},
  clusters = false,
}: Scene): Promise<readonly JobView[]> {
  const grid = new JobGrid({ seed: 3, machineCount: 5, cores: 4, leaseMs: LEASE_MS, isReplicated, bugs, clusters })
  for (const [name, check] of Object.entries(ALWAYS)) grid.sim.invariant(name, () => check(grid), { everyMs: 500 })
  const origin = grid.ids[0]!
  await grid.sim.until(() => (isReplicated ? grid.isFullyReplicated(origin) : grid.sim.nowMs > 100), 10_000)
  const ids = Array.from({ length: 8 }, () => grid.submit(origin, { run: 'exit 0 after 120000', ...job }))
  const views = (): JobView[] => ids.map((id) => viewOf(grid.logOf(id) ?? [])!)
  await grid.sim.until(() => ids.every((id) => grid.view(id)?.state === 'running'), 10_000)
  const victim = views().find(({ units }) => !grid.replicasOf(origin)[0]!.includes(units[0]!.node!))!.units[0]!.node!
  const isThere = new Set(views().flatMap(({ id, units }) => (units[0]!.node === victim ? [id] : [])))
  expect(isThere.size).toBeGreaterThan(0)
  grid.partition([isReplicated ? [origin, victim] : [victim]])
  await grid.sim.run(CUT_MS)
  grid.heal()
  await grid.sim.until(() => views().every(({ endedAtMs }) => endedAtMs !== undefined), 1_000_000)
  return views().filter(({ id }) => isThere.has(id))
}

describe.each([
  ['a partitioned worker', { isReplicated: false }],
  ['a worker partitioned together with a controller that is then replaced', { isReplicated: true }],
])('%s', (_who, { isReplicated }) => {
  test('stops its units before they restart elsewhere', SLOW, async () => {
    for (const view of await cutOff({ isReplicated }))
      expect(view).toMatchObject({ state: 'done', retried: { nodeLoss: 1, exit: 0 } })
  })
})

test('array elements renew their leases, and only those on a partitioned node restart', async () => {
  const grid = new JobGrid({ seed: 3, machineCount: 5, cores: 4, leaseMs: LEASE_MS })
  for (const [name, check] of Object.entries(ALWAYS)) grid.sim.invariant(name, () => check(grid), { everyMs: 500 })
  const [origin, victim] = grid.ids
  await grid.sim.run(100)
  const id = grid.submit(origin!, { run: 'exit 0 after 120000', array: '0-11' })
  const elements = (): JobView[] =>
    Array.from({ length: 12 }, (_, element) => viewOf(elementEvents(grid.logOf(id)!, element))!)
  await grid.sim.until(() => grid.view(id)?.reason === '12 running', 10_000)
  const losses = elements().map(({ units }) => (units[0]!.node === victim ? 1 : 0))
  expect(new Set(losses).size).toBe(2)
  await grid.sim.run(2 * LEASE_MS)
  grid.partition([[victim!]])
  await grid.sim.run(2 * CUT_MS)
  grid.heal()
  await grid.sim.until(() => grid.view(id)?.endedAtMs !== undefined, 1_000_000)
  expect(grid.view(id)?.reason).toBe('all 12 elements are done')
  expect(elements().map(({ retried }) => retried)).toEqual(losses.map((nodeLoss) => ({ nodeLoss, exit: 0 })))
})

test('a job without retries waits for a partitioned node', async () => {
  for (const view of await cutOff({ job: { retry: { 'node-loss': 0 } } }))
    expect(view).toMatchObject({ state: 'done', attempt: 1 })
})

test('with on-node-loss: wait, units keep running without their controller', async () => {
  for (const view of await cutOff({ job: { 'on-node-loss': 'wait' } }))
    expect(view).toMatchObject({ state: 'done', retried: { nodeLoss: 0 } })
})

test('batch units keep running while their front end is unreachable, and the job waits', async () => {
  for (const view of await cutOff({ clusters: true }))
    expect(view).toMatchObject({ state: 'done', retried: { nodeLoss: 0 } })
})

test('units on their only controller survive a daemon outage longer than the lease', async () => {
  const grid = new JobGrid({ seed: 1, machineCount: 1, cores: 1, leaseMs: LEASE_MS })
  const origin = grid.ids[0]!
  await grid.sim.run(100)
  const id = grid.submit(origin, { run: 'exit 0 after 120000' })
  await grid.sim.run(1_000)
  grid.crash(origin)
  await grid.sim.run(CUT_MS)
  grid.restart(origin)
  await grid.sim.run(200_000)
  expect(grid.view(id)).toMatchObject({ state: 'done', retried: { nodeLoss: 0 } })
})

test.each([
  [{ bugs: { ignoresLeases: true } }],
  [{ bugs: { thawsUnrenewed: true } }],
  [{ bugs: { renewsAbandoned: true } }],
  [{ bugs: { slowClocks: true } }],
  [{ bugs: { skipsLeaderCheck: true }, isReplicated: true }],
])('the invariant against overlapping attempts detects %o', async (scene) => {
  await expect(cutOff(scene)).rejects.toThrow('ran at the same time')
})

test('a unit that times out waiting for its start is retried', async () => {
  const grid = new JobGrid({ seed: 1, machineCount: 3, cores: 1, leaseMs: LEASE_MS })
  const origin = grid.ids[0]!
  await grid.sim.run(100)
  grid.submit(origin, { run: 'exit 0 after 10000' })
  await grid.sim.run(1_000)
  const id = grid.submit(origin, { run: 'exit 0 after 1000' })
  await grid.sim.until(() => grid.logOf(id)?.at(-1)?.type === 'placed', 10_000)
  grid.crash(origin)
  await grid.sim.run(CONFIRMED_MS_MAX + 600_000)
  grid.restart(origin)
  await grid.sim.run(120_000)
  expect(grid.logOf(id)).toContainEqual(
    expect.objectContaining({ type: 'unit-lost', reason: CONTROLLER_TIMEOUT_REASON }),
  )
  expect(grid.view(id)).toMatchObject({ state: 'done', retried: { nodeLoss: 1 } })
})
