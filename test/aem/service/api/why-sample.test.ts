import { describe, expect, test } from 'vitest'
import type { ApiRequest } from '../../../../aem/service/api/context.ts'
import { WHY_NODES_MAX, JobExplainer, type WhyDependencies } from '../../../../aem/service/api/why.ts'
import type { Candidate, NodeInfo, NodeState, Query } from '../../../../overlay/contract/index.ts'
import { seededRng } from '../../../../overlay/index.ts'

const HERE: ApiRequest = { caller: { via: 'socket' }, signal: AbortSignal.timeout(60_000) }
const candidate = (id: string, cores: number): Candidate => ({ id, name: id, attributes: { Cores: cores }, rank: 0 })
const known = (id: string, state: NodeState): NodeInfo => ({
  id,
  name: id,
  state,
  sinceMs: 0,
  attributes: {},
  addresses: [],
  sequence: 1,
})

/** Creates an explainer with scripted search results. */
function whyAt(
  find: (query: Query) => Promise<{ candidates: Candidate[]; silent?: string[]; complete: boolean }>,
  list: NodeInfo[] = [],
): JobExplainer {
  const nodes = {
    list: () => [],
    get: () => undefined,
    find: async (query: Query) => {
      const { candidates, silent = [], complete } = await find(query)
      const rejections = silent.map((id) => ({ id, reason: 'silent' as const }))
      return { candidates, rejections, explanation: { complete } }
    },
  }
  const runtime = { nowMs: 0, wallMs: 0, rng: seededRng(1) }
  const agent = { avoided: () => new Map() }
  const controllers = { askEach: async () => ({ values: [] }) }
  const grid = { census: async () => ({ nodes: list }) }
  return new JobExplainer({ self: 'self', nodes, grid, agent, runtime, controllers } as unknown as WhyDependencies)
}

describe('in a grid too large to query fully', () => {
  const many = Array.from({ length: WHY_NODES_MAX }, (_, index) => candidate(`n${index}`, 2))

  test('also searches for matching nodes and marks the result as a sample', async () => {
    const asked: Query[] = []
    const why = whyAt(async (query) => {
      asked.push(query)
      return { candidates: query.where === 'true' ? many : [candidate('large', 64)], complete: false }
    })
    const answer = await why.ofDescription({ run: 'true', where: 'Cores >= 64', nodes: 2 }, HERE)
    expect(asked.map(({ where }) => where)).toEqual(['true', 'Cores >= 64'])
    expect(answer.nodes).toHaveLength(WHY_NODES_MAX)
    expect(answer).toMatchObject({ isWhole: false, matchingCount: 1 })
    expect(answer.headline).toContain(`only a sample of ${WHY_NODES_MAX} nodes was checked`)
  })

  test('limits a claim that nothing matches to the sampled nodes', async () => {
    const why = whyAt(async ({ where }) => ({ candidates: where === 'true' ? many : [], complete: false }))
    const { headline } = await why.ofDescription({ run: 'true', where: 'Cores >= 64' }, HERE)
    expect(headline).toMatch(/^none of the 500 sampled nodes has Cores >= 64; the largest has 2/)
  })
})

test('describes unresponsive nodes by their membership state and omits nodes that left', async () => {
  const states = ['alive', 'suspect', 'dead', 'left'] as const
  const why = whyAt(
    async () => ({ candidates: [], silent: ['alive', 'suspect'], complete: true }),
    states.map((state) => known(state, state)),
  )
  const { nodes } = await why.ofDescription({ run: 'true' }, HERE)
  expect(nodes.map(({ id, kind, reason }) => [id, kind, reason])).toEqual([
    ['alive', 'unreachable', 'not responding'],
    ['suspect', 'unreachable', 'not responding, suspected dead'],
    ['dead', 'unreachable', 'dead'],
  ])
})

test('rejects a fifth concurrent request with BUSY', async () => {
  const gate = Promise.withResolvers<void>()
  const why = whyAt(async () => {
    await gate.promise
    return { candidates: [], complete: true }
  })
  const underWay = Array.from({ length: 4 }, () => why.ofDescription({ run: 'true' }, HERE))
  await expect(why.ofDescription({ run: 'true' }, HERE)).rejects.toMatchObject({ code: 'BUSY' })
  gate.resolve()
  await Promise.all(underWay)
  await expect(why.ofDescription({ run: 'true' }, HERE)).resolves.toMatchObject({ nodes: [] })
})
