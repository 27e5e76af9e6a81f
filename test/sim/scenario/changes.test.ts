// @module-tag slow
import { expect, test } from 'vitest'
import { type DiscoveryProtocol, type Scenario, simulate, startDiscovery } from '../../../sim/library.ts'
import { selection } from '../../../sim/scenario/overlay/selection.ts'
import { withDirectory } from '../protocols/directory.ts'

const SMALL = { nodes: 30, cycles: 8, queries: 30, share: 0.3, want: 'all', population: 'uniform:3' }

/** Searches the profiles with which the machines started. */
function stale(isConfirmed: boolean): DiscoveryProtocol {
  return {
    name: 'stale',
    setup: () =>
      withDirectory(({ matches, confirm }, profiles) => ({
        storedCount: () => profiles.length,
        update() {},
        async find({ where }) {
          const peers = profiles.filter(({ attributes }) => matches(where, attributes)).map(({ peer }) => peer)
          const answers = await Promise.all(peers.map((peer) => confirm(peer, where)))
          return { peers: peers.filter((_, at) => answers[at] || !isConfirmed) }
        },
      })),
  }
}

async function recallOf(protocol: string | DiscoveryProtocol): Promise<unknown> {
  return (await simulate('selection', { ...SMALL, cycles: 20, changes: '10%', protocol })).sections['selection']![
    'recallSettled'
  ]
}

test.each([
  ['roost', 0.99],
  ['central', 0.99],
  ['full', 0.99],
  ['random-walk', 0.95],
  ['xtreemos', 0.85],
])('%s finds machines by their new attributes', async (protocol, recall) => {
  expect(await recallOf(protocol)).toBeGreaterThan(recall)
})

test('a protocol that ignores changes misses matches, and fails if it returns former ones', async () => {
  expect(await recallOf(stale(true))).toBeLessThan(0.8)
  await expect(recallOf(stale(false))).rejects.toThrow('query results are live and match')
})

test('changes only the named attributes, and keeps them over a restart', async () => {
  const play: Scenario['play'] = async (context) => {
    const run = await startDiscovery(context)
    const { grid } = run
    await run.play({
      onStart(cycle) {
        if (cycle === 4) for (const index of [0, 1, 2, 3, 4, 5]) grid.crash(index)
        if (cycle === 5) for (const index of [0, 1, 2, 3, 4, 5]) grid.restart(index)
      },
    })
    expect(grid.changes).toHaveLength(0.5 * 20 * SMALL.cycles)
    for (const { index, before } of grid.changes) {
      expect(grid.attributesAt(index)).toEqual({ ...before, a1: expect.any(Number) })
      expect(grid.attributesAt(index)['a1']).not.toBe(before['a1'])
    }
    return run.sections
  }
  const { sections } = await simulate({ ...selection, play }, { ...SMALL, nodes: 20, changes: '50%:A1' })
  expect(sections['selection']!['recallSettled']).toBeGreaterThan(0.95)
})

test.each([
  [{ changes: '5%:a9' }, 'no attribute "a9"'],
  [{ changes: 'often' }, '--changes: "often" is not a share'],
  [{ uplink: '10MB' }, '--uplink: "10MB" is not unlimited or a rate'],
  [{ buffer: '1MB' }, '--buffer requires --uplink'],
  [{ uplink: '1Mbit', buffer: '0B' }, 'holds no message'],
  [
    {
      changes: '5%',
      protocol: {
        name: 'old',
        setup: () => ({ startNode: () => ({ storedCount: () => 0, find: async () => ({ peers: [] }) }) }),
      },
    },
    'startNode().update: expected a function',
  ],
])('refuses %j', async (options, message) => {
  await expect(simulate('selection', { ...SMALL, ...options })).rejects.toThrow(message)
})
