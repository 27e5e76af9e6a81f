import { expect, test } from 'vitest'
import { checkFit, estimateCost, MODELS, type RunSize } from '../../sim/estimate/index.ts'
import { MEASURED } from '../../sim/estimate/measured.ts'
import { PROTOCOL_NAMES } from '../../sim/protocols/index.ts'
import { SCENARIOS } from '../../sim/scenario/index.ts'

const RUN: RunSize = { scenario: 'churn', nodes: 1_000, settings: {}, isChecked: false }

test('every model is calibrated at its sizes', () => {
  for (const [name, { sizes }] of Object.entries(MODELS))
    expect(
      MEASURED[name]?.map(({ nodes }) => nodes),
      name,
    ).toEqual(sizes)
})

test('every built-in scenario and protocol has an estimate, and a module has none', () => {
  for (const { name, nodes, settings } of SCENARIOS.values())
    for (const count of Object.values(nodes))
      expect(estimateCost({ ...RUN, scenario: name, nodes: count, settings })?.timeMs, name).toBeGreaterThan(0)
  for (const protocol of PROTOCOL_NAMES)
    expect(estimateCost({ ...RUN, settings: { protocol } }), protocol).toBeDefined()
  expect(estimateCost({ ...RUN, settings: { protocol: './mine.mjs' } })).toBeUndefined()
})

test.each([{ nodes: 2_000 }, { settings: { cycles: '40' } }, { settings: { churn: '5%' } }, { isChecked: true }])(
  '%o lengthens the estimate',
  (change) => expect(estimateCost({ ...RUN, ...change })!.timeMs).toBeGreaterThan(1.2 * estimateCost(RUN)!.timeMs),
)

test('warns about free memory, the heap limit and very long runs', () => {
  const memory = { totalBytes: 8e9, freeBytes: 4e9, heapBytes: 4e9 }
  expect(checkFit('it', { timeMs: 1e6, memoryBytes: 3e9 }, memory, false)).toEqual([])
  expect(checkFit('it', { timeMs: 7.2e6, memoryBytes: 5e9 }, memory, false).join()).toMatch(
    /4 GB is free.*NODE_OPTIONS.*about 2 h/,
  )
})
