import { expect, test } from 'vitest'
import {
  createDiscovery,
  DAEMON_PROBE_TIMEOUTS,
  mintDescriptor,
  Neighbours,
  ROTATION_MS,
  RoundTrips,
  type PeerId,
} from '../../../overlay/index.ts'
import { SLOW } from '../../support/long-test.ts'
import { ManualEnv, peerIds } from '../descriptor/manual-env.ts'
import { componentSizes, Grid } from './grid.ts'

function linksAmong(ids: readonly PeerId[], wallMs = 0): Map<PeerId, readonly PeerId[]> {
  const fields = { name: 'n', sequence: 1, addresses: [], attributes: {} }
  const members = ids.map((id) => mintDescriptor(fields, new ManualEnv<never, never, never>(id)))
  return new Map(ids.map((self) => [self, new Neighbours(() => members).current({ self, wallMs })!.all]))
}

test('neighbours are few, mutual and connected, and change little with a join or a rotation', () => {
  const ids = peerIds(101)
  const links = linksAmong(ids.slice(1))
  for (const [id, neighbours] of links) {
    expect(neighbours.length).toBeLessThanOrEqual(8)
    for (const neighbour of neighbours) expect(links.get(neighbour)).toContain(id)
  }
  expect(componentSizes(ids.slice(1), (id) => links.get(id)!)).toEqual([100])
  const gained = (later: typeof links) =>
    [...links].map(([id, old]) => later.get(id)!.filter((one) => !old.includes(one)))
  expect(new Set(gained(linksAmong(ids)).flat())).toEqual(new Set([ids[0]]))
  expect(Math.max(...gained(linksAmong(ids.slice(1), ROTATION_MS)).map(({ length }) => length))).toBe(2)
})

/** Grows a grid one node at a time, and lets it settle. */
async function grow(count: number, ringCount = 4): Promise<Grid> {
  const grid = new Grid({ count: 2, codecMode: 'strict', discovery: { membership: DAEMON_PROBE_TIMEOUTS, ringCount } })
  while (grid.ids.length < count) {
    await grid.simulation.run(1_000)
    grid.add()
  }
  await grid.simulation.run(30_000)
  return grid
}

/** Records whom each node exchanges messages with from now on. */
function watchPeers({ simulation }: Grid): Set<number>[] {
  const peers: Set<number>[] = []
  simulation.onSend(({ from, to }) => {
    ;(peers[from] ??= new Set()).add(to)
    ;(peers[to] ??= new Set()).add(from)
  })
  return peers
}

async function idleWithinBound(grid: Grid): Promise<void> {
  const peers = watchPeers(grid)
  const isBounded = () => peers.every(({ size }) => size <= 24)
  await grid.simulation.run(120_000)
  grid.simulation.require('bounded peers', isBounded(), 'an idle node talks to more than 24 peers')
}

test('an idle node talks to at most 24 peers, and a newcomer is announced at once', SLOW, async () => {
  const grid = await grow(60)
  await idleWithinBound(grid)
  const peers = watchPeers(grid)
  grid.add()
  expect(await grid.agreesWithin(2_000)).toBe(true)
  await grid.simulation.run(30_000)
  expect(peers[60]!.size).toBeLessThanOrEqual(16)
})

test('the bound catches a planted bug: partners drawn from all members', SLOW, async () => {
  await expect(idleWithinBound(await grow(40, Infinity))).rejects.toThrow('more than 24 peers')
})

test('neighbours detect failures about as fast as random partners do', SLOW, async () => {
  const meanMs = async (ringCount: number): Promise<number> => {
    const grid = await grow(56, ringCount)
    let totalMs = 0
    for (const id of grid.ids.slice(0, 40)) {
      const startMs = grid.simulation.nowMs
      grid.simulation.crash(id)
      await grid.simulation.run(5_000)
      expect(await grid.agreesWithin(60_000)).toBe(true)
      totalMs += grid.simulation.nowMs - startMs
    }
    return totalMs / 40
  }
  // The margin allows for the sampling error of 40 failures.
  expect(await meanMs(4)).toBeLessThan(1.05 * (await meanMs(Infinity)))
})

test('a failure is detected even if all neighbours fail with the node', SLOW, async () => {
  const grid = await grow(30)
  const victim = grid.ids[7]!
  for (const id of [victim, ...grid.at(victim).partners!()!.all]) grid.simulation.crash(id)
  expect(await grid.agreesWithin(60_000)).toBe(true)
})

test('a search waits for a frozen node only as long as its measured round trip suggests', async () => {
  const versionOf = (): typeof createDiscovery => (dependencies, options) =>
    createDiscovery({ ...dependencies, links: { roundTrips: new RoundTrips(), isConnected: () => true } }, options)
  const grid = new Grid({ count: 4, versionOf })
  await grid.simulation.run(20_000)
  grid.simulation.pause(grid.ids[3]!)
  const { candidates, rejections, explanation } = await grid.ask(() =>
    grid.at(grid.ids[0]!).find({ where: 'true', count: 100 }, { timeoutMs: 5_000, skipsStragglers: true }),
  )
  expect(candidates).toHaveLength(3)
  expect(rejections).toEqual([{ id: grid.ids[3], reason: 'silent' }])
  expect(explanation.elapsedMs).toBeLessThan(1_000)
})
