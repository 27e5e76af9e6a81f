import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  elementStateOf,
  firstProgress,
  groupsOf,
  progressAfter,
  statesOfGroups,
} from '../../../../aem/protocol/model/array-progress.ts'
import { indexesOf } from '../../../../aem/protocol/index.ts'
import { packResults } from '../../../../aem/protocol/model/index.ts'

test('paged states agree with a plain map, and earlier states stay unchanged', () => {
  const array = { indexes: '1-5000,6000-9000:3' }
  const all = [...indexesOf(array)]
  const span = fc.record({ from: fc.nat(all.length - 1), count: fc.integer({ min: 1, max: 4_500 }), code: fc.nat(1) })
  const property = fc.property(fc.array(span, { maxLength: 4 }), (spans) => {
    const states = new Map(all.map((element) => [element, 'queued']))
    let progress = firstProgress(array)
    for (const { from, count, code } of spans) {
      const elements = all.slice(from, from + count)
      for (const element of elements) states.set(element, code ? 'failed' : 'done')
      const results = packResults(
        elements.map((element) => ({ element, code, empty: [], agoMs: 0, ranMs: 0, usage: {} })),
      )
      const [before, groups] = [progress, groupsOf(progress)]
      progress = progressAfter(
        before,
        { type: 'range-finished', node: '', leaseMs: 1, results, number: 2, atMs: 0 },
        { hasInputs: false },
      )
      expect(groupsOf(before)).toEqual(groups)
    }
    const rebuilt = statesOfGroups(groupsOf(progress))!
    expect(all.map((element) => elementStateOf(rebuilt, element)).join()).toBe([...states.values()].join())
    for (const group of groupsOf(progress)) expect(indexesOf(group)).toHaveLength(group.count)
  })
  fc.assert(property, { numRuns: 15 })
})
