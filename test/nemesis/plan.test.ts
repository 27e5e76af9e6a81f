import fc from 'fast-check'
import { expect, test } from 'vitest'
import { drawPlan, FAULT_NAMES, SHAPES } from './plan.ts'

test('ten consecutive seeds of three minutes have every shape and fault', () => {
  fc.assert(
    fc.property(fc.nat(), (first) => {
      const plans = Array.from({ length: 10 }, (_, index) => drawPlan(first + index, 3))
      const faults = plans.flatMap(({ episodes }) => episodes).map((one) => (one === 'roll' ? one : one.fault))
      expect(new Set(plans.map(({ shape }) => shape))).toEqual(new Set(SHAPES))
      expect(new Set(faults)).toEqual(new Set(FAULT_NAMES))
    }),
  )
})
