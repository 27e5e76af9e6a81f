import fc from 'fast-check'
import { expect, test } from 'vitest'
import * as sets from '../../../../aem/protocol/model/unit-set.ts'

const JOB = 'a'.repeat(26)
const unitId = fc
  .tuple(fc.integer({ min: -1, max: 25 }), fc.integer({ min: 1, max: 2 }))
  .map(([element, attempt]) => `${JOB}${element < 0 ? '' : `_${element}`}.${attempt}.0`)
const unitIds = fc.array(unitId, { maxLength: 40 })

test('a set of units behaves like a set of their ids, and has one valid form', () => {
  fc.assert(
    fc.property(unitIds, fc.oneof(unitIds, fc.array(unitId, { maxLength: 2 })), unitId, (one, other, probe) => {
      const [left, right] = [sets.unitSetOf(one), sets.unitSetOf(other)]
      expect(sets.unionOf(left, right)).toEqual(sets.unitSetOf([...one, ...other]))
      expect(sets.intersectionOf(left, right)).toEqual(sets.unitSetOf(one.filter((id) => other.includes(id))))
      expect(sets.differenceOf(left, right)).toEqual(sets.unitSetOf(one.filter((id) => !other.includes(id))))
      expect([...sets.unitIdsIn(JOB, left)].toSorted()).toEqual([...new Set(one)].toSorted())
      expect([sets.countUnits(left), sets.hasUnit(left, probe)]).toEqual([new Set(one).size, one.includes(probe)])
      expect({ ...sets.unitSet(left, 'units') }).toEqual(left)
    }),
    { numRuns: 300 },
  )
})

test('a large set is sent in parts, and refused as a whole', () => {
  const all = { '1.0': [1, 2_501] }
  const parts = [...sets.partsOf(JOB, all)]
  expect([parts.map(sets.countUnits), parts.reduce(sets.unionOf)]).toEqual([[1_000, 1_000, 500], all])
  for (const units of [all, { '1.0': [2, 1] }, { '1.0': [1] }, { '1.0': [] }, { '../x': [0, 1] }])
    expect(() => sets.unitSet(units, 'units')).toThrow('units')
})
