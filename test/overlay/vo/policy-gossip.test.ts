import { expect, test } from 'vitest'
import {
  PolicyGossip,
  charterWire,
  signPolicy,
  type SignedPolicy,
  type PolicyGossipEnv,
} from '../../../overlay/index.ts'
import { ANTI_ENTROPY_MS } from '../../../overlay/vo/policy-gossip.ts'
import { Simulation } from '../../../sim/engine/index.ts'

/** Builds a ring in which each node gossips with its two neighbours. The first node has the authority's key. */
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
        const env = host.mount(charterWire, gossip, (event) => {
          if (event.type === 'refused') refusals.push(event.reason)
        })
        nodes[index] = { gossip, env }
      },
    })
  const spread = (at: number, signedPolicy: SignedPolicy): void =>
    simulation.act(0, () => nodes[at]!.gossip.spread(signedPolicy, nodes[at]!.env))
  const signed = (by: number, edition: number): SignedPolicy =>
    signPolicy({ edition, policy: 'p' }, nodes[by]!.env.crypto)
  return { simulation, ids, refusals, spread, signed, editions: () => nodes.map(({ gossip }) => gossip.edition) }
}

test('sends nothing without a policy, spreads a new version promptly and ignores an older one', async () => {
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

test('a policy reaches all nodes at 30% loss, including one that was down', async () => {
  const { simulation, ids, spread, signed, editions } = ring(12, 0.3)
  simulation.crash(ids[4]!)
  spread(0, signed(0, 7))
  await simulation.run(10 * ANTI_ENTROPY_MS)
  simulation.restart(ids[4]!)
  await simulation.run(60 * ANTI_ENTROPY_MS)
  expect(new Set(editions())).toEqual(new Set([7]))
})

test('a forged or altered policy does not spread and is reported', async () => {
  const { simulation, spread, signed, editions, refusals } = ring(6)
  await simulation.run(0)
  spread(2, signed(2, 8))
  spread(4, { ...signed(0, 9), policy: '' })
  await simulation.run(3 * ANTI_ENTROPY_MS)
  expect(editions()).toEqual([0, 0, 8, 0, 9, 0])
  expect(new Set(refusals)).toEqual(new Set(['forged']))
})
