import { expect, test } from 'vitest'
import {
  PolicyGossip,
  policyWire,
  signPolicy,
  type SignedPolicy,
  type PolicyGossipEnv,
} from '../../../overlay/index.ts'
import { ANTI_ENTROPY_MS } from '../../../overlay/vo/policy-gossip.ts'
import { Simulation } from '../../../sim/engine/index.ts'

/** Nodes in a ring, each of which speaks with the two beside it. The first has the authority's key. */
function ring(count: number, lossShare = 0) {
  const simulation = new Simulation({ seed: 1, lossShare, replay: 'npx vitest run test/overlay/vo' })
  const ids = Array.from({ length: count }, () => simulation.drawId())
  const nodes: { gossip: PolicyGossip; env: PolicyGossipEnv }[] = []
  const refusals: string[] = []
  for (const [index, id] of ids.entries())
    simulation.addNode({
      id,
      mount: (host) => {
        const neighbours = () => [ids.at(index - 1)!, ids[(index + 1) % count]!]
        const gossip = new PolicyGossip({ authority: ids[0]!, neighbours })
        const env = host.mount(policyWire, gossip, (event) => {
          if (event.type === 'refused') refusals.push(event.reason)
        })
        nodes[index] = { gossip, env }
      },
    })
  const spread = (at: number, charter: SignedPolicy): void =>
    simulation.act(0, () => nodes[at]!.gossip.spread(charter, nodes[at]!.env))
  const signed = (by: number, edition: number): SignedPolicy =>
    signPolicy({ edition, policy: 'p' }, nodes[by]!.env.crypto)
  return { simulation, ids, refusals, spread, signed, editions: () => nodes.map(({ gossip }) => gossip.edition) }
}

test('a grid without a charter says nothing; a new one goes round at once, and an older one changes nothing', async () => {
  const { simulation, spread, signed, editions } = ring(12)
  await simulation.run(3 * ANTI_ENTROPY_MS)
  expect(simulation.counts.sent).toBe(0)
  spread(0, signed(0, 7))
  await simulation.run(ANTI_ENTROPY_MS / 4)
  expect(new Set(editions())).toEqual(new Set([7]))
  spread(5, signed(0, 6))
  await simulation.run(ANTI_ENTROPY_MS / 4)
  expect(new Set(editions())).toEqual(new Set([7]))
})

test('it reaches everybody though a third of all messages are lost, also who was away', async () => {
  const { simulation, ids, spread, signed, editions } = ring(12, 0.3)
  simulation.crash(ids[4]!)
  spread(0, signed(0, 7))
  await simulation.run(10 * ANTI_ENTROPY_MS)
  simulation.restart(ids[4]!)
  await simulation.run(60 * ANTI_ENTROPY_MS)
  expect(new Set(editions())).toEqual(new Set([7]))
})

test('one that the authority has not signed as it is goes nowhere, and is held against who gave it', async () => {
  const { simulation, spread, signed, editions, refusals } = ring(6)
  await simulation.run(0)
  spread(2, signed(2, 8))
  spread(4, { ...signed(0, 9), policy: '' })
  await simulation.run(3 * ANTI_ENTROPY_MS)
  expect(editions()).toEqual([0, 0, 8, 0, 9, 0])
  expect(new Set(refusals)).toEqual(new Set(['forged']))
})
