import { expect, test } from 'vitest'
import type { PeerId } from '../../../../overlay/index.ts'
import type { Health } from '../../../../xfs/protocol/index.ts'
import { Story } from './volume-fixture.ts'

/** Long enough for all nodes to notice, and for two repair rounds. */
const TENDED_MS = 150_000

async function drain(story: Story, store: PeerId): Promise<Health> {
  story.grid.machines.get(store)!.isLeaving = true
  await story.simulation.run(TENDED_MS)
  return (await story.do(({ volume }) => volume.ask('health', { type: 'health' }))).health!
}

test('moves all replicas off a draining store, even sole ones, and places no new ones there', async () => {
  const story = await Story.begin({ copiesCount: 1, quorumCount: 1 })
  await story.write('/f', 12)
  const before = (await story.storesOf('/f')).flat()
  const leaving = before[0]!
  expect(await drain(story, leaving)).toMatchObject({ leavingCount: 0, failedCount: 0 })
  const after = (await story.storesOf('/f')).flat()
  expect(after.map((store, at) => store !== before[at])).toEqual(before.map((store) => store === leaving))
  expect(story.grid.lacking).toBeUndefined()
  await story.write('/later', 12)
  expect((await story.storesOf('/later')).flat()).not.toContain(leaving)
})

test('keeps replicas on a draining store until another has space, and reports how many', async () => {
  const story = await Story.begin({ copiesCount: 3 }, 3)
  const [first, second, leaving, fourth] = story.grid.ids
  await story.write('/f', 2)
  expect(await drain(story, leaving!)).toMatchObject({ leavingCount: 2, failedCount: 2 })
  expect(await story.storesOf('/f')).toEqual(Array(2).fill([first, second, leaving].sort()))
  story.grid.restart(fourth!)
  expect(await drain(story, leaving!)).toMatchObject({ leavingCount: 0, failedCount: 0 })
  expect(await story.storesOf('/f')).toEqual(Array(2).fill([first, second, fourth].sort()))
})

test('a draining store does not wait for a surplus replica to move', async () => {
  const story = await Story.begin()
  await story.write('/f')
  const [stores] = await story.storesOf('/f')
  const third = story.grid.ids.find((id) => !stores!.includes(id))!
  await story.do(({ copies, volume }) => copies.add(volume, '/f', third))
  expect(await drain(story, third)).toMatchObject({ leavingCount: 0 })
})

test('a draining store does not rely on a replica whose node is down', async () => {
  const story = await Story.begin({ copiesCount: 1, quorumCount: 1 })
  await story.write('/f')
  const [away, leaving] = story.grid.daemons.filter(({ groups }) => groups.list().length === 0).map(({ self }) => self)
  const [[first]] = (await story.storesOf('/f')) as [[PeerId]]
  for (const store of [away!, leaving!]) await story.do(({ copies, volume }) => copies.add(volume, '/f', store))
  if (first !== away && first !== leaving) await story.do(({ copies, volume }) => copies.remove(volume, '/f', first))
  story.grid.crash(away!)
  expect(await drain(story, leaving!)).toMatchObject({ leavingCount: 0, byCopies: expect.arrayContaining([1]) })
  expect((await story.storesOf('/f')).flat()).not.toContain(leaving)
})
