import { expect, test } from 'vitest'
import { mintDescriptor, type Descriptor } from '../../../overlay/descriptor/index.ts'
import { commonPrefix } from '../../../overlay/layout/index.ts'
import { Simulation } from '../../../sim/engine/index.ts'
import { CellPartition } from '../../../sim/scenario/grids/cell-partition.ts'

/** Creates descriptors and assigns them the given keys, regardless of their ids. */
function nodesWith(keys: readonly number[]): { readonly nodes: Descriptor[]; keyOf: (node: Descriptor) => number } {
  const keyOf = new Map<Descriptor, number>()
  const simulation = new Simulation({ seed: 1 })
  for (const key of keys)
    simulation.addNode({
      mount: ({ runtime }) =>
        void keyOf.set(mintDescriptor({ name: '', sequence: 1, addresses: [], attributes: {} }, runtime), key),
    })
  return { nodes: [...keyOf.keys()], keyOf: (node) => keyOf.get(node)! }
}

test('each node gets its whole cell and contacts for every other level', () => {
  const { rng } = new Simulation({ seed: 2 })
  // Half of the keys fall into one sixteenth of the key space, among the negative values.
  const keys = Array.from({ length: 200 }, (_, index) =>
    index % 2 === 0 ? rng.next() | 0 : (rng.next() >>> 4) | (1 << 31),
  )
  const { nodes, keyOf } = nodesWith(keys)
  const cut = new CellPartition(nodes, keyOf, 20)
  const depths = new Set<number>()
  for (const [at, key] of keys.entries()) {
    const { depth, contacts, ...cell } = cut.knownTo(at, rng)
    const members = cell.members.descriptors()
    depths.add(depth)
    expect(members.length).toBeLessThanOrEqual(20)
    expect(new Set(members)).toEqual(new Set(nodes.filter((node) => commonPrefix(keyOf(node), key) >= depth)))
    const levelsOf = (some: readonly Descriptor[]): Set<number> =>
      new Set(some.map((node) => commonPrefix(keyOf(node), key)))
    expect(levelsOf(contacts)).toEqual(levelsOf(nodes.filter((node) => !members.includes(node))))
  }
  expect(depths.size).toBeGreaterThan(2)
})

test('nodes with identical keys form one cell, even above the size limit', () => {
  const { nodes, keyOf } = nodesWith(Array.from({ length: 5 }, () => -7))
  const { members, contacts } = new CellPartition(nodes, keyOf, 2).knownTo(0, new Simulation({ seed: 1 }).rng)
  expect(members.count).toBe(5)
  expect(contacts).toEqual([])
})
