import { expect, test } from 'vitest'
import { checkFootprints } from './footprint.ts'

const runWith = (memoryAt: (minute: number) => number) =>
  Array.from({ length: 120 }, (_, at) => ({ memoryMib: memoryAt(at), descriptors: 90, processes: 20, diskMib: 100 }))

test('accepts growth that ends, and single peaks', () => {
  expect(checkFootprints(runWith((at) => (at === 110 ? 900 : 100 + 5 * Math.min(at, 30))))).toEqual([])
})

test('reports a steady leak, and a run that is too short to tell', () => {
  expect(checkFootprints(runWith((at) => 150 + 2 * at))).toEqual([
    { kind: 'growth', text: 'memoryMib rose from 270 to 350' },
  ])
  expect(checkFootprints([])).not.toEqual([])
})
