import fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { stow, unstow } from '../../../sim/engine/stowage.ts'

const manyHashes = fc.array(fc.integer(), { minLength: 33, maxLength: 1_024, size: 'max' })

describe('a message on its way', () => {
  test('law: keeps its type but not its long list, and arrives as it was sent, each copy of it', () => {
    fc.assert(
      fc.property(manyHashes, (hashes) => {
        const message = { type: 'holdings', buckets: [3], hashes }
        const payload = stow(message)
        expect(payload).toEqual({ type: 'holdings' })
        expect([unstow(payload), unstow(payload)]).toStrictEqual([message, message])
      }),
    )
  })

  test.each([2 ** 31, 0.5, -0, '7', 7n, null])('stays as it is with %o among its hashes', (other) => {
    const message = { hashes: [...Array.from({ length: 100 }, () => 7), other] }
    expect(stow(message)).toBe(message)
  })

  test.each([undefined, null, 7, { hashes: 7 }, { hashes: [7] }])('is handed over as it is: %o', (message) => {
    expect(unstow(stow(message))).toBe(message)
  })
})
