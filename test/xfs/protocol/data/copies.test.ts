import { expect, test } from 'vitest'
import type { PeerId } from '../../../../overlay/index.ts'
import { BOUND_MS, VolumeFixture } from './volume-fixture.ts'

/** Silently corrupts all objects of a store. */
function rot({ grid, simulation }: VolumeFixture, store: PeerId): void {
  grid.machines.get(store)!.disk.rot(simulation.rng, 1)
}

test('trimming repairs a damaged remaining replica before it drops the surplus ones', async () => {
  const fixture = await VolumeFixture.begin({}, 3)
  const { grid, simulation } = fixture
  await fixture.write('/f', 6)
  rot(fixture, grid.ids[0]!)
  await fixture.do(({ volume }) => volume.execute('done', { type: 'set-policy', copiesCount: 1, quorumCount: 1 }))
  expect(await simulation.until(() => !grid.catalog!.volume!.hasSurplus, BOUND_MS)).toBe(true)
  const stores = (await fixture.storesOf('/f')).flat()
  expect(stores).toHaveLength(6)
  expect(stores).toContain(grid.ids[0])
  expect(grid.underReplicated).toBeUndefined()
})

test('copies the only intact replica to the remaining store before removing it', async () => {
  const fixture = await VolumeFixture.begin({ copiesCount: 1, quorumCount: 1 })
  await fixture.write('/f')
  const [staying] = (await fixture.storesOf('/f')).flat()
  const other = fixture.grid.ids.find((id) => id !== staying)!
  await fixture.do(({ copies, volume }) => copies.add(volume, '/f', other))
  rot(fixture, staying!)
  expect(await fixture.do(({ copies, volume }) => copies.remove(volume, '/f', other))).toBe(1)
  expect(await fixture.storesOf('/f')).toEqual([[staying]])
  expect(fixture.grid.underReplicated).toBeUndefined()
})
