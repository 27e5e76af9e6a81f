import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { packHashes, unpackHashes } from '../../../sim/engine/memory/hash-packing.ts'

const manyHashes = fc.array(fc.integer(), { minLength: 33, maxLength: 1_024, size: 'max' })

describe('a message in flight', () => {
  test('has its long hash list packed, and every copy is restored exactly', () => {
    fc.assert(
      fc.property(manyHashes, (hashes) => {
        const message = { type: 'holdings', buckets: [3], hashes }
        const payload = packHashes(message)
        expect(payload).toEqual({ type: 'holdings' })
        expect([unpackHashes(payload), unpackHashes(payload)]).toStrictEqual([message, message])
      }),
    )
  })

  test.each([2 ** 31, 0.5, -0, '7', 7n, null])('is not packed if its hashes include %o', (other) => {
    const message = { hashes: [...Array.from({ length: 100 }, () => 7), other] }
    expect(packHashes(message)).toBe(message)
  })

  test.each([undefined, null, 7, { hashes: 7 }, { hashes: [7] }])(
    'is passed unchanged without a long hash list: %o',
    (message) => {
      expect(unpackHashes(packHashes(message))).toBe(message)
    },
  )
})
