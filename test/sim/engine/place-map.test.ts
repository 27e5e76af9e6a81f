import fc from 'fast-check'
import { expect, test } from 'vitest'
import { Seats } from '../../../sim/engine/batch/place-map.ts'

test('maps places to nodes, whether or not they are assigned in order', () => {
  const takings = fc.array(fc.record({ place: fc.nat(5), shift: fc.constantFrom(0, 0, 0, 1, 200) }), { maxLength: 40 })
  fc.assert(
    fc.property(takings, (script) => {
      const seats = new Seats()
      const model = Array.from({ length: 7 }, () => -1)
      for (const { place, shift } of script) {
        seats.take(place + shift, place, false)
        model[place] = place + shift
        expect(model.map((_, each) => seats.nodeAt(each))).toEqual(model)
      }
    }),
  )
})
