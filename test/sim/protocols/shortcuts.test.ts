import { expect, test } from 'vitest'
import {
  type DiscoveryProtocol,
  type GridSetup,
  type NodeContext,
  type Profile,
  simulate,
} from '../../../sim/library.ts'
import { withDirectory } from './directory.ts'

const SMALL = { nodes: 12, cycles: 2, queries: 10, share: 0.3, want: 'all', population: 'uniform:3' }
const IDLE = { storedCount: () => 0, find: async () => ({ peers: [] }) }

function run(setup: DiscoveryProtocol['setup'], settings = {}): Promise<unknown> {
  return simulate('selection', { ...SMALL, ...settings, protocol: { name: 'shortcut', setup } })
}

/** Starts a node that searches a table of current profiles, which all nodes share. */
function reading(table: Map<string, Profile>, { profile, matches, confirm }: NodeContext, isConfirmed = false) {
  table.set(profile.peer, profile)
  return {
    ...IDLE,
    update: (changed: Profile) => void table.set(changed.peer, changed),
    async find({ where }: { where: string }) {
      const peers = [...table.values()].filter(({ attributes }) => matches(where, attributes)).map(({ peer }) => peer)
      if (isConfirmed) await Promise.all(peers.map((peer) => confirm(peer, where)))
      return { peers }
    },
  }
}

test.each<[string, (grid: GridSetup, node: NodeContext) => object]>([
  ['its profile', (_, { profile }) => profile.attributes],
  ['the sample', ({ sample }) => sample[0]!],
])('a protocol cannot edit the true attributes through %s', async (_, attributesOf) => {
  const running = run((grid) => ({ startNode: (node) => Object.assign(attributesOf(grid, node), { a0: 1 }) && IDLE }))
  await expect(running).rejects.toThrow("read only property 'a0'")
})

test('a protocol cannot edit attributes that have changed', async () => {
  const update = ({ attributes }: Profile): void => void Object.assign(attributes, { a0: 1 })
  await expect(run(() => ({ startNode: () => ({ ...IDLE, update }) }), { changes: '50%' })).rejects.toThrow('read only')
})

test.each([
  ['return', false, /only through messages: \w+ returned/],
  ['contact', true, /only through messages: \w+ contacted/],
])('a node cannot %s a machine of which it cannot have heard', async (_, isConfirmed, message) => {
  const table = new Map<string, Profile>()
  await expect(run(() => ({ startNode: (node) => reading(table, node, isConfirmed) }))).rejects.toThrow(message)
})

test('a node can return a machine of which it has heard indirectly, but not by a change that it has missed', async () => {
  const setup = () => {
    const table = new Map<string, Profile>()
    return withDirectory((node) => reading(table, node))
  }
  await expect(run(setup)).resolves.toMatchObject({ sections: { selection: { recall: 1 } } })
  await expect(run(setup, { changes: '50%' })).rejects.toThrow(/only through messages: \w+ returned/)
})

test.each([-5, Number.NaN])('refuses a storedCount of %d', async (count) => {
  const running = run(() => ({ startNode: () => ({ ...IDLE, storedCount: () => count }) }))
  await expect(running).rejects.toThrow(`storedCount() returned ${count}`)
})
