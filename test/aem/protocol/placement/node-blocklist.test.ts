import { expect, test } from 'vitest'
import { NodeBlocklist } from '../../../../aem/protocol/placement/node-blocklist.ts'
import { BAD_NODE_MS } from '../../../../aem/protocol/base/timing.ts'
import { setupFailure } from '../../../../aem/protocol/index.ts'
import { JobGrid, USER } from '../job-grid.ts'

const FAILED = { exit: { kind: 'exited', code: 127 }, ranMs: 20 } as const
const DONE = { exit: { kind: 'exited', code: 0 }, ranMs: 20 } as const

const jobOf = (id: string) => ({ id, owner: 'bob', description: {} })

/** Returns a blocklist that has recorded the given job results for one node. */
function blocklistAfter(...ends: readonly (readonly [job: string, end: Parameters<NodeBlocklist['note']>[2]])[]) {
  const time = { nowMs: 0 }
  const nodes = new NodeBlocklist(() => time.nowMs)
  for (const [job, end] of ends) nodes.note('bad', jobOf(job), end)
  return { time, nodes, avoided: () => [...nodes.avoided().keys()] }
}

test('a node is blocklisted after three different jobs in a row fail quickly on it', () => {
  expect(blocklistAfter(['a', FAILED], ['b', FAILED], ['c', FAILED]).avoided()).toEqual(['bad'])
  expect(blocklistAfter(['a', FAILED], ['b', FAILED], ['b', FAILED], ['a', FAILED]).avoided()).toEqual([])
  expect(blocklistAfter(['a', FAILED], ['b', FAILED], ['d', DONE], ['c', FAILED]).avoided()).toEqual([])
  const atLimit = { exit: { kind: 'oom' }, ranMs: 20 } as const
  expect(blocklistAfter(['a', FAILED], ['b', FAILED], ['d', atLimit], ['c', FAILED]).avoided()).toEqual(['bad'])
  const late = { ...FAILED, ranMs: 60_000 }
  expect(blocklistAfter(['a', FAILED], ['b', FAILED], ['c', late]).avoided()).toEqual([])
})

test('one more failure renews an expired entry, and clearing removes it', () => {
  const { time, nodes, avoided } = blocklistAfter(['a', FAILED], ['b', FAILED], ['c', FAILED])
  time.nowMs += BAD_NODE_MS
  expect(avoided()).toEqual([])
  nodes.note('bad', jobOf('d'), FAILED)
  expect(avoided()).toEqual(['bad'])
  expect([nodes.clear('bad'), nodes.clear('bad'), avoided()]).toEqual([true, false, []])
})

test.each([
  { exit: FAILED.exit, description: {}, others: [] },
  { exit: { kind: 'unstartable', reason: 'no such file' }, description: {}, others: [] },
  { exit: setupFailure('no Kerberos ticket'), description: { kerberos: true }, others: [] },
  { exit: setupFailure('cannot fork'), description: {}, others: ['bad'] },
] as const)("only the node's own failures count for other members: $exit", ({ exit, description, others }) => {
  const { nodes } = blocklistAfter()
  for (const id of 'abc') nodes.note('bad', { ...jobOf(id), description }, { exit, ranMs: 20 })
  expect([...nodes.avoided('carol').keys()]).toEqual(others)
  nodes.note('bad', { ...jobOf('d'), owner: 'carol' }, DONE)
  expect([nodes.avoided('bob').size, nodes.avoided('carol').size]).toEqual([1, 0])
})

test("a node that fails one member's jobs still gets another's", async () => {
  const grid = new JobGrid({ seed: 4, machineCount: 2, cores: 2 })
  const [origin, broken] = grid.ids
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  const nodesUsedBy = async (user: string) => {
    const nodes = new Set()
    for (let count = 0; count < 20; count++) {
      const id = grid.submit(origin!, { run: 'exit 0 in 100' }, { user })
      await grid.sim.run(3_000)
      nodes.add(grid.view(id)!.units[0]!.node)
    }
    return nodes
  }
  grid.machines.get(broken!)!.isBroken = true
  await grid.sim.run(100)
  await nodesUsedBy(USER)
  grid.machines.get(broken!)!.isBroken = false
  expect(await nodesUsedBy(USER.replace('user', 'usee'))).toContain(broken)
  expect(await nodesUsedBy(USER)).not.toContain(broken)
})

test('a broken node fails only a few jobs', async () => {
  const grid = new JobGrid({ seed: 4, machineCount: 5, cores: 2 })
  const [origin, broken] = grid.ids
  grid.machines.get(broken!)!.isBroken = true
  await grid.sim.run(100)
  for (let job = 0; job < 60; job++) {
    grid.submit(origin!, { run: 'exit 0 after 2000' })
    await grid.sim.run(500)
  }
  await grid.sim.run(60_000)
  const states = [...grid.acknowledged.keys()].map((id) => grid.view(id)!.state)
  expect(states.filter((state) => state === 'failed')).toHaveLength(3)
  expect([...grid.services.get(origin!)!.avoided().keys()]).toEqual([broken])
})

test('a broken node fails only a few array elements', async () => {
  const grid = new JobGrid({ seed: 4, machineCount: 5, cores: 2 })
  grid.machines.get(grid.ids[1]!)!.isBroken = true
  await grid.sim.run(100)
  const id = grid.submit(grid.ids[0]!, { run: 'exit 0 after 2000', array: '1-60' })
  await grid.sim.run(120_000)
  expect(grid.view(id)?.reason).toMatch(/^5[4-7] done, [3-6] failed/)
})

test('jobs still run if every node is blocklisted', async () => {
  const grid = new JobGrid({ seed: 4, machineCount: 3, cores: 2 })
  for (const machine of grid.machines.values()) machine.isBroken = true
  await grid.sim.run(100)
  for (let job = 0; job < 30; job++) {
    grid.submit(grid.ids[0]!, { run: 'exit 0 after 2000' })
    await grid.sim.run(500)
  }
  await grid.sim.run(10_000)
  expect(grid.services.get(grid.ids[0]!)!.avoided().size).toBe(3)
  expect([...grid.acknowledged.keys()].filter((id) => grid.view(id)!.state !== 'failed')).toEqual([])
})

/** Returns a grid whose first `faultyCount` machines cannot set up units. */
async function gridWithFaults(machineCount: number, faultyCount: number): Promise<JobGrid> {
  const grid = new JobGrid({ seed: 4, machineCount, cores: 2 })
  for (const id of grid.ids.slice(0, faultyCount)) grid.machines.get(id)!.setupFailure = setupFailure('cannot fork')
  await grid.sim.run(100)
  return grid
}

test.each([{ retry: { 'node-loss': 0 } }, { nodes: 2 }, { array: '1-8' }])(
  'a failed set-up counts against the node and uses no retry: %j',
  async (job) => {
    const grid = await gridWithFaults(4, 2)
    for (let count = 0; count < 10; count++) grid.submit(grid.ids[0]!, { run: 'exit 0 after 2000', ...job })
    await grid.sim.run(180_000)
    for (const id of grid.acknowledged.keys())
      expect(grid.view(id)).toMatchObject({ state: 'done', retried: { nodeLoss: 0, exit: 0 } })
    expect(new Set(grid.services.get(grid.ids[0]!)!.avoided().keys())).toEqual(new Set(grid.ids.slice(0, 2)))
  },
)

test('a job that no node can set up tries each, and fails with the reason', async () => {
  const grid = await gridWithFaults(3, 3)
  const id = grid.submit(grid.ids[0]!, { run: 'exit 0 after 2000' })
  await grid.sim.run(60_000)
  expect(grid.view(id)).toMatchObject({
    state: 'failed',
    exitCode: 126,
    reason: expect.stringContaining('cannot fork'),
  })
  expect(new Set(grid.view(id)!.faultyNodes)).toEqual(new Set(grid.ids))
})

test('a gang that must not run twice is not restarted after a failed set-up', async () => {
  const grid = await gridWithFaults(3, 1)
  const id = grid.submit(grid.ids[0]!, { run: 'exit 0 after 2000', nodes: 3, retry: { 'node-loss': 0 } })
  await grid.sim.run(60_000)
  expect(grid.view(id)).toMatchObject({ state: 'failed', exitCode: 126 })
  expect(grid.machines.get(grid.ids[1]!)!.started).toHaveLength(1)
})
