import { expect, test } from 'vitest'
import type { PeerId } from '../../../../overlay/index.ts'
import type { Health } from '../../../../xfs/protocol/index.ts'
import { VolumeFixture } from './volume-fixture.ts'

/** Long enough for all nodes to notice, and for two repair rounds. */
const SETTLE_MS = 150_000

async function drain(fixture: VolumeFixture, store: PeerId): Promise<Health> {
  fixture.grid.machines.get(store)!.isLeaving = true
  await fixture.simulation.run(SETTLE_MS)
  return (await fixture.do(({ volume }) => volume.query('health', { type: 'health' }))).health!
}

test('moves all replicas off a draining store, even sole ones, and places no new ones there', async () => {
  const fixture = await VolumeFixture.begin({ copiesCount: 1, quorumCount: 1 })
  await fixture.write('/f', 12)
  const before = (await fixture.storesOf('/f')).flat()
  const leaving = before[0]!
  expect(await drain(fixture, leaving)).toMatchObject({ leavingCount: 0, failedCount: 0 })
  const after = (await fixture.storesOf('/f')).flat()
  expect(after.map((store, at) => store !== before[at])).toEqual(before.map((store) => store === leaving))
  expect(fixture.grid.underReplicated).toBeUndefined()
  await fixture.write('/later', 12)
  expect((await fixture.storesOf('/later')).flat()).not.toContain(leaving)
})

test('keeps replicas on a draining store until another has space, and reports how many', async () => {
  const fixture = await VolumeFixture.begin({ copiesCount: 3 }, 3)
  const [first, second, leaving, fourth] = fixture.grid.ids
  await fixture.write('/f', 2)
  expect(await drain(fixture, leaving!)).toMatchObject({ leavingCount: 2, failedCount: 2 })
  expect(await fixture.storesOf('/f')).toEqual(Array(2).fill([first, second, leaving].sort()))
  fixture.grid.restart(fourth!)
  expect(await drain(fixture, leaving!)).toMatchObject({ leavingCount: 0, failedCount: 0 })
  expect(await fixture.storesOf('/f')).toEqual(Array(2).fill([first, second, fourth].sort()))
})

test('a draining store does not wait for a surplus replica to move', async () => {
  const fixture = await VolumeFixture.begin()
  await fixture.write('/f')
  const [stores] = await fixture.storesOf('/f')
  const third = fixture.grid.ids.find((id) => !stores!.includes(id))!
  await fixture.do(({ copies, volume }) => copies.add(volume, '/f', third))
  expect(await drain(fixture, third)).toMatchObject({ leavingCount: 0 })
})

test('a draining store does not rely on a replica whose node is down', async () => {
  const fixture = await VolumeFixture.begin({ copiesCount: 1, quorumCount: 1 })
  await fixture.write('/f')
  const [away, leaving] = fixture.grid.daemons
    .filter(({ groups }) => groups.list().length === 0)
    .map(({ self }) => self)
  const [[first]] = (await fixture.storesOf('/f')) as [[PeerId]]
  for (const store of [away!, leaving!]) await fixture.do(({ copies, volume }) => copies.add(volume, '/f', store))
  if (first !== away && first !== leaving) await fixture.do(({ copies, volume }) => copies.remove(volume, '/f', first))
  fixture.grid.crash(away!)
  expect(await drain(fixture, leaving!)).toMatchObject({ leavingCount: 0, byCopies: expect.arrayContaining([1]) })
  expect((await fixture.storesOf('/f')).flat()).not.toContain(leaving)
})
