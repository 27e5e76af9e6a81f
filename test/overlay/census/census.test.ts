import { expect, test } from 'vitest'
import { CensusTaker, fanOut, resolveNode, selectionOptionsFor } from '../../../overlay/index.ts'
import type { CallEnv, Census, CensusPorts, GossipDiscovery, NodeInfo, ProtocolHost } from '../../../overlay/index.ts'
import { createDiscovery } from '../../../overlay/index.ts'
import { liveWire } from '../../../overlay/live/index.ts'
import { Simulation } from '../../../sim/engine/index.ts'
import { drawsFor, uniformPopulation } from '../../../sim/population/index.ts'
import { DiscoveryGrid } from '../../../sim/scenario/grids/discovery-grid.ts'
import { establish } from '../../../sim/scenario/phases/established.ts'
import { SLOW } from '../../support/long-test.ts'
import { Grid } from '../discovery/grid.ts'

/** Stands in for HTTP between peers, over the simulated network. */
const wire = {
  ...liveWire,
  id: '/test/nodes/1',
  parseRequest: (value: any) => value,
  parseReply: (value: any) => value,
}

/** Serves each node's home cell, and asks from the first node. */
class Peers {
  readonly enrolled: { id: string; name: string }[] = []
  requestCount = 0
  inFlightMax = 0
  #inFlight = 0
  #first!: { env: CallEnv<any, any>; discovery: GossipDiscovery }

  mount(host: ProtocolHost, discovery: GossipDiscovery): GossipDiscovery {
    const cell = () => discovery.list().map(({ id, name, state, sequence }) => ({ id, name, state, sequence }))
    const env = host.serve(wire, { answer: (_from, { type }: any) => ({ nodes: type === 'cell' ? cell() : [] }) })
    this.#first ??= { env, discovery }
    this.enrolled.push({ id: env.self, name: discovery.own().name })
    return discovery
  }

  async call(peer: string, type: string): Promise<NodeInfo[]> {
    if (peer === this.#first.env.self) return []
    this.requestCount++
    this.inFlightMax = Math.max(this.inFlightMax, ++this.#inFlight)
    return (await this.#first.env.call(peer, { type }, { timeoutMs: 3_000 }).finally(() => this.#inFlight--)).nodes
  }

  taker(ports: Partial<CensusPorts> = {}): CensusTaker {
    const { env, discovery } = this.#first
    return new CensusTaker({
      runtime: env,
      nodes: discovery,
      enrolled: () => this.enrolled,
      sweep: () => discovery.sweep!(10_000),
      fetchCell: (peer) => this.call(peer, 'cell'),
      ...ports,
    })
  }
}

async function smallGrid() {
  const peers = new Peers()
  const grid = new Grid({
    count: 24,
    attributes: () => ({ Cores: 4 }),
    discovery: { selection: selectionOptionsFor({ cellSize: 8 }) },
    versionOf: () => (parts, options) => peers.mount(parts.host, createDiscovery(parts, options)),
  })
  await grid.simulation.run(60_000)
  return { grid, peers, take: (ports?: Partial<CensusPorts>) => grid.ask(() => peers.taker(ports).take()) }
}

/** The invariant: returns the live nodes that a census neither lists as alive nor names as unreached. */
function silentlyMissing({ nodes, unreached }: Census, { upIds }: Simulation): string[] {
  const alive = nodes.flatMap(({ id, state }) => (state === 'alive' ? id : []))
  const covered = new Set([...alive, ...unreached.map(({ node }) => node)])
  return upIds.filter((id) => !covered.has(id))
}

test('asks 2,000 nodes, 64 at a time, and names those that have just crashed', SLOW, async () => {
  const [simulation, peers] = [new Simulation({ seed: 1 }), new Peers()]
  const grid = new DiscoveryGrid(simulation, {
    population: uniformPopulation(4, 1),
    onStart: (_index, discovery, host) => void peers.mount(host, discovery),
  })
  const context = { simulation, nodesCount: 2_000, settings: {}, samples: drawsFor(1, 'story'), progress: () => {} }
  await establish(context, grid, 2_000)
  const crashed = peers.enrolled.flatMap(({ id }, at) => (at % 100 === 99 ? id : []))
  for (const id of crashed) simulation.crash(id)
  const askAll = async () => {
    const census = await peers.taker().take()
    return {
      census,
      listCount: peers.requestCount,
      ...(await fanOut(census.nodes, ({ id }) => peers.call(id, 'ping'))),
    }
  }
  let result: Awaited<ReturnType<typeof askAll>> | undefined
  simulation.act(0, () => void askAll().then((value) => (result = value)))
  expect(await simulation.until(() => result !== undefined, 60_000)).toBe(true)
  const { census, listCount, answers, unreached } = result!
  expect(silentlyMissing(census, simulation)).toEqual([])
  expect(listCount).toBeLessThan(10)
  expect(answers.map(({ node }) => node.id).sort()).toEqual(simulation.upIds.toSorted())
  expect(unreached.map(({ node }) => node).sort()).toEqual(crashed.sort())
  expect(peers.inFlightMax).toBe(64)
})

test('asks each cell once for all callers, and reports the states that it sees', SLOW, async () => {
  const { grid, peers, take } = await smallGrid()
  const taker = peers.taker({ fanOut: 1 })
  const [{ nodes, otherCells }] = await grid.ask(() => Promise.all([taker.take(), taker.take()]))
  expect(nodes.filter(({ state }) => state === 'alive')).toHaveLength(24)
  expect([peers.requestCount, peers.inFlightMax]).toEqual([otherCells.length, 1])
  const [dead, left] = otherCells.find((cell) => cell.length > 3)!.map(({ id }) => id) as [string, string]
  grid.simulation.crash(dead)
  grid.simulation.act(0, () => grid.at(left).leave())
  await grid.simulation.run(500)
  grid.simulation.stop(left)
  await grid.simulation.run(30_000)
  const later = await take()
  expect([dead, left].map((id) => resolveNode(id, later.nodes).state)).toEqual(['dead', 'left'])
  expect(later.unreached).toEqual([])
})

test('names the nodes of a cell that does not answer', SLOW, async () => {
  const { grid, take } = await smallGrid()
  const lost = (await take()).otherCells[0]!.map(({ id }) => id)
  for (const id of lost) grid.simulation.pause(id)
  const census = await take()
  expect(census.unreached.map(({ node }) => node).sort()).toEqual(lost.sort())
  expect(silentlyMissing(census, grid.simulation)).toEqual([])
})

test('the roster makes up for a failed sweep, and the invariant catches a census without it', SLOW, async () => {
  const { grid, take } = await smallGrid()
  const sweep = async () => ({ nodes: [], isComplete: false })
  expect((await take({ sweep })).nodes.filter(({ state }) => state === 'alive')).toHaveLength(24)
  expect(silentlyMissing(await take({ sweep, enrolled: () => [] }), grid.simulation)).not.toEqual([])
})

test('resolves an id before a name, and a name before a part of an id', () => {
  const nodes = Object.entries({ abc1: 'lab-1', abc2: 'abc1', abc3: '1' }).map(([id, name]) => ({ id, name }))
  expect(['abc1', '1', 'c2'].map((text) => resolveNode(text, nodes).id)).toEqual(['abc1', 'abc3', 'abc2'])
  expect(() => resolveNode('abc', nodes)).toThrow('matches 3 nodes')
  expect(() => resolveNode('lab1', nodes)).toThrow(expect.objectContaining({ hint: 'did you mean lab-1?' }))
})
