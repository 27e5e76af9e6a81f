// @module-tag slow
import { expect, test } from 'vitest'
import {
  createDiscovery,
  DescriptorChecker,
  type GossipDiscovery,
  type DiscoveryEvent,
  type PeerId,
  type ProtocolHost,
} from '../../../overlay/index.ts'
import { ANSWER_CONTEXT, statementOf } from '../../../overlay/selection/answerer.ts'
import { ALL_COUNT, SELECTION_DEFAULTS, type Answer, type Question } from '../../../overlay/selection/index.ts'
import { Simulation, type NodeHost } from '../../../sim/engine/index.ts'
import { withAlteredAnswers } from './altered-answers.ts'

const NODE_COUNT = 150
const ATTACKER_EVERY = 10
const QUERY_COUNT = 150

type CellAnswer = Answer & { readonly type: 'answer' }

/**
 * Builds a grid of small cells in which every tenth node alters its answers and, unless `isForged`, signs them again.
 */
async function gridWith(
  falseReply: (answer: CellAnswer, question: Question) => Partial<CellAnswer>,
  {
    isForged = false,
    attributes = {},
    cellCountMax = 24,
    layoutCostRatio = SELECTION_DEFAULTS.layoutCostRatio,
    nodesCount = NODE_COUNT,
    attackerEvery = ATTACKER_EVERY,
  } = {},
) {
  const simulation = new Simulation({ seed: 8 })
  const checker = new DescriptorChecker({ countMax: 10_000 })
  const attackers = new Set<PeerId>()
  const honest: GossipDiscovery[] = []
  const refusals: { readonly by: PeerId; readonly peer: PeerId; readonly reason: string }[] = []
  const askedAttackers: { readonly by: PeerId; readonly peer: PeerId }[] = []
  const tampering = (node: NodeHost): ProtocolHost =>
    withAlteredAnswers(node, (question, answer, by) => {
      askedAttackers.push({ by, peer: node.self })
      if (answer.type !== 'answer') return answer
      const forged = { ...answer, ...falseReply(answer, question) }
      return isForged
        ? forged
        : { ...forged, signature: node.runtime.crypto.sign(ANSWER_CONTEXT, statementOf(question, forged)) }
    })
  for (let index = 0; index < nodesCount; index++) {
    const first = simulation.ids[0]
    const isAttacker = index > 0 && (index + 1) % attackerEvery === 0
    simulation.addNode({
      mount: (node) => {
        const onEvent = (event: DiscoveryEvent): void => {
          if (event.type === 'refused' && ['omission', 'forged'].includes(event.reason))
            refusals.push({ ...event, by: node.self })
        }
        const discovery = createDiscovery(
          { host: isAttacker ? tampering(node) : node, onAddress: () => {}, onEvent },
          {
            name: `node${index}`,
            addresses: [],
            attributes: { Cores: 1 + (index % 16), ...attributes },
            seeds: first === undefined ? [] : [{ peer: first, addresses: [] }],
            checker,
            selection: { cellCountMax, layoutCostRatio, cellCountMin: 6, layoutSettleMs: 10_000, sampleCountMin: 40 },
          },
        )
        if (isAttacker) attackers.add(node.self)
        else honest.push(discovery)
      },
    })
  }
  await simulation.run(120_000)
  /** Runs queries and returns the number of results of each. */
  const ask = async (queriesCount: number, askersCount = honest.length, count = 1_000): Promise<number[]> => {
    const counts: number[] = []
    for (let asked = 0; asked < queriesCount; asked++) {
      const find = () => honest[asked % askersCount]!.find({ where: 'Cores > 1', count }, { timeoutMs: 9_000 })
      counts.push((await simulation.runTask(find, 20_000)).candidates.length)
    }
    return counts
  }
  return { attackers, refusals, askedAttackers, ask }
}

const MATCH_COUNT = 140

test('cross-checking with a second member detects nodes that omit matches', async () => {
  const { attackers, refusals, ask } = await gridWith(() => ({ descriptors: [], matchCount: 0 }))
  const counts = await ask(QUERY_COUNT)
  expect(counts.reduce((sum, count) => sum + count) / (QUERY_COUNT * MATCH_COUNT)).toBeGreaterThan(0.98)
  const blamed = new Set(refusals.map(({ peer }) => peer))
  expect(blamed.size).toBeGreaterThanOrEqual(5)
  for (const id of blamed) expect(attackers.has(id)).toBe(true)
})

test('without groupings, every short answer is cross-checked, because there are no witnesses', async () => {
  const options = { nodesCount: 64, layoutCostRatio: 1 }
  const { askedAttackers, ask } = await gridWith(() => ({ descriptors: [], matchCount: 0 }), options)
  const counts = await ask(50, 50, 100)
  expect(askedAttackers.length).toBeGreaterThan(10)
  expect(counts.filter((count) => count < 60).length).toBeLessThanOrEqual(2)
})

test('another member is asked for each auditor that believes that it is alone in its cell', async () => {
  const askedCounts = new Map<string, number>()
  const reply = ({ descriptors, memberCount }: CellAnswer, { key, depth }: Question) => {
    if (memberCount < 8) return {}
    const count = askedCounts.get(`${key}/${depth}`) ?? 0
    askedCounts.set(`${key}/${depth}`, count + 1)
    if (count === 0) return { descriptors: [], matchCount: 0 }
    return count <= 3 ? { descriptors: descriptors.slice(0, 1), matchCount: 1, memberCount: 1 } : {}
  }
  const { ask } = await gridWith(reply, { attackerEvery: 1, nodesCount: 40 })
  expect(await ask(1, 1, ALL_COUNT + 1)).toEqual([37])
  expect(Math.max(...askedCounts.values())).toBe(7)
})

test('a node that returns fewer matches than it counts is detected immediately and not asked again', async () => {
  const { attackers, refusals, askedAttackers, ask } = await gridWith(({ matchCount }) => ({
    descriptors: [],
    matchCount: matchCount + 1,
  }))
  expect(await ask(30, 5)).toEqual(Array(30).fill(MATCH_COUNT))
  expect(refusals.length).toBeGreaterThan(2)
  expect(refusals.filter(({ peer }) => !attackers.has(peer))).toEqual([])
  const foundOut = new Set(refusals.map(({ by, peer }) => by + peer))
  expect(foundOut.size).toBe(refusals.length)
  askedAttackers.length = 0
  await ask(30, 5)
  expect(askedAttackers.filter(({ by, peer }) => foundOut.has(by + peer))).toEqual([])
})

test('an answer with a bad signature is rejected and another node is asked', async () => {
  const { attackers, refusals, ask } = await gridWith(() => ({ descriptors: [], matchCount: 0, memberCount: 999 }), {
    isForged: true,
  })
  expect(await ask(20)).toEqual(Array(20).fill(MATCH_COUNT))
  expect(new Set(refusals.map(({ peer, reason }) => `${attackers.has(peer)} ${reason}`))).toEqual(
    new Set(['true forged']),
  )
})

test('a cell too large for one answer is queried in halves without blaming any node', async () => {
  const attributes = { Software: Array.from({ length: 29 }, (_, index) => String(index).padEnd(200, 'x')) }
  let cutCount = 0
  const counting = ({ descriptors, matchCount }: CellAnswer): object => (
    descriptors.length < matchCount && cutCount++,
    {}
  )
  const { refusals, ask } = await gridWith(counting, { attributes, cellCountMax: 380, nodesCount: 400 })
  expect(await ask(30)).toEqual(Array(30).fill(375))
  expect(cutCount).toBeGreaterThan(0)
  expect(refusals).toEqual([])
})
