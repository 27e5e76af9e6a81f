import { expect, test } from 'vitest'
import { seededRng } from '../../../../overlay/index.ts'
import { chooseKeepers } from '../../../../xfs/protocol/data/keepers.ts'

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
