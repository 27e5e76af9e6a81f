import fc from 'fast-check'
import { expect, test } from 'vitest'
import { NumberSet } from '../../../../xfs/protocol/data/number-set.ts'

test('has exactly the numbers that were added', () => {
  const numbers = fc.array(fc.oneof(fc.nat(20), fc.integer({ min: 0, max: 2 ** 48 })), { maxLength: 70, size: 'max' })
  fc.assert(
    fc.property(numbers, numbers, (added, others) => {
      const [set, asked] = [new NumberSet(), [0, ...added, ...others]]
      for (const number of added) set.add(number)
      expect(asked.map((number) => set.has(number))).toEqual(asked.map((number) => added.includes(number)))
    }),
  )
})
