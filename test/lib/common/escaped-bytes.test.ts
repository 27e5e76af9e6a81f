import fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeEscaped, decodeEscapedParts, encodeEscaped } from '../../../lib/common/index.ts'

test('any bytes survive decoding, JSON and encoding', () => {
  const pieces = fc.oneof(fc.uint8Array({ maxLength: 3 }), fc.constantFrom(Buffer.from('/💀'), Buffer.from('\uFEFF')))
  fc.assert(
    fc.property(fc.array(pieces), (parts) => {
      const bytes = Buffer.concat(parts)
      for (const text of [decodeEscaped(bytes), decodeEscapedParts(bytes, /[^/]+/g)])
        expect(encodeEscaped(JSON.parse(JSON.stringify(text)) as string)).toEqual(bytes)
    }),
  )
})

test('an invalid part leaves the others readable', () => {
  expect(decodeEscapedParts(Buffer.from('c3a92fc3a9e9', 'hex'), /[^/]+/g)).toBe('é/\uDCC3\uDCA9\uDCE9')
})
