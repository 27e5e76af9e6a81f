import fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  availabilityAttributes,
  probeCandidates,
  ReplicaPlacement,
  seededRng,
  type PlacementOptions,
} from '../../../overlay/index.ts'

interface Situation extends PlacementOptions {
  /** How many minutes each node has been down. */
  readonly down?: Record<string, number>
  readonly zones?: Record<string, string | undefined>
  /** The nodes that stay up. If it is set, the others sleep and all can be standbys. */
  readonly always?: string
  readonly retiring?: string
  readonly booted?: string
  /** The nodes in other cells. */
  readonly remote?: string
}

/** Each letter is a node, and the first one plans. */
function placementOf(
  ids: string,
  { down = {}, zones = {}, always, retiring = '', booted = '', remote = '', ...options }: Situation,
) {
  const all = Array.from(ids, (id) => ({
    id,
    state: down[id] ? 'dead' : 'alive',
    sinceMs: -60_000 * (down[id] ?? 0),
    attributes: {
      Zone: zones[id],
      ...(always !== undefined &&
        availabilityAttributes({ kind: always.includes(id) ? 'always' : 'sometimes', share: 0.5, isStated: true })),
    },
  }))
  const ports = {
    runtime: { self: ids[0], nowMs: 0, rng: seededRng(1) },
    nodes: {
      hasSeveralCells: () => remote !== '',
      isNetworkBooted: (id: string) => booted.includes(id),
      list: () => all.filter(({ id }) => !remote.includes(id)),
      get: (id: string) => all.find((node) => node.id === id),
    },
    groups: { recovery: { retiring: new Set(retiring) } },
  }
  return new ReplicaPlacement(ports as never, options)
}

const groupOf = (voters: Iterable<string>) =>
  ({ name: 'group', configuration: { voters: Array.from(voters, (peer) => ({ peer })), learners: [] } }) as never

const shrinkMs = 10 * 60_000
const oneRoom = { s: '1', a: '1', b: '1' }

test.each<[string, string, string, Situation, string | undefined]>([
  ['keeps a healthy full group', 'sab', 'c', {}, undefined],
  ['adds a replacement for a dead voter', 'sab', 'cd', { down: { a: 1.1 } }, 'add c'],
  ['removes a dead voter once it is replaced', 'sbac', 'd', { down: { a: 1.1 } }, 'remove a'],
  ['keeps a voter that is restarting', 'sab', 'c', { down: { a: 0.9 } }, undefined],
  ['replaces a vanished voter sooner if it is urgent', 'sab', 'c', { down: { a: 0.2 }, isUrgent: true }, 'add c'],
  ['still waits for a crashed daemon', 'sab', 'c', { down: { a: 0.1 }, isUrgent: true }, undefined],
  ['and for a server', 'sab', 'c', { down: { a: 0.9 }, isUrgent: true, always: 'a' }, undefined],
  ['keeps a dead voter that has no replacement', 'sab', '', { down: { a: 600 } }, undefined],
  ['removes it if the group may shrink', 'sab', '', { down: { a: 11 }, shrinkMs }, 'remove a'],
  ['waits longer to shrink than to replace', 'sab', '', { down: { a: 9 }, shrinkMs }, undefined],
  ['removes neither of two dead voters', 'sab', '', { down: { a: 60, b: 60 }, shrinkMs }, undefined],
  ['shrinks a group of two, which tolerates no failure', 'sb', '', { shrinkMs }, 'remove b'],
  ['keeps both copies of a group that may not shrink', 'sb', '', {}, undefined],
  ['keeps a single voter in a grid of two', 's', 'a', {}, undefined],
  ['adds a standby in a grid of two', 's', 'a', { always: '' }, 'add a'],
  ['keeps the copy of a standby that sleeps', 'sab', '', { always: '', down: { a: 600 }, shrinkMs }, undefined],
  ['passes over a network-booted machine', 's', 'a', { always: 'a', booted: 'a' }, undefined],
  ['replaces one that has a replica', 'sab', 'c', { always: 'sab', booted: 'a' }, 'add c'],
  ['prefers machines that stay up', 'sa', 'bcd', { always: 'c' }, 'add c'],
  ['moves a replica to a machine that stays up', 'sab', 'cd', { always: 'd' }, 'add d'],
  ['then drops one that sleeps', 'sabd', '', { always: 'ad' }, 'remove b'],
  ['does not swap machines that stay up', 'sab', 'c', { always: 'abc' }, undefined],
  ['grows from one voter to three', 's', 'abc', {}, 'add a,b'],
  ['grows from two voters to three', 'sa', 'bc', {}, 'add b'],
  ['does not grow from three voters to four', 'sab', 'c', { count: 5 }, undefined],
  ['does not exceed its size', 'sabc', 'd', {}, 'remove a'],
  ['makes room first in a group of the largest size', 'sabcdef', 'g', { count: 7, down: { c: 2 } }, 'remove c'],
  ['removes a retiring voter that has no replacement', 'sab', '', { retiring: 'a' }, 'remove a'],
  ['keeps a retiring voter that the quorum needs', 'sab', '', { retiring: 'a', down: { b: 0.1 } }, undefined],
  [
    'retires before an unfit replacement leaves',
    'sabd',
    '',
    { retiring: 's', isUnfit: (id) => id === 'd' },
    'remove s',
  ],
  ['finds a spare in another cell', 'sa', 'b', { remote: 'b', search: async () => ['a', 'b'] }, 'add b'],
  ['hands a single replica over', 's', 'a', { retiring: 's' }, 'add a'],
  ['skips candidates that decline', 'sa', 'bc', { confirm: async () => ['c'] }, 'add c'],
  [
    'replaces a voter within its own zone',
    'sab',
    'cd',
    { down: { b: 2 }, zones: { a: '1', c: '1', b: '2', d: '2' } },
    'add d',
  ],
  ['spreads to a zone that was labelled later', 'sab', 'cd', { zones: { ...oneRoom, d: '2' } }, 'add d'],
  ['does not take an unlabelled node for a new zone', 'sab', 'c', { zones: oneRoom }, undefined],
  ['drops a surplus voter from the fullest zone', 'sdab', '', { zones: { ...oneRoom, d: '2' } }, 'remove a'],
  [
    'takes a preferred node before a new zone',
    'sa',
    'cb',
    { zones: oneRoom, isPreferred: (id) => id === 'b' },
    'add b',
  ],
])('%s', async (_name, voters, spares, situation, expected) => {
  const change = await placementOf(voters + spares, { rank: (nodes) => nodes, ...situation }).plan(groupOf(voters))
  expect(change && `${change.action} ${change.peers}`).toBe(expected)
})

test('spreads a new group across zones, at random within each', async () => {
  const placement = placementOf('sabcdef', { zones: { ...oneRoom, c: '2', d: '2', e: '2', f: '3' } })
  const chosen = await Promise.all(Array.from({ length: 30 }, () => placement.choose('group', ['s'])))
  expect(new Set(chosen.map((ids) => ids.sort().join()))).toEqual(new Set(['c,f', 'd,f', 'e,f']))
})

test('probes reach the only host of a plugin, although its zone comes last', async () => {
  const probes = probeCandidates({ canHost: async (id: string) => id === 'b', runtime: { rng: seededRng(1) } } as never)
  const placement = placementOf('sabcdefghijk', { zones: oneRoom, ...probes })
  const chosen = await Promise.all(Array.from({ length: 10 }, () => placement.choose('group', ['s', 'a'])))
  expect(new Set(chosen.flat())).toEqual(new Set(['b']))
})

test('every group with a quorum settles without losing it', async () => {
  const node = fc.record({
    isVoter: fc.boolean(),
    isPreferred: fc.boolean(),
    downMinutes: fc.constantFrom(0, 0, 0, 0.5, 2, 20),
    zone: fc.constantFrom(undefined, '1', '1', '2', '3'),
    role: fc.constantFrom('', '', '', 'retiring', 'unfit'),
  })
  const others = fc.dictionary(fc.constantFrom(...'abcdef'.split('')), node, { size: 'max', maxKeys: 6 })
  const options = fc.record({ count: fc.constantFrom(1, 3, 5, 7), shrinkMs: fc.constantFrom(shrinkMs, Infinity) })
  const settles = fc.asyncProperty(others, options, async (nodes, options) => {
    const ids = Object.keys(nodes)
    const placement = placementOf(`s${ids.join('')}`, {
      ...options,
      down: Object.fromEntries(ids.map((id) => [id, nodes[id]!.downMinutes])),
      zones: { s: '1', ...Object.fromEntries(ids.map((id) => [id, nodes[id]!.zone])) },
      retiring: ids.filter((id) => nodes[id]!.role === 'retiring').join(''),
      isUnfit: (id) => nodes[id]?.role === 'unfit',
      isPreferred: (id) => nodes[id]?.isPreferred === true,
    })
    const voters = new Set(['s', ...ids.filter((id) => nodes[id]!.isVoter)])
    const hasQuorum = () => 2 * [...voters].filter((id) => !nodes[id]?.downMinutes).length > voters.size
    fc.pre(hasQuorum())
    for (let stepsCount = 0; ; stepsCount++) {
      const change = await placement.plan(groupOf(voters))
      if (!change) break
      for (const peer of change.peers) voters[change.action === 'add' ? 'add' : 'delete'](peer)
      expect([hasQuorum(), voters.has('s'), stepsCount < 15]).toEqual([true, true, true])
    }
  })
  await fc.assert(settles, { numRuns: 2_000 })
})

test.each<[string, string, string, string, Situation, boolean]>([
  ['is the only one with the plugin', 's', 'ab', '', {}, true],
  ['has a standby that has dropped the plugin', 'sa', '', '', {}, true],
  ['shares the plugin only with a node that is down', 'sa', 'b', 'a', { down: { a: 1 } }, true],
  ['shares the plugin with another replica', 'sa', 'b', 'a', {}, false],
  ['shares the plugin with one of many nodes', 's', 'abcdefghijklmnopqr', 'r', {}, false],
  ['is alone in the grid', 's', '', '', {}, false],
])('reports the obstacles for a leaving node that %s', async (_name, replicas, spares, hosts, situation, isBlocked) => {
  const canHost = async (node: string): Promise<boolean> => hosts.includes(node)
  const probe = probeCandidates({ canHost, runtime: { rng: seededRng(1) } } as never)
  const placement = placementOf(replicas + spares, { ...situation, ...probe })
  expect(await placement.obstaclesToLeaving(groupOf(replicas), 's')).toEqual(
    isBlocked ? [expect.stringContaining('no other machine that is up runs its plugin')] : [],
  )
  expect(await placement.obstaclesToLeaving(groupOf(replicas), undefined)).toEqual([])
})
