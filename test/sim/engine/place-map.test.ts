import fc from 'fast-check'
import { expect, test } from 'vitest'
import { PlaceMap } from '../../../sim/engine/batch/place-map.ts'

test('maps places to nodes, whether or not they are assigned in order', () => {
  const takings = fc.array(fc.record({ place: fc.nat(5), shift: fc.constantFrom(0, 0, 0, 1, 200) }), { maxLength: 40 })
  fc.assert(
    fc.property(takings, (script) => {
      const placeMap = new PlaceMap()
      const model = Array.from({ length: 7 }, () => -1)
      for (const { place, shift } of script) {
        placeMap.take(place + shift, place, false)
        model[place] = place + shift
        expect(model.map((_, each) => placeMap.nodeAt(each))).toEqual(model)
      }
    }),
  )
})
