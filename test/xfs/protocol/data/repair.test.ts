import { expect, test } from 'vitest'
import type { FileDaemon } from '../../../../sim/files/index.ts'
import { OBJECT_BYTES_MAX, type Health } from '../../../../xfs/protocol/index.ts'
import { repairRateAttributes } from '../../../../xfs/service/repair-rate.ts'
import { BOUND_MS, VolumeFixture } from './volume-fixture.ts'
import { SLOW } from '../../../support/long-test.ts'

async function rebalance(fixture: VolumeFixture): Promise<void> {
  await fixture.do(({ volume }) => volume.execute('done', { type: 'rebalance' }))
  expect(await fixture.simulation.until(() => !fixture.grid.catalog!.volume!.isUneven, BOUND_MS)).toBe(true)
}

test('rebalancing gives new machines their share, skips pinned files and is idempotent', SLOW, async () => {
  const fixture = await VolumeFixture.begin({}, 3)
  await fixture.write('/f', 70)
  await fixture.write('/pinned', 8)
  await fixture.do(({ volume }) =>
    volume.execute('entry', { type: 'pin', place: { path: '/pinned' }, forMs: BOUND_MS }),
  )
  const pinned = await fixture.storesOf('/pinned')
  const joined = fixture.grid.ids.slice(3)
  for (const id of joined) fixture.grid.restart(id)
  await fixture.simulation.run(120_000)
  const share = async (): Promise<number> =>
    (await fixture.storesOf('/f')).flat().filter((id) => joined.includes(id)).length / 140
  expect(await share()).toBe(0)
  await rebalance(fixture)
  expect(Math.abs((await share()) - 0.5)).toBeLessThan(0.1)
  expect(fixture.grid.underReplicated).toBeUndefined()
  expect(await fixture.storesOf('/pinned')).toEqual(pinned)
  const balanced = await fixture.storesOf('/f')
  await rebalance(fixture)
  expect(await fixture.storesOf('/f')).toEqual(balanced)
})

test('the health report shows the replaced stores, the remaining replicas and a time estimate', SLOW, async () => {
  const fixture = await VolumeFixture.begin()
  const { grid, simulation } = fixture
  await fixture.write('/f', 150)
  const gone = grid.daemons.find(({ groups }) => groups.list().length === 0)!.self
  const lostCount = (await fixture.storesOf('/f')).filter((stores) => stores.includes(gone)).length
  grid.crash(gone)
  const healthWhen = (holds: (health: Health) => boolean): Promise<Health> =>
    fixture.do(async ({ volume }) => {
      for (;;) {
        const { health } = await volume.query('health', { type: 'health' })
        if (health && holds(health)) return health
      }
    })
  const { repairing, repairedCount } = await healthWhen((health) => health.repairedCount > lostCount / 3)
  expect(repairing).toMatchObject({ replaced: [gone], leftCount: lostCount - repairedCount })
  const reportedMs = simulation.nowMs
  expect(await healthWhen((health) => !health.repairing)).toMatchObject({ repairedCount: lostCount, failedCount: 0 })
  expect(repairing!.leftMs! / (simulation.nowMs - reportedMs)).toBeCloseTo(1, 0)
})

test.each(['leader', 'store'])("repair keeps to the repair-rate of a %s's owner", SLOW, async (role) => {
  const fixture = await VolumeFixture.begin()
  const { grid, simulation } = fixture
  await fixture.write('/f', 90)
  const [gone, store] = grid.daemons.filter(({ groups }) => groups.list().length === 0).map(({ self }) => self)
  const leader = grid.daemons.find(({ groups }) => groups.list().some((group) => group.role === 'leader'))!
  const limited = role === 'leader' ? leader.self : store!
  const stated = repairRateAttributes({ 'repair-rate': '256KiB/s' })
  for (const { parts } of grid.daemons) {
    const get = parts.host.nodes.get.bind(parts.host.nodes)
    parts.host.nodes.get = (id) => {
      const node = get(id)
      return node && id === limited ? { ...node, attributes: { ...node.attributes, ...stated } } : node
    }
  }
  // The leader fetches each object and stores it again.
  const transfersMs: number[] = []
  for (const call of ['get', 'put'] as const) {
    const transfer = leader.objects[call].bind(leader.objects) as (...words: unknown[]) => never
    leader.objects[call] = (peer: string, ...rest: unknown[]) => {
      if (peer !== leader.self && (role === 'leader' || peer === limited)) transfersMs.push(simulation.nowMs)
      return transfer(peer, ...rest)
    }
  }
  grid.crash(gone!)
  await simulation.run(BOUND_MS)
  expect((await fixture.storesOf('/f')).flat()).not.toContain(gone)
  expect(transfersMs.length).toBeGreaterThan(3)
  const chunkMs = (1_000 * OBJECT_BYTES_MAX) / (256 * 1024)
  // One transfer may be late, and so closer to the next.
  for (const [at, atMs] of transfersMs.entries()) expect(atMs - transfersMs[0]!).toBeGreaterThan((at - 1) * chunkMs)
})

test('counts a damaged sole replica again once it has been uploaded again', async () => {
  const fixture = await VolumeFixture.begin({ copiesCount: 1, quorumCount: 1 })
  const { grid, simulation } = fixture
  await fixture.write('/f')
  const [store] = (await fixture.storesOf('/f')).flat()
  const { disk, daemon } = grid.machines.get(store!)!
  const name = disk.names[0]!
  const bytes = await daemon!.store.get(name)
  disk.rot(simulation.rng, 1)
  await fixture.do(async () => {
    daemon!.store.scrub()
    await daemon!.store.put(name, bytes)
  })
  await simulation.run(150_000)
  const { health } = await fixture.do(({ volume }) => volume.query('health', { type: 'health' }))
  expect(health!.byCopies.slice(0, 2)).toEqual([0, 1])
})

test('repairs a damaged replica within minutes even if the leader restarts after the report', SLOW, async () => {
  const fixture = await VolumeFixture.begin()
  const { grid, simulation } = fixture
  await fixture.write('/f', 12)
  await simulation.run(2 * 60_000)
  const isLeader = ({ groups }: FileDaemon): boolean => groups.list().some(({ role }) => role === 'leader')
  const leader = grid.daemons.find(isLeader)!.self
  const unlucky = (await fixture.storesOf('/f')).flat().find((store) => store !== leader)!
  const { disk, daemon } = grid.machines.get(unlucky)!
  disk.rot(simulation.rng, 1)
  // Prevent the repair until the leader has crashed.
  for (const machine of grid.machines.values()) machine.disk.isFull = true
  daemon!.store.scrub()
  await simulation.run(10_000)
  grid.crash(leader)
  for (const machine of grid.machines.values()) machine.disk.isFull = false
  grid.restart(leader)
  await simulation.run(60_000)
  expect(grid.underReplicated).toMatch(/has 1 copies/)
  await simulation.run(6 * 60_000)
  expect(grid.underReplicated).toBeUndefined()
})

test('repair continues after capabilities are revoked', async () => {
  const fixture = await VolumeFixture.begin()
  const { grid, simulation } = fixture
  await fixture.write('/f', 12)
  const damage = async (): Promise<void> => {
    const { disk, daemon } = grid.machines.get((await fixture.storesOf('/f')).flat().find((id) => id !== grid.ids[0])!)!
    disk.rot(simulation.rng, 1)
    daemon!.store.scrub()
    expect(grid.underReplicated).toBeDefined()
    await simulation.run(70_000)
    expect(grid.underReplicated).toBeUndefined()
  }
  await damage()
  await fixture.do(({ volume }) => volume.execute('done', { type: 'revoke' }))
  await simulation.run(61_000)
  await damage()
})
