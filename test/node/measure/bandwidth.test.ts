import { expect, test } from 'vitest'
import { Bandwidth } from '../../../node/measure/index.ts'

test('ignores lower bounds, noise and short falls', () => {
  const bandwidth = new Bandwidth()
  const after = (minutes: number, mbit: number, isLowerBound = false): unknown => {
    bandwidth.update([{ peer: 'a', send: { bitsPerS: mbit * 1e6, isLowerBound, atMs: 0 } }], minutes * 60_000)
    return bandwidth.attributes()['Bandwidth']
  }
  expect(after(0, 5, true)).toBeUndefined()
  expect([after(1, 94.2), after(2, 110), after(100, 60), after(159, 10)]).toEqual([94e6, 94e6, 94e6, 94e6])
  expect([after(160, 10), after(161, 940)]).toEqual([10e6, 940e6])
})
