import { expect, test } from 'vitest'
import type { Descriptor } from '../../../overlay/index.ts'
import { LayoutChecker, Popularity, proposeLayout, type Layout } from '../../../overlay/layout/index.ts'
import { LayoutManager, SELECTION_DEFAULTS } from '../../../overlay/selection/index.ts'
import { env, mixedPopulation, nodeWith, sampleOf } from '../layout/nodes.ts'

const { layoutRestMs, layoutSettleMs, layoutRetireMs } = SELECTION_DEFAULTS
const nodes = mixedPopulation(500)

function layoutOf(descriptors: readonly Descriptor[], epoch: number): Layout {
  const fields = { popularity: new Popularity(), epoch, groupingCount: 4, attributesPerGrouping: 4 }
  return proposeLayout({ ...fields, sample: sampleOf(descriptors) }, env)
}

function at(nowMs: number) {
  return { self: env.self, crypto: env.crypto, rng: env.rng, nowMs, wallMs: env.wallMs }
}

/** That has met all nodes, and took their first layout at time 0. */
function manager(): LayoutManager {
  const made = new LayoutManager(new LayoutChecker(), SELECTION_DEFAULTS)
  for (const node of nodes) made.observe(node)
  made.adopt(layoutOf(nodes, 1), [], 0)
  return made
}

const others = Array.from({ length: 500 }, (_, index) => nodeWith({ Cores: 1_000 + index, Memory: index }))

test.each([
  ['comes in its time', layoutOf(nodes, 2), layoutRestMs, { type: 'take' }],
  ['chases the one before', layoutOf(nodes, 2), 1_000, { reason: 'layout-too-soon' }],
  ['is many epochs ahead', layoutOf(nodes, 100), layoutRestMs, { reason: 'layout-epoch' }],
  ['is made for other machines than there are', layoutOf(others, 2), layoutRestMs, { reason: 'layout-unlikely' }],
  ['is not as it was signed', { ...layoutOf(nodes, 2), epoch: 3 }, layoutRestMs, { reason: 'forged' }],
])('the verdict on a layout that %s', (_what, layout, nowMs, verdict) => {
  expect(manager().evaluate(layout, at(nowMs))).toMatchObject(verdict)
})

test('the layout before is asked by while the new one fills, and is kept for those who still do after that', () => {
  const moving = manager()
  moving.adopt(layoutOf(nodes, 2), [], layoutRestMs)
  const stateAfter = (passedMs: number): unknown => {
    moving.retire(layoutRestMs + passedMs)
    const asked = moving.tableForQueries(at(layoutRestMs + passedMs))!.layout.epoch
    return { asked, kept: moving.tables.map(({ layout }) => layout.epoch) }
  }
  expect(stateAfter(layoutSettleMs - 1)).toEqual({ asked: 1, kept: [2, 1] })
  expect(stateAfter(layoutSettleMs)).toEqual({ asked: 2, kept: [2, 1] })
  expect(stateAfter(layoutRetireMs)).toEqual({ asked: 2, kept: [2] })
})
