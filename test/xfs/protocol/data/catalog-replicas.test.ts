import { expect, test } from 'vitest'
import { OBJECT_BYTES_MAX } from '../../../../xfs/protocol/index.ts'
import { confirmHosts } from '../../../../xfs/protocol/data/catalog-replicas.ts'
import { BOUND_MS, VolumeFixture } from './volume-fixture.ts'

function catalogReplicasOf({ daemons }: VolumeFixture['grid']): string[] {
  const led = daemons.flatMap(({ groups }) => groups.list()).find(({ role }) => role === 'leader')!
  return led.configuration.voters.map(({ peer }) => peer).sort()
}

test('a new catalog waits for a plugin that is starting, and leaves out one that has failed', async () => {
  const runtime = { nowMs: 0 }
  const get = (id: string) => ({
    attributes: id === 'starting' && runtime.nowMs > 1_000 ? { Dynamic: ['FreeStore'] } : {},
  })
  const host = { runtime, nodes: { get }, sleep: async (ms: number) => void (runtime.nowMs += ms) }
  expect(await confirmHosts(host as never, ['failed', 'starting'])).toEqual(['starting'])
})

test('replaces a replica that died before the others restarted and is unknown to them', async () => {
  const { grid, simulation } = await VolumeFixture.begin()
  const gone = catalogReplicasOf(grid).find((peer) => peer !== grid.ids[0])!
  for (const id of grid.ids) grid.crash(id)
  for (const id of grid.ids) if (id !== gone) grid.restart(id)
  await simulation.run(9 * 60_000)
  expect(catalogReplicasOf(grid)).toContain(gone)
  await simulation.run(4 * 60_000)
  expect(catalogReplicasOf(grid)).toHaveLength(3)
  expect(catalogReplicasOf(grid)).not.toContain(gone)
})

test('replaces a revoked replica without waiting for it to return', async () => {
  const { grid, simulation } = await VolumeFixture.begin()
  const gone = catalogReplicasOf(grid).find((peer) => peer !== grid.ids[0])!
  grid.crash(gone)
  for (const { parts } of grid.daemons) Object.assign(parts.host.trust, { isNodeRemoved: (id: string) => id === gone })
  await simulation.run(2 * 60_000)
  expect(catalogReplicasOf(grid)).toHaveLength(3)
  expect(catalogReplicasOf(grid)).not.toContain(gone)
})

test('moves the catalog off three draining replicas, including the leader', async () => {
  const fixture = await VolumeFixture.begin()
  const { grid, simulation } = fixture
  await fixture.write('/f')
  const before = catalogReplicasOf(grid)
  for (const id of before) grid.machines.get(id)!.isLeaving = true
  await simulation.run(3 * 60_000)
  for (const id of before) grid.crash(id)
  await simulation.run(10_000)
  expect(catalogReplicasOf(grid)).toEqual(grid.ids.filter((id) => !before.includes(id)).sort())
  const { volume } = grid.daemons[0]!
  const found = await simulation.runTask(() => volume.query('file', { type: 'open', place: { path: '/f' } }), BOUND_MS)
  expect(found.entry.sizeBytes).toBe(OBJECT_BYTES_MAX)
})

test('does not replace a draining replica with another draining node', async () => {
  const { grid, simulation } = await VolumeFixture.begin()
  const before = catalogReplicasOf(grid)
  for (const [id, machine] of grid.machines) machine.isLeaving = !before.includes(id)
  await simulation.run(5_000)
  for (const machine of grid.machines.values()) machine.isLeaving = true
  for (let minutesCount = 0; minutesCount < 4; minutesCount++) {
    await simulation.run(60_000)
    expect(catalogReplicasOf(grid)).toEqual(before)
  }
})

test('with two machines, a draining sole replica hands over to the other', async () => {
  const { grid, simulation } = await VolumeFixture.begin({}, 4)
  expect(catalogReplicasOf(grid)).toEqual([grid.ids[0]])
  grid.machines.get(grid.ids[0]!)!.isLeaving = true
  await simulation.run(3 * 60_000)
  expect(catalogReplicasOf(grid)).toEqual([grid.ids[1]])
})
