import { expect, test } from 'vitest'
import { seededRng } from '../../../../overlay/index.ts'
import { chooseKeepers } from '../../../../xfs/protocol/data/keepers.ts'
import { Story } from './story.ts'

test('those who keep a catalog are of as many zones as there are', () => {
  const all = ['a1', 'a2', 'a3', 'b1', 'b2', 'b3', 'c1'].map((id) => ({
    id,
    state: 'alive',
    attributes: { Zone: id[0] },
  }))
  const nodes = { list: () => all, get: (id: string) => all.find((node) => node.id === id) }
  const host = { self: 'a1', nodes, surroundings: { rng: seededRng(1) } } as never
  const chosen = Array.from({ length: 30 }, () => chooseKeepers(host).sort().join())
  expect(new Set(chosen)).toEqual(new Set(['b1,c1', 'b2,c1', 'b3,c1']))
})

test('one that died before the others restarted is replaced, though they have never heard of it since', async () => {
  const { grid, simulation } = await Story.begin()
  const keepers = (): string[] => grid.daemons[0]!.groups.list()[0]!.configuration.voters.map(({ peer }) => peer)
  const gone = keepers().find((peer) => peer !== grid.ids[0])!
  for (const id of grid.ids) grid.crash(id)
  for (const id of grid.ids) if (id !== gone) grid.restart(id)
  await simulation.run(9 * 60_000)
  expect(keepers()).toContain(gone)
  await simulation.run(4 * 60_000)
  expect(keepers()).toHaveLength(3)
  expect(keepers()).not.toContain(gone)
})
