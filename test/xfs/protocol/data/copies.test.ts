import { expect, test } from 'vitest'
import type { PeerId } from '../../../../overlay/index.ts'
import { BOUND_MS, Story } from './volume-fixture.ts'

/** Silently corrupts all objects of a store. */
function rot({ grid, simulation }: Story, store: PeerId): void {
  grid.machines.get(store)!.disk.rot(simulation.rng, 1)
}

test('trimming repairs a damaged remaining replica before it drops the surplus ones', async () => {
  const story = await Story.begin({}, 3)
  const { grid, simulation } = story
  await story.write('/f', 6)
  rot(story, grid.ids[0]!)
  await story.do(({ volume }) => volume.tell('done', { type: 'set-policy', copiesCount: 1, quorumCount: 1 }))
  expect(await simulation.until(() => !grid.catalog!.volume!.hasSurplus, BOUND_MS)).toBe(true)
  const stores = (await story.storesOf('/f')).flat()
  expect(stores).toHaveLength(6)
  expect(stores).toContain(grid.ids[0])
  expect(grid.lacking).toBeUndefined()
})

test('copies the only intact replica to the remaining store before removing it', async () => {
  const story = await Story.begin({ copiesCount: 1, quorumCount: 1 })
  await story.write('/f')
  const [staying] = (await story.storesOf('/f')).flat()
  const other = story.grid.ids.find((id) => id !== staying)!
  await story.do(({ copies, volume }) => copies.add(volume, '/f', other))
  rot(story, staying!)
  expect(await story.do(({ copies, volume }) => copies.remove(volume, '/f', other))).toBe(1)
  expect(await story.storesOf('/f')).toEqual([[staying]])
  expect(story.grid.lacking).toBeUndefined()
})
